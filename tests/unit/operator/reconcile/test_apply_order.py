"""Neither the order of an apply nor a cached Secret takes access away."""

from hashlib import sha256

import pytest

from forebay.api.password_file import listed_names
from forebay_operator.configuration import encoding
from forebay_operator.errors import UnavailableError
from forebay_operator.kube.kinds import SECRET, STORE
from forebay_operator.queue import Depth
from forebay_operator.reconcile.configuration import pacing
from forebay_operator.reconcile.configuration.grace import GRACE
from forebay_operator.reconcile.secrets import user_secrets
from support.kube.fake_kube import ignore_event
from support.kube.operator_harness import SHOP, OperatorHarness, resource, store, storequeue
from support.kube.secret_objects import source, with_texts

pytestmark = pytest.mark.slow

NARROW = {"namespace": "red", "names": ["red.*"]}
WIDE = {"namespace": "red", "names": ["*"]}


def user(name="app", namespace="news", **spec):
    return resource("StoreUser", name, namespace, storeRef={"name": "shop", "namespace": "news"}, **spec)


def service(harness):
    return harness.service("shop", "store")


def values(harness):
    return {value.reveal() for keys in service(harness).document.secrets.values() for value in keys.values()}


def fleet(name):
    return user(name, devices={"passwordsFrom": [source(name)]})


def password_file(name, *devices):
    return with_texts(name, password="".join(f"{device}:hash\n" for device in devices))


def logins(harness):
    return service(harness).children("StoreUser") | {name for text in values(harness) for name in listed_names(text)}


async def settle_keeping(harness, names):
    """Reconcile until the queue is empty, and check that these can log in after each pass."""
    while (wait := harness.queue.wait()) is not None:
        harness.clock.advance(wait + 0.001)
        await harness.reconcile(*harness.queue.take())
        assert names <= logins(harness)


async def reconcile_now(harness):
    await harness.reconciler.reconcile(SHOP, Depth.RECONCILE)


async def started(*bodies, watches_secrets=True):
    harness = OperatorHarness(namespaces=["news", "red"], watches_secrets=watches_secrets)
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
    harness = await started(
        store(), with_texts("login", password="one"), user(passwordFrom=source("login")), watches_secrets=False
    )
    harness.apply(with_texts("login", next="two"), user(passwordFrom=source("login", "next")))
    await reconcile_now(harness)
    assert values(harness) == {"two"}


async def test_device_that_moves_to_another_file_keeps_its_access():
    both = user(devices={"passwordsFrom": [source("east"), source("west")]})
    harness = await started(
        store(), with_texts("east", password="meter"), with_texts("west", password="oven"), both, watches_secrets=False
    )
    harness.apply(with_texts("west", password="oven\nmeter"), with_texts("east", password="pump"))
    harness.world.secret_cache.expire(SHOP, ["news/east"])
    await reconcile_now(harness)
    assert values(harness) == {"oven\nmeter", "pump"}


@pytest.mark.parametrize("change", ["edit the file", "delete the file", "delete the user"])
async def test_devices_that_move_to_many_new_users_keep_their_access(change):
    devices = [f"meter{number}" for number in range(7)]
    harness = await started(store(), password_file("old", *devices), fleet("old"))
    for device in devices:
        harness.apply(password_file(f"{device}-file", device), fleet(f"{device}-file"))
    if change == "edit the file":
        harness.apply(password_file("old"))
    else:
        harness.kube.remove("Secret" if change == "delete the file" else "StoreUser", "news", "old")
    await harness.reconciler.secret_polls.poll_all()
    await settle_keeping(harness, set(devices))
    assert values(harness) - {""} == {f"{device}:hash\n" for device in devices}


async def test_devices_that_become_users_keep_their_access(monkeypatch):
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 1)
    devices = [f"meter{number}" for number in range(7)]
    harness = await started(store(), password_file("old", "kept", *devices), fleet("old"))
    harness.apply(*map(user, devices), password_file("old", "kept"))
    await harness.reconciler.secret_polls.poll_all()
    await settle_keeping(harness, set(devices))
    assert "kept:hash\n" in values(harness)


async def test_users_that_become_devices_keep_their_access():
    devices = [f"meter{number}" for number in range(7)]
    harness = await started(store(), *map(user, devices))
    for device in devices:
        harness.apply(password_file(f"{device}-file", device), fleet(f"{device}-file"))
        harness.kube.remove("StoreUser", "news", device)
    await settle_keeping(harness, set(devices))
    assert service(harness).children("StoreUser").isdisjoint(devices)


@pytest.mark.parametrize("is_watched", [True, False], ids=["watched", "watch behind"])
async def test_device_that_leaves_its_file_before_its_new_user_exists_keeps_its_access(is_watched):
    harness = await started(store(), password_file("old", "meter", "oven"), fleet("old"))
    harness.apply(password_file("old", "oven"))
    await harness.reconciler.secret_polls.poll_all()
    await reconcile_now(harness)
    assert "meter" in logins(harness)
    if not is_watched:
        harness.kube.watch = ignore_event
    harness.apply(password_file("new", "meter"), fleet("new"))
    await settle_keeping(harness, {"meter", "oven"})
    assert values(harness) == {"meter:hash\n", "oven:hash\n"}


async def test_device_that_moves_to_another_fleet_between_two_polls_keeps_its_access():
    files = password_file("east", "meter", "pump"), password_file("west", "oven")
    harness = await started(store(), *files, fleet("east"), fleet("west"), watches_secrets=False)
    harness.apply(password_file("east", "pump"))
    await harness.reconciler.secret_polls.poll_all()
    harness.apply(password_file("west", "oven", "meter"))
    await settle_keeping(harness, {"meter"})
    assert values(harness) == {"pump:hash\n", "oven:hash\nmeter:hash\n"}


async def test_wait_for_a_removed_device_begins_with_its_event_and_takes_no_further_file():
    harness = await started(store(), password_file("old", "meter", "oven"), fleet("old"))
    for number in range(7):
        harness.apply(password_file(f"new{number}", f"pump{number}"), fleet(f"new{number}"))
    await reconcile_now(harness)
    before = logins(harness)
    harness.apply(password_file("old", "oven"))
    await harness.reconciler.secret_polls.poll_all()
    harness.clock.advance(GRACE.total_seconds() / 2)
    await reconcile_now(harness)
    assert logins(harness) == before
    harness.clock.advance(GRACE.total_seconds() / 2)
    await reconcile_now(harness)
    assert before - logins(harness) == {"meter"}


async def test_user_that_moves_to_a_file_between_two_polls_keeps_its_access():
    harness = await started(store(), password_file("old", "oven"), fleet("old"), user("meter"), watches_secrets=False)
    harness.apply(password_file("old", "oven", "meter"))
    harness.kube.remove("StoreUser", "news", "meter")
    await settle_keeping(harness, {"meter"})
    assert service(harness).children("StoreUser") == {"old"}


async def test_file_that_moves_to_a_later_user_of_the_apply_keeps_its_devices():
    both = user(devices={"passwordsFrom": [source("east"), source("west")]})
    harness = await started(store(), password_file("east", "meter"), password_file("west", "oven"), both)
    harness.apply(user(devices={"passwordsFrom": [source("east")]}))
    await reconcile_now(harness)
    assert "oven" in logins(harness)
    harness.apply(fleet("west"))
    await settle_keeping(harness, {"meter", "oven"})
    assert service(harness).children("StoreUser") == {"app", "west"}


@pytest.mark.parametrize("is_new", [False, True], ids=["existing fleet", "postponed fleet"])
async def test_authority_that_moves_to_another_fleet_keeps_its_devices(monkeypatch, is_new):
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 1)
    east, west = (user(name, devices={"caFrom": source(name)}) for name in ("east", "west"))
    bundles = with_texts("east", password="first\nmoved"), with_texts("west", password="second")
    harness = await started(store(), *bundles, east, *([] if is_new else [west]))
    harness.apply(with_texts("east", password="first"))
    await harness.reconciler.secret_polls.poll_all()
    harness.apply(with_texts("west", password="second\nmoved"), user("app"), user("batch"), west)
    await settle_keeping(harness, {"moved"})
    assert {"first", "second\nmoved"} <= values(harness)


async def test_device_that_moves_during_a_restart_keeps_its_access():
    harness = await started(store(), password_file("old", "meter", "oven"), fleet("old"))
    harness.apply(password_file("old", "oven"))
    harness.restart()
    await reconcile_now(harness)
    assert "meter" in logins(harness)
    harness.apply(password_file("new", "meter"), fleet("new"))
    await settle_keeping(harness, {"meter", "oven"})
    assert values(harness) == {"meter:hash\n", "oven:hash\n"}


async def test_deleted_fleet_does_not_wait_for_an_edited_secret():
    login = user(passwordFrom=source("login"))
    harness = await started(
        store(), password_file("old", "meter"), fleet("old"), with_texts("login", password="a"), login
    )
    harness.apply(with_texts("login", password="b"))
    await harness.reconciler.secret_polls.poll_all()
    harness.kube.remove("StoreUser", "news", "old")
    await reconcile_now(harness)
    assert values(harness) == {"b"}


async def test_long_apply_that_moves_devices_does_not_hold_up_a_revocation(monkeypatch):
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 1)
    devices = [f"meter{number}" for number in range(40)]
    harness = await started(store(), password_file("old", "kept", *devices), fleet("old"), user("leaver"))
    harness.apply(password_file("old", "kept"))
    await harness.reconciler.secret_polls.poll_all()
    harness.kube.remove("StoreUser", "news", "leaver")
    for second in range(8):
        harness.apply(*map(user, devices[3 * second : 3 * second + 3]))
        await reconcile_now(harness)
        harness.clock.advance(1)
    assert "leaver" not in logins(harness)


async def edit_unrelated_file(harness):
    harness.apply(with_texts("busy", password=f"pump:{harness.kube.version}"))
    await harness.reconciler.secret_polls.poll_all()


async def test_stream_of_edits_does_not_keep_a_removed_device_in_a_store_that_is_too_large(monkeypatch):
    hashed = f"$6${'A' * 16}${'A' * 86}=="  # A blocked Store compares only valid lines.
    files = with_texts("old", password=f"meter:{hashed}"), password_file("busy", "pump")
    harness = await started(store(), *files, fleet("old"), fleet("busy"))
    monkeypatch.setattr(encoding, "MAX_DOCUMENT_BYTES", 1500)
    monkeypatch.setattr(encoding, "MAX_PARTS_BYTES", 1500)
    hosts = [{"name": sha256(bytes([number])).hexdigest()[:60]} for number in range(60)]
    harness.apply(store(virtualHosts=hosts), password_file("old"))
    for _ in range(6):
        await edit_unrelated_file(harness)
        await reconcile_now(harness)
        harness.clock.advance(1)
    assert "meter" not in logins(harness)
    assert harness.ready(STORE, "shop") == ("False", "ConfigurationTooLarge")


async def test_failed_write_does_not_start_another_wait():
    files = password_file("old", "meter", "oven"), password_file("busy", "pump")
    harness = await started(store(), *files, fleet("old"), fleet("busy"))
    harness.apply(password_file("old", "oven"))
    await edit_unrelated_file(harness)
    await reconcile_now(harness)
    harness.clock.advance(GRACE.total_seconds())
    await edit_unrelated_file(harness)
    harness.kube.fail("patch", SECRET, UnavailableError, 503)
    with pytest.raises(UnavailableError):
        await reconcile_now(harness)
    await reconcile_now(harness)
    assert "meter" not in logins(harness)


async def test_changed_password_of_a_device_does_not_wait():
    harness = await started(store(), password_file("old", "meter"), fleet("old"))
    harness.apply(with_texts("old", password="meter:other"))
    await harness.reconciler.secret_polls.poll_all()
    await reconcile_now(harness)
    assert values(harness) == {"meter:other"}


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
    harness = await started(store(), user("one"), user("two"), watches_secrets=False)
    harness.apply(user("zed"))
    await harness.reconciler.reconcile(SHOP, Depth.VERIFY)
    assert "zed" in service(harness).children("StoreUser")


async def test_verification_that_outlasts_its_period_reaches_the_last_user(monkeypatch):
    monkeypatch.setattr(user_secrets, "WRITES_PER_PASS", 1)
    harness = await started(store(), user("one"), user("two"), watches_secrets=False)
    harness.kube.remove("Secret", "news", "two-storeuser")
    for _ in range(2):
        await harness.reconciler.reconcile(SHOP, Depth.VERIFY)
    assert ("Secret", "news", "two-storeuser") in harness.kube.objects
