"""Neither the order of an apply nor a cached Secret takes access away."""

from base64 import b64encode

import pytest

from forebay_operator.queue import Depth
from forebay_operator.reconcile import user_secrets
from forebay_operator.reconcile.grace import GRACE
from support.kube.fake_kube import ignore_event
from support.kube.operator_harness import SHOP, OperatorHarness, resource, secret, store, storequeue

NARROW = {"namespace": "red", "names": ["red.*"]}
WIDE = {"namespace": "red", "names": ["*"]}


def user(name="app", namespace="news", **spec):
    return resource("StoreUser", name, namespace, storeRef={"name": "shop", "namespace": "news"}, **spec)


def source(name, key="password"):
    return {"secretRef": {"name": name, "key": key}}


def with_texts(name, **texts):
    return secret(name) | {"data": {key: b64encode(text.encode()).decode() for key, text in texts.items()}}


def service(harness):
    return harness.service("shop", "store")


def values(harness):
    return {value.reveal() for keys in service(harness).document.secrets.values() for value in keys.values()}


async def reconcile_now(harness):
    await harness.reconciler.reconcile(SHOP, Depth.RECONCILE)


async def started(*bodies):
    harness = OperatorHarness(namespaces=["news", "red"])
    harness.apply(*bodies)
    await harness.settle()
    return harness


@pytest.mark.parametrize(
    ("before", "first", "second"),
    [
        ([store(grants=[NARROW]), user("app", "red")], user("app", "red", tags=["monitoring"]), store(grants=[WIDE])),
        (
            [store(grants=[WIDE]), user("app", "red", tags=["monitoring"])],
            store(grants=[NARROW]),
            user("app", "red", tags=[]),
        ),
        (
            [store(), with_texts("old", password="kept"), user(passwordFrom=source("old"))],
            user(passwordFrom=source("new")),
            with_texts("new", password="kept"),
        ),
    ],
    ids=["user before grant", "grant before user", "user before Secret"],
)
async def test_state_between_two_objects_of_an_apply_is_not_published(before, first, second):
    harness = await started(*before)
    document = service(harness).document
    harness.apply(first)
    await reconcile_now(harness)
    assert service(harness).document is document
    harness.apply(second)
    await reconcile_now(harness)
    assert service(harness).document is not document
    assert (len(service(harness).children("StoreUser")), len(values(harness))) == (1, 1)


async def test_further_refusals_do_not_extend_the_wait():
    harness = await started(store(grants=[NARROW]), user("one", "red"), user("two", "red"), user("three", "red"))
    for name in ("one", "two"):
        harness.apply(user(name, "red", tags=["monitoring"]))
        await reconcile_now(harness)
        harness.clock.advance(GRACE.total_seconds() / 2)
    harness.apply(user("three", "red", tags=["monitoring"]))
    await reconcile_now(harness)
    assert not service(harness).children("StoreUser")


async def test_deletion_does_not_wait_for_new_or_long_refused_resources():
    harness = await started(store(), user(), user("refused", passwordFrom=source("absent")))
    harness.apply(user("new", passwordFrom=source("absent")))
    harness.kube.remove("StoreUser", "news", "app")
    await reconcile_now(harness)
    assert "app" not in service(harness).children("StoreUser")


async def test_changed_user_is_not_combined_with_a_cached_secret():
    harness = await started(store(), with_texts("login", password="one"), user(passwordFrom=source("login")))
    harness.apply(with_texts("login", next="two"), user(passwordFrom=source("login", "next")))
    await reconcile_now(harness)
    assert values(harness) == {"two"}


async def test_device_that_moves_to_another_file_keeps_its_access():
    fleet = user(devices={"passwordsFrom": [source("east"), source("west")]})
    harness = await started(store(), with_texts("east", password="meter"), with_texts("west", password="oven"), fleet)
    harness.apply(with_texts("west", password="oven\nmeter"), with_texts("east", password="pump"))
    harness.world.secret_cache.expire(SHOP, ["news/east"])
    await reconcile_now(harness)
    assert values(harness) == {"oven\nmeter", "pump"}


async def test_stream_of_changes_does_not_delay_a_changed_password():
    harness = await started(store(), with_texts("login", password="old"), user(passwordFrom=source("login")))
    harness.apply(with_texts("login", password="new"), storequeue("more"))
    await harness.reconciler.secret_polls.poll_all()
    await harness.settle()
    assert values(harness) == {"new"}


async def test_user_whose_change_the_watch_has_not_shown_keeps_its_access():
    harness = await started(store(grants=[WIDE]), user("app", "red", tags=["monitoring"]))
    harness.kube.watch = ignore_event
    harness.apply(store(grants=[NARROW]), user("app", "red", tags=[]))
    harness.queue.put(SHOP, Depth.VERIFY)
    await harness.settle()
    assert len(service(harness).children("StoreUser")) == 1


async def test_edits_that_the_watch_does_not_show_cannot_delay_a_revocation():
    harness = await started(store(grants=[WIDE]), user("app", "red", tags=["monitoring"]))
    harness.kube.watch = ignore_event
    harness.apply(store(grants=[NARROW]))
    await reconcile_now(harness)
    harness.clock.advance(GRACE.total_seconds())
    for name in ("red.one", "red.two"):
        harness.apply(user("app", "red", tags=["monitoring"], username=name))
        await reconcile_now(harness)
    assert not service(harness).children("StoreUser")


async def test_verification_of_many_users_delays_no_new_user(monkeypatch):
    monkeypatch.setattr(user_secrets, "WRITES_PER_PASS", 1)
    harness = await started(store(), user("one"), user("two"))
    harness.apply(user("zed"))
    await harness.reconciler.reconcile(SHOP, Depth.VERIFY)
    assert "zed" in service(harness).children("StoreUser")


async def test_verification_that_outlasts_its_period_reaches_the_last_user(monkeypatch):
    monkeypatch.setattr(user_secrets, "WRITES_PER_PASS", 1)
    harness = await started(store(), user("one"), user("two"))
    harness.kube.remove("Secret", "news", "two-storeuser")
    for _ in range(2):
        await harness.reconciler.reconcile(SHOP, Depth.VERIFY)
    assert ("Secret", "news", "two-storeuser") in harness.kube.objects
