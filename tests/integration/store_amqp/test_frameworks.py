"""What frameworks expect of RabbitMQ beyond the protocol: its version, its prefetch and the words of its errors."""

import sys
from contextlib import suppress

import amqp
import pytest
from celery import Celery
from packaging.version import Version
from pika.exceptions import ChannelClosedByBroker

from integration.store_amqp.celery_app import QUEUES, declared
from support.common.environment import TESTS
from support.common.eventually import eventually
from support.common.processes import Running

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("kind", ["classic", "quorum"])
async def test_celery_runs_tasks_of_two_queues_behind_more_scheduled_ones_than_its_prefetch(server, tmp_path, kind):
    with Celery(broker=server.amqp_url, set_as_current=False) as producer:
        producer.conf.task_queues = declared(kind)
        for queue in QUEUES:
            for _ in range(10):
                producer.send_task("touch", [str(tmp_path / "tomorrow")], queue=queue, countdown=86_400)
            producer.send_task("touch", [str(tmp_path / queue)], queue=queue)
    command = ["-m", "celery", "--app", "integration.store_amqp.celery_app", "worker", "--pool=solo", "--concurrency=1"]
    command += ["--without-gossip", "--without-mingle"]
    environment = {"PYTHONPATH": str(TESTS), "BROKER_URL": server.amqp_url, "QUEUE_TYPE": kind}
    worker = Running([sys.executable, *command], tmp_path / "worker.log", environment)
    try:
        await eventually(lambda: all((tmp_path / queue).exists() for queue in QUEUES))
    finally:
        worker.kill()


async def test_service_with_a_full_prefetch_of_requests_still_receives_the_replies_to_its_calls(server):
    """Nameko uses py-amqp in this way."""
    requests, replies = [], []
    with amqp.Connection(f"127.0.0.1:{server.amqp_port}") as connection:
        channel = connection.channel()
        channel.basic_qos(0, 2, False)
        for queue, received in ("requests", requests), ("replies", replies):
            channel.queue_declare(queue)
            channel.basic_consume(queue, callback=received.append)
            for _ in range(3):
                channel.basic_publish(amqp.Message("body"), routing_key=queue)

        def have_both_arrived():
            with suppress(TimeoutError):
                connection.drain_events(timeout=0.05)
            return len(requests) == len(replies) == 2

        await eventually(have_both_arrived)


async def test_store_reports_a_version_of_rabbitmq_beside_its_own_name(server):
    with amqp.Connection(f"127.0.0.1:{server.amqp_port}") as connection:
        properties = connection.server_properties
    assert Version(properties["version"]) >= Version("3.10")
    assert properties["platform"] == f"Forebay {properties['product_version']}"


async def test_errors_about_exclusive_access_begin_like_those_of_rabbitmq(server, connect):
    owner = connect(server)
    owner.queue_declare("private", exclusive=True)
    owner.queue_declare("jobs")
    owner.basic_consume("jobs", lambda *_: None, exclusive=True)
    with pytest.raises(ChannelClosedByBroker, match="ACCESS_REFUSED - queue 'jobs' in vhost '/' in exclusive use"):
        connect(server).basic_consume("jobs", lambda *_: None)
    with pytest.raises(ChannelClosedByBroker, match="- cannot obtain exclusive access to locked queue 'private'"):
        connect(server).queue_purge("private")


async def test_consumer_timeout_keeps_its_first_value_and_names_it(server, connect):
    channel = connect(server)
    for timeout in (50, 3_600_000, 0):
        channel.queue_declare("jobs", arguments={"x-consumer-timeout": timeout})
    channel.basic_publish("", "jobs", b"slow")
    with pytest.raises(ChannelClosedByBroker, match=r"on channel 1 timed out\. Timeout value used: 50 ms"):
        list(channel.consume("jobs", inactivity_timeout=None))
