"""What a move verifies at its end. Both brokers are fakes."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock
from urllib.parse import parse_qs, urlsplit

import pytest

from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq.connection import Depth
from forebay.migration.rabbitmq.definitions import Definitions
from forebay.migration.rabbitmq.endpoint import FORWARD, Endpoint
from forebay.migration.rabbitmq.hidden import in_delayed_exchanges
from forebay.migration.rabbitmq.management import ManagementApi
from forebay.migration.rabbitmq.migration import Migration
from forebay.migration.rabbitmq.queue_mover import Shared
from forebay.migration.rabbitmq.survey import Selection, Survey
from forebay.migration.rabbitmq.targets import TargetQueue
from forebay.migration.saved_messages import SavedMessages

EMPTY = {"name": "jobs", "vhost": "/", "messages_ready": 0}


class FakeRabbitMq(ManagementApi):
    """The API, the pool and its only connection, on a clock that only sleeping advances."""

    def __init__(self, queues=lambda _: [EMPTY], consumers=0, **answers):
        super().__init__(Endpoint("http://rabbit", "admin", "secret"), None)
        self._queues = queues
        self._consumers = consumers
        self._answers = {"connections": [], "nodes": [{}]} | answers
        self._now = 0.0
        self.survey = Survey(self, self, Definitions(), Selection(), FORWARD, is_exact=False)

    async def _get(self, path):
        url = urlsplit(path)
        assert "page" not in parse_qs(url.query), "a deletion between two pages would hide a queue"
        return json.dumps(self._queues(self._now) if url.path == "queues" else self._answers[url.path]).encode()

    def monotonic(self):
        return self._now

    async def sleep(self, seconds):
        self._now += seconds

    async def borrow(self, _host):
        return self

    async def give_back(self, _connection): ...

    async def run(self, function, *arguments):
        return function(*arguments)

    def depth(self, _queue):
        return Depth(0, self._consumers)

    def migration(self, directory, target):
        saved = SavedMessages(directory, "rabbit")
        shared = Shared(self, asyncio.Semaphore(), asyncio.Event(), self, 0, directory, saved, print)
        return Migration(self.survey, AsyncMock(**{"queues.return_value": target}), AsyncMock(), shared)

    async def reconciled(self, directory):
        await self.survey.list_queues()
        migration = self.migration(directory, {})
        await migration.start()
        await migration.reconcile()
        return self.survey.counts["jobs"]


CLIENT = [{"vhost": "/"}]


async def test_unacknowledged_message_is_found_although_the_statistics_show_it_late(tmp_path):
    rabbit = FakeRabbitMq(lambda now: [EMPTY | {"messages_unacknowledged": int(now > 10)}], connections=CLIENT)
    assert (await rabbit.reconciled(tmp_path)).left == 1


@pytest.mark.parametrize(
    ("arguments", "statistic"),
    [
        ({"x-dead-letter-strategy": "at-least-once"}, "messages_dlx"),
        ({"x-delayed-retry-type": "all"}, "messages_delayed"),
    ],
)
async def test_message_that_a_quorum_queue_holds_back_is_found_without_any_client(tmp_path, arguments, statistic):
    quorum = EMPTY | {"type": "quorum", "arguments": arguments}
    rabbit = FakeRabbitMq(lambda now: [quorum | {statistic: int(now > 10)}])
    assert (await rabbit.reconciled(tmp_path)).left == 1


@pytest.mark.parametrize(
    ("queue", "consumers", "connections", "is_empty"),
    [
        (EMPTY, 0, CLIENT, True),
        (EMPTY, 1, CLIENT, False),
        ({"name": "jobs", "vhost": "/"}, 0, CLIENT, False),
        ({"name": "jobs", "vhost": "/"}, 0, [{"vhost": "other"}], True),
        ({"name": "jobs", "vhost": "/", "type": "stream"}, 0, [], False),
    ],
)
async def test_queue_counts_as_empty_only_if_no_client_can_hold_a_message(
    tmp_path, queue, consumers, connections, is_empty
):
    counts = await FakeRabbitMq(lambda _: [queue], consumers, connections=connections).reconciled(tmp_path)
    assert (counts.may_have_messages, bool(counts.problem)) == (not is_empty, not is_empty)


@pytest.mark.parametrize(
    ("target", "moved", "lost"),
    [({"jobs": TargetQueue(0, 3, 2)}, 5, 2), ({"jobs": TargetQueue(0, 3, 2)}, 0, 0), ({}, 5, 5)],
)
async def test_messages_that_the_target_deletes_count_as_lost(tmp_path, target, moved, lost):
    rabbit = FakeRabbitMq()
    await rabbit.survey.list_queues()
    counts = rabbit.survey.counts["jobs"] = QueueCounts("jobs", moved=moved)
    migration = rabbit.migration(tmp_path, target)
    migration._movers["jobs"] = SimpleNamespace(counts=counts, saved_rejection="", queue=rabbit.survey.queues["jobs"])
    await migration.reconcile()
    assert counts.lost == lost


@pytest.mark.parametrize(
    ("reported", "nodes", "left"),
    [(0, 1, []), (3, 1, ["3"]), (0, 3, ["an unknown number"]), (None, 1, ["an unknown number"])],
)
async def test_messages_in_a_delayed_exchange_count_as_left(reported, nodes, left):
    exchanges = [{"name": "later", "type": "x-delayed-message", "messages_delayed": reported}, {"name": "now"}]
    rabbit = FakeRabbitMq(exchanges=exchanges, nodes=[{}] * nodes)
    assert [counts.left_text for counts in await in_delayed_exchanges(rabbit, rabbit.survey)] == left
