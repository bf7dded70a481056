"""A bulk apply is divided among reconciles, and a revocation overtakes it."""

import pytest

from forebay_operator.errors import UnavailableError
from forebay_operator.kube.kinds import SECRET, STORE, STORE_QUEUE, STORE_USER
from forebay_operator.queue import Depth, QueueSettings
from forebay_operator.reconcile.configuration import pacing
from support.kube.operator_harness import SHOP, OperatorHarness, resource, secret, store, stored, storequeue


class PacedHarness(OperatorHarness):
    def configured(self, kind):
        return self.service("shop", "store").children(kind)

    async def reconcile_once(self):
        self.clock.advance(self.queue.wait())
        await self.reconcile(*self.queue.take())


def user(name, **spec):
    return resource("StoreUser", name, storeRef={"name": "shop"}, **spec)


def fleet(name):
    return user(name, devices={"passwordsFrom": [{"secretRef": {"name": "passwords", "key": "passwords"}}]})


def many(build, count=5):
    return [build(f"new{number}") for number in range(count)]


@pytest.fixture
async def env(monkeypatch):
    monkeypatch.setattr(pacing, "NEW_QUEUES_PER_PASS", 2)
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 3)
    harness = PacedHarness(namespaces=["news", "red"])
    harness.apply(store(), storequeue("old"), user("leaver"), user("other"))
    harness.apply(secret("passwords") | {"data": {"passwords": ""}})
    await harness.settle()
    return harness


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "kind", "batch"), [(storequeue, "StoreQueue", 2), (user, "StoreUser", 3), (fleet, "StoreUser", 2)]
)
async def test_bulk_apply_is_published_in_batches(env, build, kind, batch):
    before = env.configured(kind)
    env.apply(*many(build))
    await env.reconcile_once()
    assert len(env.configured(kind) - before) == batch
    await env.settle()
    assert len(env.configured(kind) - before) == 5
    assert all(env.kube.objects[kind, "news", name].get("status") for name in env.configured(kind))


@pytest.mark.slow
async def test_revocation_is_published_before_the_next_batch(env):
    published = []

    def record(body, deleted):
        env.deliver_event(body, deleted)
        if body["metadata"]["name"] == "shop-store-config":
            published.append([stored(env, "shop-store-config", kind)[1] for kind in ("StoreQueue", "StoreUser")])

    env.apply(*many(storequeue), *many(user))
    env.delete(STORE_USER, "leaver")
    env.kube.watch = record
    await env.reconcile_once()
    assert published[0] == [{"old"}, {"other"}]
    assert [len(names) for names in published[1]] == [3, 4]


@pytest.mark.slow
async def test_stream_of_edits_does_not_stop_a_bulk_apply(env):
    env.apply(*many(storequeue))
    for number in range(6):
        env.apply(user("other", username=f"other{number}"))
        await env.reconcile_once()
    assert len(env.configured("StoreQueue")) == 6


@pytest.mark.slow
async def test_small_apply_overtakes_a_bulk_apply(env):
    env.apply(*many(storequeue, 20))
    await env.reconcile_once()
    env.apply(storequeue("lone"))
    await env.reconcile_once()
    assert "lone" in env.configured("StoreQueue")


@pytest.mark.parametrize("is_deleted", [True, False])
async def test_queues_that_could_take_over_bindings_do_not_wait(env, is_deleted):
    env.apply(*many(storequeue))
    if is_deleted:
        env.delete(STORE_QUEUE, "old")
    else:
        env.apply(storequeue("old", bindings=["nothing"]))
    await env.reconcile_once()
    assert len(env.configured("StoreQueue") - {"old"}) == 5


async def test_renamed_user_never_loses_its_access(env):
    env.apply(*many(user), user("renamed", username="leaver"))
    env.delete(STORE_USER, "leaver")
    await env.reconcile_once()
    assert env.configured("StoreUser") & {"leaver", "renamed"} == {"renamed"}


@pytest.mark.slow
async def test_new_anonymous_user_is_published_with_the_edit_that_names_it(env):
    env.apply(store(mqtt={"anonymousUser": "other"}), *many(storequeue))
    await env.reconcile_once()
    env.apply(user("visitor", username="guest"), store(mqtt={"anonymousUser": "guest"}))
    await env.reconcile_once()
    assert "visitor" in env.configured("StoreUser")


@pytest.mark.slow
async def test_paused_users_do_not_hold_up_the_others(env):
    env.apply(*many(user), user("zed"))
    for each in many(user):
        env.annotate(STORE_USER, each["metadata"]["name"], **{"forebay.dev/paused": "true"})
    await env.settle()
    assert "zed" in env.configured("StoreUser")


@pytest.mark.slow
async def test_restart_postpones_nothing_that_is_configured(env):
    env.apply(*many(storequeue), *many(user))
    await env.settle()
    before = env.service("shop", "store").document
    env.restart()
    await env.verify()
    assert env.service("shop", "store").document == before


@pytest.mark.slow
async def test_relabelled_queue_does_not_end_the_batches(env):
    relabelled = storequeue("old")
    relabelled["metadata"]["labels"] = {"helm.sh/chart": "shop-2"}
    env.apply(relabelled, *many(storequeue))
    await env.reconcile_once()
    assert len(env.configured("StoreQueue")) == 3
    assert "old" in env.configured("StoreQueue")


async def test_deletion_during_a_pause_is_published_with_its_replacements(env):
    env.annotate(STORE, "shop", **{"forebay.dev/paused": "true"})
    env.delete(STORE_QUEUE, "old")
    await env.settle()
    env.apply(*many(storequeue))
    env.annotate(STORE, "shop", **{"forebay.dev/paused": None})
    await env.reconcile_once()
    assert env.configured("StoreQueue") == {f"new{number}" for number in range(5)}


async def test_batches_resume_once_a_deletion_is_published(env):
    env.delete(STORE_QUEUE, "old")
    await env.settle()
    env.apply(*many(storequeue))
    await env.reconcile_once()
    assert len(env.configured("StoreQueue")) == 2


async def test_certificate_that_moves_to_a_new_user_never_loses_its_access(env):
    env.apply(user("leaver", certificateName="till.example"))
    await env.settle()
    env.apply(*many(user), user("successor", certificateName="till.example"))
    env.delete(STORE_USER, "leaver")
    await env.reconcile_once()
    assert env.configured("StoreUser") & {"leaver", "successor"} == {"successor"}


@pytest.mark.slow
async def test_queue_that_the_owner_hands_to_a_team_does_not_wait(monkeypatch):
    monkeypatch.setattr(pacing, "NEW_QUEUES_PER_PASS", 1)
    env = PacedHarness(namespaces=["news", "red"])
    env.apply(store(grants=[{"namespace": "red", "names": ["*"]}]), storequeue("old"))
    await env.settle()
    reference = {"name": "shop", "namespace": "news"}
    env.apply(*many(lambda name: resource("StoreQueue", name, "red", storeRef=reference)))
    await env.reconcile_once()
    env.apply(resource("StoreQueue", "old", "red", storeRef=reference))
    env.delete(STORE_QUEUE, "old")
    await env.reconcile_once()
    assert env.configured("StoreQueue") & {"old", "old.red.forebay-team"} == {"old.red.forebay-team"}


@pytest.mark.slow
async def test_login_that_the_owner_hands_to_a_team_does_not_wait(monkeypatch):
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 1)
    env = PacedHarness(namespaces=["news", "red"])
    env.apply(store(grants=[{"namespace": "red", "names": ["*"]}]), user("old", username="red.till"))
    await env.settle()
    env.apply(*many(user), resource("StoreUser", "till", "red", storeRef={"name": "shop", "namespace": "news"}))
    env.delete(STORE_USER, "old")
    while "old" in env.configured("StoreUser"):
        await env.reconcile_once()
    assert "till.red.forebay-team" in env.configured("StoreUser")


@pytest.mark.slow
async def test_paused_store_applies_a_revocation_although_its_status_cannot_be_written(env):
    env.annotate(STORE, "shop", **{"forebay.dev/paused": "true"})
    env.delete(STORE_USER, "leaver")
    env.kube.fail("patch", STORE, UnavailableError, 503)
    with pytest.raises(UnavailableError):
        await env.reconcile_once()
    assert env.configured("StoreUser") == {"other"}


@pytest.mark.slow
async def test_failed_batch_is_retried_with_back_off(env):
    env.apply(*many(storequeue, 20))
    waits = []
    for _ in range(5):
        env.kube.fail("patch", SECRET, UnavailableError, 503)
        with pytest.raises(UnavailableError):
            await env.reconcile_once()
        waits.append(env.queue.wait())
    assert waits[-1] > 2 * QueueSettings().backoff.first


@pytest.mark.slow
async def test_bulk_apply_continues_although_the_status_cannot_be_written(env):
    env.apply(*many(storequeue, 20))
    env.kube.fail("patch", STORE, UnavailableError, 503)
    with pytest.raises(UnavailableError):
        await env.reconcile_once()
    assert len(env.configured("StoreQueue")) == 3
    assert env.queue.wait() == 0


@pytest.mark.slow
async def test_bulk_apply_does_not_stop_the_verification(env):
    env.apply(*many(storequeue, 20))
    await env.reconcile_once()
    env.delete(SECRET, "leaver-storeuser")
    env.queue.put(SHOP, Depth.VERIFY)
    await env.reconcile_once()
    assert ("Secret", "news", "leaver-storeuser") in env.kube.objects


@pytest.mark.slow
async def test_refused_users_do_not_hold_up_the_others(env):
    source = {"secretRef": {"name": "absent", "key": "password"}}
    env.apply(store(grants=[{"namespace": "red", "names": ["*"]}]))
    reference = {"name": "shop", "namespace": "news"}
    env.apply(*many(lambda name: resource("StoreUser", name, "red", storeRef=reference, passwordFrom=source), 9))
    await env.settle()
    assert all(body.get("status") for key, body in env.kube.objects.items() if key[0] == "StoreUser")
