"""RabbitMQ and a Store divide backlogs and bursts among consumers, queues and limits in the same way."""

import time
from collections import Counter
from random import Random
from uuid import uuid4

import pika
import pytest

from integration.store_oracle.comparison import SECONDS
from support.common.environment import SEED, examples

pytestmark = pytest.mark.slow


@pytest.fixture
async def both(rabbit, store):
    """Return a function that runs a scenario on both brokers, and returns the results of the Store and of RabbitMQ."""

    def run(scenario, *arguments):
        results = []
        for url in (store.amqp_url, rabbit.uri):
            with pika.BlockingConnection(pika.URLParameters(url)) as connection:
                results.append(scenario(Worker(connection), *arguments))
        return results

    return run


class Worker:
    """Consumes on one channel, and publishes each burst as a transaction on another."""

    def __init__(self, connection):
        self.channel = connection.channel()
        self.received = []
        self._connection = connection
        self._sender = connection.channel()
        self._sender.tx_select()

    def declare(self, arguments=None):
        return self.channel.queue_declare(str(uuid4()), durable=True, arguments=arguments).method.queue

    def burst(self, queue, count):
        for number in range(count):
            self._sender.basic_publish("", queue, b"%d" % number, pika.BasicProperties(delivery_mode=2))
        self._sender.tx_commit()

    def consume(self, queue, tag, priority=0):
        def receive(channel, method, properties, body):
            self.received.append((tag, int(body)))

        self.channel.basic_consume(queue, receive, consumer_tag=tag, arguments={"x-priority": priority})

    def wait_for(self, count):
        deadline = time.monotonic() + SECONDS
        while len(self.received) < count:
            assert time.monotonic() < deadline, self.received
            self._connection.process_data_events(0.1)

    def drain(self, queue):
        return list(iter(lambda: self.channel.basic_get(queue, auto_ack=True)[2], None))


def random_burst(worker, seed):
    random = Random(seed)
    queue = worker.declare(random.choice([{}, {"x-max-length": 0}, {"x-max-length": 3}, {"x-message-ttl": 0}]))
    prefetches = random.choices([1, 4, 20], k=random.randint(1, 3))
    for priority, prefetch in enumerate(prefetches):
        worker.channel.basic_qos(prefetch_count=prefetch)
        worker.consume(queue, f"priority-{priority}", priority)
    count = random.choice([1, 10, 70])
    worker.burst(queue, count)
    left = worker.drain(queue)
    worker.wait_for(min(count, sum(prefetches)))
    return sorted(worker.received), left


async def test_burst_meets_priorities_limits_and_gets_in_the_same_way(both):
    for seed in range(SEED, SEED + examples(30)):
        ours, theirs = both(random_burst, seed)
        assert ours == theirs, seed


async def test_equal_consumers_get_equal_parts_of_a_burst(both):
    def scenario(worker, priority):
        queue = worker.declare()
        worker.consume(queue, "standby", -1)
        for tag in "abc":
            worker.consume(queue, tag, priority)
        worker.burst(queue, 30)
        worker.wait_for(30)
        return Counter(tag for tag, _ in worker.received)

    for priority in (0, 5):
        assert both(scenario, priority) == [dict.fromkeys("abc", 10)] * 2


async def test_backlogs_of_several_queues_share_the_prefetch_of_a_channel(both):
    def scenario(worker):
        worker.channel.basic_qos(prefetch_count=4, global_qos=True)
        for tag in "abc":
            queue = worker.declare()
            worker.burst(queue, 300)
            worker.consume(queue, tag)
        for tag in range(1, 301):
            worker.wait_for(tag + 3)
            worker.channel.basic_ack(tag)
        return Counter(tag for tag, _ in worker.received)

    ours, theirs = both(scenario)
    # RabbitMQ wakes the queues in a random order, so only the Store's parts are exact.
    assert ours.keys() == theirs.keys() == set("abc")
    assert min(ours.values()) >= 95
