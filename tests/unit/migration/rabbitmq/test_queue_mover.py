"""Only what the Store has confirmed is acknowledged. RabbitMQ's connection and the Store's client are fakes."""

import asyncio
from unittest.mock import Mock, call

import pytest

from forebay.cli.migrate.report import warn
from forebay.common.clock import SystemClock
from forebay.common.errors import NotFoundError, UnavailableError
from forebay.migration.counts import QueueCounts
from forebay.migration.destination import QueueWriter
from forebay.migration.rabbitmq import connection, queue_mover
from forebay.migration.rabbitmq.connection import Depth, SourceConnection
from forebay.migration.rabbitmq.deliveries import Delivery
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.queue_mover import QueueMover, Shared
from forebay.migration.saved_messages import SavedMessages
from forebay.pb.store.v1 import store_pb2 as pb

STORED = pb.Confirm(outcome=pb.OUTCOME_CONFIRMED)
DUPLICATE = pb.Confirm(outcome=pb.OUTCOME_DUPLICATE)
FULL = pb.Confirm(outcome=pb.OUTCOME_REFUSED, reason="full")
TOO_LARGE = pb.Confirm(outcome=pb.OUTCOME_REFUSED, reason="too large", too_large=True)
UNROUTED = pb.Confirm(outcome=pb.OUTCOME_UNROUTED)


class FakeRabbitMq:
    """A pool that is its own only connection, to a queue with three messages."""

    is_open = True
    is_consuming = False

    def __init__(self):
        self.ready = [Delivery(tag, False, pb.Message(body=b"job").SerializeToString()) for tag in (1, 2, 3)]
        self.acknowledged = []

    async def run(self, function, *arguments):
        return function(*arguments)

    async def borrow(self, _host):
        return self

    async def give_back(self, _connection): ...

    def wait_for(self, _queue, _is_settled): ...

    def close(self): ...

    def depth(self, _queue):
        return Depth(len(self.ready), 0)

    def take(self, _queue, count):
        taken, self.ready = self.ready[:count], self.ready[count:]
        return taken

    def acknowledge(self, tags):
        self.acknowledged += tags


class FakeStore:
    def __init__(self, answers):
        self.answers = list(answers)
        self.numbers = []
        self.has_queue = True

    async def migrate_batch(self, _queue, messages, origin=None, _on_blocked=None):
        if not self.has_queue:
            raise NotFoundError("gone")
        if not messages:
            return []
        self.numbers.append(list(origin.numbers))
        if isinstance(answer := self.answers.pop(0), Exception):
            raise answer
        confirms = [pb.Confirm(first=at, count=1) for at in range(len(answer))]
        for confirm, outcome in zip(confirms, answer, strict=True):
            confirm.MergeFrom(outcome)
        return confirms


def mover(rabbit, store, counts, directory, retry_seconds=0, **queue):
    files = directory / "duplicates", SavedMessages(directory / "saved", "rabbit")
    shared = Shared(rabbit, asyncio.Semaphore(), asyncio.Event(), SystemClock(), retry_seconds, *files, warn)
    return QueueMover(SourceQueue(name="orders", vhost="/", **queue), counts, QueueWriter(store, "orders"), shared)


@pytest.mark.parametrize(
    ("answers", "retry_seconds", "numbers", "acknowledged"),
    [
        pytest.param([UnavailableError("down"), [DUPLICATE] * 3], 999, [[1, 2, 3]] * 2, [1, 2, 3], id="resent"),
        pytest.param([[STORED, FULL, FULL], [STORED] * 2], 999, [[1, 2, 3], [2, 3]], [1, 2, 3], id="room again"),
        pytest.param([[STORED, FULL, FULL]], 0, [[1, 2, 3]], [1], id="stays full"),
        pytest.param([[STORED, TOO_LARGE, STORED]], 999, [[1, 2, 3]], [1, 3], id="too large"),
        pytest.param([[UNROUTED] * 3, NotFoundError("gone")], 999, [[1, 2, 3]] * 2, [], id="deleted"),
        pytest.param([UnavailableError("down")], 0, [[1, 2, 3]], [], id="stays down"),
    ],
)
async def test_only_confirmed_messages_are_acknowledged(
    monkeypatch, tmp_path, answers, retry_seconds, numbers, acknowledged
):
    monkeypatch.setattr(queue_mover, "RETRY_SECONDS", 0)
    rabbit, store, counts = FakeRabbitMq(), FakeStore(answers), QueueCounts("orders")
    await mover(rabbit, store, counts, tmp_path, retry_seconds).move(3)
    assert (store.numbers, rabbit.acknowledged, counts.moved) == (numbers, acknowledged, len(acknowledged))
    assert bool(counts.problem) == (len(acknowledged) < 3)


async def test_a_queue_that_the_store_has_lost_costs_only_one_delivery_attempt(tmp_path):
    rabbit, store = FakeRabbitMq(), FakeStore([[STORED]])
    orders = mover(rabbit, store, QueueCounts("orders"), tmp_path)
    await orders.move(1)
    store.has_queue = False
    await orders.move(1)
    await orders.move(1)
    assert [each.tag for each in rabbit.ready] == [3]


def saved_messages(directory):
    return SavedMessages(directory / "saved", "rabbit")


each_answer = pytest.mark.parametrize(
    ("answer", "kept"),
    [([STORED], 0), ([FULL], 1), ([TOO_LARGE], 1), (UnavailableError("down"), 1)],
    ids=["stored", "full", "too large", "down"],
)


@each_answer
async def test_message_at_its_delivery_limit_is_saved_until_it_is_stored(tmp_path, answer, kept):
    """RabbitMQ would discard it after a requeue, so its file is the only copy."""
    rabbit = FakeRabbitMq()
    del rabbit.ready[1:]
    limited = {"type": "quorum", "arguments": {"x-delivery-limit": 0}}
    await mover(rabbit, FakeStore([answer]), QueueCounts("orders"), tmp_path, **limited).move(1)
    assert saved_messages(tmp_path).count("orders") == kept


@each_answer
async def test_file_of_an_earlier_run_is_kept_until_its_message_is_stored(tmp_path, answer, kept):
    saved_messages(tmp_path).add("orders", pb.Message(body=b"job").SerializeToString())
    await mover(FakeRabbitMq(), FakeStore([answer]), QueueCounts("orders"), tmp_path).move(0)
    assert saved_messages(tmp_path).count("orders") == kept


def test_acknowledgement_is_not_cumulative_while_an_earlier_delivery_is_unsettled(monkeypatch):
    monkeypatch.setattr(connection, "_Client", Mock())
    monkeypatch.setattr(connection, "DeliveryAssembler", lambda _: Mock(received=0, size_bytes=0, take=lambda: [1] * 3))
    source = SourceConnection(Mock(), Mock(uses_tls=False), "/")
    source._channel = channel = Mock()
    source.take(SourceQueue(name="orders", vhost="/"), 0)
    source.acknowledge([1, 3])
    source.acknowledge([2])
    assert channel.basic_ack.call_args_list == [call(1), call(3), call(2, multiple=True)]
