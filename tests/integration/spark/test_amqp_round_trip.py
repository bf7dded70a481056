"""Messages of an AMQP client with default settings, through the archive and back."""

import pika
import pytest

from support.spark.jobs import run_job
from support.spark.queues import blocking_store
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    server = StoreServer(tmp_path_factory.mktemp("store"))
    server.enable_amqp()
    with blocking_store(server) as running:
        yield running


def connect(store):
    return pika.BlockingConnection(pika.URLParameters(f"{store.server.amqp_url}?heartbeat=0&stack_timeout=60"))


def test_a_transient_message_is_archived_after_a_restart(store, table):
    store.server.queue(table.queue, alwaysPersistent=False)
    store.run(store.server.applied())
    table.archive()
    with connect(store) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", table.queue, b"transient")
    store.run(store.server.kill())
    store.run(store.server.start())
    table.archive()
    assert table.rows("body") == [(b"transient",)]


def test_a_replay_reaches_the_queues_of_the_original_publish(spark, store, table):
    with connect(store) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("other", durable=True)
        channel.exchange_declare("unbound", arguments={"alternate-exchange": "amq.fanout"})
        for queue in (table.queue, "other"):
            channel.queue_bind(queue, "amq.direct", queue)
            channel.queue_bind(queue, "amq.fanout")
            channel.queue_bind(queue, "amq.headers", arguments={"level": 3, "urgent": True})
        for body, exchange, key, headers in [
            (b"copy", "amq.direct", table.queue, {"CC": ["other"]}),
            (b"blind copy", "", "nowhere", {"BCC": ["other", table.queue]}),
            (b"headers", "amq.headers", "", {"level": 3, "urgent": True}),
            (b"alternate", "unbound", "any", None),
            (b"own header", "", table.queue, {"x-forebay-copies": f'["", "{table.queue}", "other"]'}),
        ]:
            channel.basic_publish(exchange, key, body, pika.BasicProperties(headers=headers))
    archived = store.bodies(table.queue)
    table.archive()
    replay = "replay", "--store", store.server.address, "--input", table.path

    assert not run_job(spark, *replay, "--all-queues").failures
    assert not run_job(spark, *replay, "--routing-key", table.queue).failures

    assert store.bodies(table.queue) == archived * 2
    assert store.bodies("other") == [b"copy", b"blind copy", b"headers", b"alternate"] * 2
