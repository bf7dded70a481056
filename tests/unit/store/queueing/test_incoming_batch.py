"""Preparing an incoming batch for storage."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.batch_routing import fanouts
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.numbering import NumberedRun, Numbering


def incoming_batch(*messages, publisher="", first=0, **options):
    taken = Messages.of(messages or [pb.Message(address="a")])
    if publisher:
        taken.runs = [NumberedRun(Numbering(publisher, publisher.encode(), first), range(len(taken)), first)]
    batch = IncomingBatch(taken, 1234, **options)
    batch.ids = [number.to_bytes(16, "big") for number in range(len(batch))]
    return batch


def arrivals(batch, positions=None, *, ttl_ms=None, durable=True, priorities=False):
    embedded = batch.embedded([1] * len(batch))
    chosen = batch.positions if positions is None else positions
    return batch.arrivals(chosen, embedded, ttl_ms=ttl_ms, durable=durable, priorities=priorities)


@pytest.mark.parametrize("publisher", ["", "p", "x" * 255, "größe"])
def test_server_assigned_fields_override_those_of_the_client(publisher):
    forged = pb.Message(address="a", body=b"x", taken_ms=9, publisher="forged", number=99, headers={"k": "v"})
    forged.deaths.add(queue="q")
    batch = incoming_batch(forged, pb.Message(address="b"), publisher=publisher, first=300)
    stored = [pb.Message.FromString(content) for content in batch.contents]
    assert [(each.taken_ms, each.publisher) for each in stored] == [(1234, publisher)] * 2
    assert [each.number for each in stored] == ([300, 301] if publisher else [0, 0])
    assert (stored[0].body, stored[0].headers["k"], len(stored[0].deaths)) == (b"x", "v", 0)
    assert list(batch.sizes) == [len(content) for content in batch.contents]


def test_incoming_dead_letters_keep_their_history():
    letter = pb.Message(address="a")
    letter.deaths.add(queue="q")
    assert len(pb.Message.FromString(incoming_batch(letter, letters=True).contents[0]).deaths) == 1


def test_small_messages_of_one_queue_are_embedded():
    small, large = pb.Message(body=b"x"), pb.Message(body=bytes(5000))
    assert incoming_batch(small, small).embedded([1, 1]) == [True, True]
    assert incoming_batch(small, large).embedded([1, 1]) == [True, False]
    assert incoming_batch(small, small).embedded([2, 2]) == [False, False]
    assert incoming_batch(small, small, large).embedded([1, 2, 1]) == [True, False, False]


def test_arrivals_contain_only_the_selected_batch_positions():
    messages = [pb.Message(address="a", body=b"%d" % n, priority=n, transient=n == 2) for n in range(4)]
    chosen = arrivals(incoming_batch(*messages), [1, 2], priorities=True)
    assert [pb.Message.FromString(each.content).body for each in chosen] == [b"1", b"2"]
    assert [(each.id[-1], each.priority, each.persistent) for each in chosen] == [(1, 1, True), (2, 2, False)]
    assert {each.priority for each in arrivals(incoming_batch(*messages))} == {0}
    assert {each.persistent for each in arrivals(incoming_batch(*messages), durable=False)} == {False}


def test_expiry_uses_the_shorter_of_queue_ttl_and_message_ttl():
    batch = incoming_batch(pb.Message(), pb.Message(ttl_ms=5), pb.Message(ttl_ms=500), pb.Message(ttl_ms=0))
    assert [each.expiry for each in arrivals(batch, ttl_ms=100)][:3] == [1334, 1239, 1334]
    assert [each.expiry for each in arrivals(batch)][:3] == [0, 1239, 1734]
    assert arrivals(batch)[3].expiry > 1234
    assert [each.expiry for each in arrivals(incoming_batch(pb.Message()))] == [0]


def test_fanouts_counts_the_target_queues_of_each_message():
    assert fanouts([], 2) == [0, 0]
    assert fanouts([(1, range(2)), (2, range(2))], 2) == [2, 2]
    assert fanouts([(1, [0, 2]), (2, [2])], 3) == [1, 0, 2]
