"""What a move back reports about a queue of RabbitMQ."""

import pytest

from forebay.migration.rabbitmq.connection import Depth
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.returning import RabbitMqTarget
from forebay.pb.store.v1 import store_pb2 as pb

QUEUE = SourceQueue(name="jobs", vhost="/", arguments={"x-max-length": 5})


class FakeRabbitMq:
    """The API, the pool and its only connection, for a queue with three messages that drops its oldest."""

    def __init__(self, consumers):
        self._depth = Depth(3, consumers)

    async def queues(self):
        return [QUEUE]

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


@pytest.mark.parametrize(("consumers", "discarded"), [(0, 2), (1, 0)])
async def test_messages_that_a_length_limit_drops_are_counted_unless_a_consumer_may_have_them(consumers, discarded):
    rabbit = FakeRabbitMq(consumers)
    target = RabbitMqTarget(rabbit, rabbit)
    writer = target.writer(QUEUE)
    message = pb.Message(exchange="", address="jobs", amqp_properties=bytes(2))
    await writer.check()
    await writer.send(dict.fromkeys(writer.number(4), message.SerializeToString()), print)
    assert (await target.queues({"jobs"}))["jobs"] == (consumers, 5, discarded)
