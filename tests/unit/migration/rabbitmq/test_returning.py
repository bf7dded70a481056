"""What a move back reports about a queue of RabbitMQ."""

import pytest

from forebay.migration.rabbitmq.connection import Depth
from forebay.migration.rabbitmq.definitions import Definitions
from forebay.migration.rabbitmq.management import Overview, SourceQueue
from forebay.migration.rabbitmq.returning import RabbitMqTarget
from forebay.pb.store.v1 import store_pb2 as pb

QUEUE = SourceQueue(name="jobs", vhost="/", arguments={"x-max-length": 5})


class FakeRabbitMq:
    """The API, the pool and its only connection, for a queue with three messages that drops its oldest."""

    def __init__(self, consumers):
        self._depth = Depth(3, consumers)

    async def queues(self):
        return [QUEUE]

    async def policies(self, _version):
        return Definitions()

    def drop(self):
        self._depth = self._depth._replace(ready=self._depth.ready - 1)

    async def borrow(self, _host):
        return self

    async def give_back(self, _connection): ...

    async def run(self, method, _connection, argument):
        return getattr(self, method.__name__)(argument)

    def depth(self, _queue):
        return self._depth

    def publish(self, messages):
        self._depth = self._depth._replace(ready=min(5, self._depth.ready + len(messages)))
        return [True] * len(messages)


@pytest.mark.parametrize(("consumers", "discarded"), [(0, 1), (1, 0)])
async def test_only_what_fits_is_sent_and_a_later_drop_is_counted_unless_a_consumer_may_have_it(consumers, discarded):
    rabbit = FakeRabbitMq(consumers)
    target = RabbitMqTarget(rabbit, rabbit, Overview(cluster_name="rabbit"))
    await target.queues()
    writer = target.writer(SourceQueue(name="jobs", vhost="/"))
    message = pb.Message(exchange="", address="jobs", amqp_properties=bytes(2))
    await writer.check()
    outcome = await writer.send(dict.fromkeys(writer.number(4), message.SerializeToString()), print)
    assert (outcome.stored, "is full" in outcome.problem) == ([1, 2], True)
    rabbit.drop()
    assert (await target.queues({"jobs"}))["jobs"] == (consumers, 4, discarded)
