"""How a queue classifies each message of a batch before storing any."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.publishing.admission import Admission, apply_limits
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.spec import QueueSpec

EMPTY = QueueDepth(0, 0, 0, 0)


def admitted(*messages, positions=None, depth=EMPTY, demand=0, **spec):
    batch = IncomingBatch(Messages.of(messages), 1000)
    admission = Admission(batch.positions if positions is None else positions)
    apply_limits(admission, QueueSpec("q", "uid", **spec), batch, batch.sizes, depth=depth, demand=demand)
    return tuple(list(part) for part in (admission.kept, admission.expired, admission.refused))


def make_messages(count, **fields):
    return [pb.Message(body=b"x", **fields) for _ in range(count)]


def test_all_messages_are_admitted_when_no_rule_rejects_them():
    assert admitted(*make_messages(3)) == ([0, 1, 2], [], [])
    assert admitted(*make_messages(3), positions=[0, 2], max_length=1) == ([0, 2], [], [])


def test_messages_beyond_the_length_limit_are_refused():
    full = QueueDepth(2, 0, 5, 0)
    assert admitted(*make_messages(3), max_length=3, overflow="reject-publish", depth=full) == ([0], [], [1, 2])
    assert admitted(
        *make_messages(2), max_length=3, overflow="reject-publish-dead-letter", count_unacked=True, depth=full
    ) == (
        [],
        [],
        [0, 1],
    )


def test_zero_ttl_messages_expire_without_consumer_demand():
    assert admitted(*make_messages(3), ttl_ms=0) == ([], [0, 1, 2], [])
    assert admitted(*make_messages(3), ttl_ms=0, demand=2) == ([0, 1], [2], [])
    assert admitted(*make_messages(3), ttl_ms=0, demand=2, depth=QueueDepth(1, 1, 0, 0)) == ([0], [1, 2], [])
    mixed = [*make_messages(1), *make_messages(1, ttl_ms=0), *make_messages(1, ttl_ms=5)]
    assert admitted(*mixed) == ([0, 2], [1], [])
    assert admitted(*mixed, ttl_ms=10, demand=1) == ([0, 1, 2], [], [])
