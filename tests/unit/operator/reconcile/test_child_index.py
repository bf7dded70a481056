"""Children come from the index, which is never partial and recovers from missed and late events."""

import pytest

from forebay_operator.errors import UnavailableError
from forebay_operator.kube.index import LAST_APPLIED, Change, Collection
from forebay_operator.kube.kinds import STORE_QUEUE, STORE_USER
from forebay_operator.queue import Depth
from support.kube.fake_kube import ignore_event, transmitted
from support.kube.operator_harness import SHOP, OperatorHarness, resource, store, storequeue


def user(name="app", **spec):
    return resource("StoreUser", name, storeRef={"name": "shop"}, **spec)


def configured(harness, kind="StoreUser"):
    return harness.service("shop", "store").children(kind)


@pytest.fixture(params=[False, True], ids=["namespaced", "cluster-wide"])
async def shop(request):
    harness = OperatorHarness(clusterWide=request.param)
    harness.apply(store(), storequeue("orders"), user())
    await harness.settle()
    harness.kube.requests.clear()
    return harness


@pytest.mark.slow
async def test_one_more_queue_lists_no_children_and_writes_one_child_status(shop):
    shop.apply(storequeue("more"))
    await shop.settle()
    await shop.reconciler.repair_index()
    assert configured(shop, "StoreQueue") == {"orders", "more"}
    assert not [plural for verb, plural in shop.kube.requests if verb == "list" and plural.startswith("store")]
    assert shop.kube.requests["patch", "storequeues/status"] == 1


async def test_children_that_the_watch_has_not_shown_yet_stay_configured_after_a_restart(shop):
    objects = shop.kube.objects
    shop.kube.objects = {}
    shop.restart()
    shop.kube.objects = objects
    shop.queue.put(SHOP)
    await shop.settle()
    assert (configured(shop), configured(shop, "StoreQueue")) == ({"app"}, {"orders"})


async def test_catching_up_restores_no_user_that_was_deleted_meanwhile(shop, monkeypatch):
    async def snapshot(*arguments):
        listed = await original(*arguments)
        shop.delete(STORE_USER, "brief")
        return listed

    original = shop.kube.snapshot
    shop.apply(user("brief"))
    monkeypatch.setattr(shop.kube, "snapshot", snapshot)
    await shop.world.index.catch_up([("StoreUser", "news", "app")])
    await shop.settle()
    assert configured(shop) == {"app"}


async def test_catching_up_during_the_first_list_restores_no_deleted_user():
    brief = user("brief")
    brief["metadata"] |= {"uid": "1", "resourceVersion": "7"}
    collection = Collection(STORE_USER, "news", arrived=[])

    async def snapshot():
        collection.take(Change(STORE_USER, brief, deleted=True))
        return [brief], "7"

    await collection.catch_up(snapshot())
    collection.replace([], 5)
    assert not collection.bodies


async def test_deletion_that_the_watch_missed_is_found(shop):
    shop.kube.watch = ignore_event
    shop.delete(STORE_USER, "app")
    await shop.reconciler.repair_index()
    await shop.settle()
    assert not configured(shop)


async def test_changes_are_found_while_the_watches_are_down(shop):
    shop.kube.watch = ignore_event
    shop.world.index.doubt()
    shop.apply(storequeue("more"))
    await shop.reconciler.repair_index()
    await shop.settle()
    assert "more" in configured(shop, "StoreQueue")


async def test_failed_list_keeps_the_children(shop):
    shop.kube.fail("list", STORE_USER, UnavailableError, 503)
    await shop.verify()
    assert configured(shop) == {"app"}


async def test_late_events_of_a_predecessor_do_not_remove_its_successor(shop):
    old = transmitted(shop.kube.get(STORE_USER, "app"))
    shop.delete(STORE_USER, "app")
    shop.apply(user())
    shop.deliver_event(old)
    shop.deliver_event(old, deleted=True)
    await shop.settle()
    assert shop.ready(STORE_USER, "app") == ("True", "Applied")


async def test_event_from_before_the_list_does_not_bring_back_a_deleted_user(shop):
    old = transmitted(shop.kube.get(STORE_USER, "app"))
    shop.delete(STORE_USER, "app")
    await shop.verify()
    shop.deliver_event(old)
    await shop.settle()
    assert not configured(shop)


@pytest.mark.quick("cluster-wide")
async def test_changes_during_a_list_are_not_undone_by_it(shop):
    snapshot = shop.kube.snapshot

    async def overtaken(kind, *arguments):
        found = await snapshot(kind, *arguments)
        if kind is STORE_USER:
            shop.delete(STORE_USER, "app")
            shop.apply(user("web"))
        return found

    shop.kube.snapshot = overtaken
    await shop.verify()
    assert configured(shop) == {"web"}


@pytest.mark.slow
async def test_index_follows_a_restore_of_etcd(shop):
    restored = transmitted(shop.kube.get(STORE_USER, "app"))
    shop.apply(user(loopbackOnly=True))
    await shop.settle()
    shop.kube.objects["StoreUser", "news", "app"] = restored
    shop.deliver_event(restored)
    await shop.reconciler.repair_index()
    [held] = await shop.world.index.children(STORE_USER, "news", "shop")
    assert held["spec"] == restored["spec"]


@pytest.mark.slow
async def test_child_that_moves_leaves_its_previous_service(shop):
    shop.apply(resource("StoreUser", "app", storeRef={"name": "other"}))
    await shop.settle()
    assert not configured(shop)


async def test_index_keeps_no_records_of_applies(shop):
    queue = storequeue("orders")
    queue["metadata"] |= {"managedFields": [{}], "annotations": {LAST_APPLIED: "{}", "team": "red"}}
    shop.apply(queue)
    [held] = await shop.world.index.children(STORE_QUEUE, "news", "shop")
    assert ("managedFields" in held["metadata"], held["metadata"]["annotations"]) == (False, {"team": "red"})


@pytest.mark.slow
async def test_reconcile_publishes_without_writing_a_child_status(shop):
    shop.apply(storequeue("more"))
    await shop.reconciler.reconcile(SHOP, Depth.RECONCILE)
    assert "more" in configured(shop, "StoreQueue")
    assert not shop.kube.requests["patch", "storequeues/status"]
