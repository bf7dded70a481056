"""A large batch is sent in parts, and keeps the order and the outcome of one batch. The node is a fake."""

import asyncio

import pytest

from forebay.client.conduitservice import ClosedError, batch_parts, batch_writer
from forebay.protocols.conduit.errors import SamplesLostError
from support.common.fake_clock import settle

SAMPLES = [b"aaaa", b"bbbb", b"cccccccccccc", b"dddd"]
PARTS = [b"aaaabbbb", b"cccccccccccc", b"dddd"]


@pytest.fixture
async def publisher(attachment, monkeypatch):
    monkeypatch.setattr(batch_parts, "PART_BYTES", 10)
    monkeypatch.setattr(batch_writer, "SPLIT_BYTES", 15)
    return await attachment.publisher("/a")


async def test_parts_are_sent_one_at_a_time_and_no_other_batch_comes_between(node, publisher):
    node.results.append(None)
    large, small = await publisher.send(SAMPLES), asyncio.create_task(publisher.publish([b"e"]))
    await settle()
    assert node.batches == PARTS[:1]
    node.report(accepted=2)
    assert ((await large).accepted, (await small).accepted) == (4, 1)
    assert node.batches == [*PARTS, b"e"]
    assert [each.largest_sample for each in node.streams[-1].written if each.samples] == [12, 0, 0, 0]


@pytest.mark.parametrize("fate", ["dropped", "expired", "refused"])
async def test_samples_behind_a_failed_one_are_not_sent_and_share_its_fate(node, publisher, fate):
    node.results += [{"accepted": 2}, {fate: 1, "reason": "WINDOW_FULL" if fate == "refused" else ""}]
    result = await publisher.publish(SAMPLES)
    assert (result.accepted, getattr(result, fate), node.batches) == (2, 2, PARTS[:2])


async def test_batch_with_a_sample_that_is_too_large_is_reported_whole(node, publisher):
    node.results.append({"refused": 2, "reason": "SAMPLE_TOO_LARGE", "problem": "too large"})
    await publisher.send(SAMPLES)
    with pytest.raises(SamplesLostError, match="4 samples"):
        await publisher.drained()
    assert node.batches == PARTS[:1]


async def test_drained_waits_for_the_last_part(node, publisher):
    node.results.append(None)
    await publisher.send(SAMPLES)
    draining = asyncio.create_task(publisher.drained())
    await settle()
    node.results.append(None)
    node.report(accepted=2)
    await settle()
    assert not node.drains
    node.report(accepted=1)
    await draining
    assert node.batches == PARTS


async def test_deliver_asks_about_all_parts_and_repeats_what_nobody_took(node, publisher):
    await publisher.publish([b"x"])
    node.drain_results.append({"taken": 3})
    assert await publisher.deliver(SAMPLES) == 2
    assert node.drains[0].position == 1
    assert node.batches == [b"x", *PARTS, b"dddd"]
    assert all(each.stop_at_unmatched for each in node.streams[-1].written[3:] if each.samples)


async def test_only_the_unanswered_part_is_sent_again_after_a_reconnect(node, attachment, publisher):
    node.results += [{"accepted": 2}, None]
    outcome = await publisher.send(SAMPLES)
    await settle()
    await node.restart(attachment)
    result = await outcome
    assert (result.accepted, result.again) == (4, True)
    assert node.batches == [*PARTS[:2], *PARTS[1:]]


async def test_close_fails_a_batch_whose_parts_are_not_all_answered(node, publisher):
    node.results.append(None)
    outcome = await publisher.send(SAMPLES)
    await publisher.withdraw()
    with pytest.raises(ClosedError):
        await outcome
    assert node.batches == PARTS[:1]


async def test_batch_with_too_many_samples_is_not_split_so_that_the_node_refuses_it(node, publisher, monkeypatch):
    monkeypatch.setattr(batch_parts, "MAX_SAMPLES", 3)
    await publisher.publish(SAMPLES)
    assert node.batches == [b"".join(SAMPLES)]
