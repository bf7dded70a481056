"""One more queue visits no other queue, and the result is that of a reconcile from scratch."""

import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay_operator.conditions.common import PAUSED_ANNOTATION, is_paused
from forebay_operator.configuration import compose
from forebay_operator.configuration.encoding import SMALL_RESOURCES, _manifests_by_label
from forebay_operator.configuration.plain_children import PlainChildren
from forebay_operator.queue import Depth
from support.kube.operator_harness import SHOP, OperatorHarness, resource, store, storequeue


async def calls_for_one_more_queue(queues):
    """Count the operator's Python calls, which the load of the machine does not affect."""
    harness = OperatorHarness()
    harness.apply(store(), *(storequeue(f"q{number}") for number in range(queues)))
    await harness.settle()
    calls = 0

    def count(frame, event, _):
        nonlocal calls
        calls += event == "call" and "forebay_operator" in frame.f_code.co_filename

    harness.apply(storequeue("more"))
    sys.setprofile(count)
    try:
        await harness.reconciler.reconcile(SHOP, Depth.RECONCILE)
    finally:
        sys.setprofile(None)
    assert "more" in harness.service("shop", "store").children("StoreQueue")
    return calls


@pytest.mark.slow
async def test_one_more_queue_visits_only_its_part(monkeypatch):
    async def in_this_thread(function, *arguments, **options):
        return function(*arguments, **options)

    monkeypatch.setattr("asyncio.to_thread", in_this_thread)
    further = 400
    few = await calls_for_one_more_queue(SMALL_RESOURCES)
    assert await calls_for_one_more_queue(SMALL_RESOURCES + further) - few < further / 4


CHILDREN = st.tuples(st.sampled_from(["StoreQueue", "StoreExchange", "StoreUser"]), st.sampled_from("abcd"))


@given(st.lists(st.tuples(CHILDREN, st.sampled_from(["apply", "pause", "delete"])), max_size=12))
def test_updated_children_compose_like_new_ones(steps):
    present = {}
    plain = PlainChildren()
    for generation, (key, action) in enumerate(steps):
        present[key] = resource(*key, storeRef={"name": "shop"})
        present[key]["metadata"]["generation"] = generation
        if action == "pause":
            present[key]["metadata"]["annotations"] = {PAUSED_ANNOTATION: "true"}
        if action == "delete":
            del present[key]
        plain = plain.updated(list(present.values()), plain.entries, is_paused)
        updated = compose(store(), None, plain.others.values(), (), {}, None, plain)
        whole = compose(store(), None, present.values(), (), {})
        assert updated.equals(whole)
        assert updated.manifests == whole.manifests
        assert _manifests_by_label(updated) == _manifests_by_label(whole)
