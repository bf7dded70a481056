"""Records the fixture that `compat.broker` describes. It needs SeaweedFS."""

import asyncio
import os
import subprocess
import tempfile
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pika
from pyarrow.fs import copy_files

from compat import broker
from compat.channels import amqp_channel
from compat.volumes import kill_pods, pack_volumes
from integration.store_mqtt.clients import PUBREC, Paho, Raw
from support.common.environment import FOREBAY
from support.peers.seaweedfs import S3Server
from support.store.pods import StorePods
from support.store.server import StoreServer

PERSISTENT = pika.BasicProperties(delivery_mode=2)


def declare(channel) -> None:
    for name, kind in broker.EXCHANGES.items():
        channel.exchange_declare(name, kind, durable=True)
    for name, arguments in broker.QUEUES.items():
        channel.queue_declare(name, durable=True, arguments=arguments)
    for binding in broker.BINDINGS:
        channel.queue_bind(*binding)
    channel.exchange_bind("copies", "events", "task.*")
    channel.queue_declare("deleted", durable=True)
    channel.queue_delete("deleted")


def fill_queues(channel) -> None:
    delayed = pika.BasicProperties(delivery_mode=2, headers={"x-forebay-delay": broker.DELAY_SECONDS * 1000})
    for number, body in enumerate(broker.BODIES):
        channel.basic_publish("events", "task.new", body, broker.task_properties(number))
        channel.basic_publish("", "quorum", body)
        channel.basic_publish("events", "reminder", body, delayed)
    tags = [channel.basic_get("tasks")[0].delivery_tag for _ in range(broker.SETTLED + 1)]
    channel.basic_reject(tags[0], requeue=False)
    channel.basic_ack(tags[-2], multiple=True)
    channel.basic_publish("", "retries", b"again", PERSISTENT)
    channel.basic_reject(channel.basic_get("retries")[0].delivery_tag)


def fill_sessions(port: int) -> None:
    with closing(Raw(port, "reader")) as reader:
        reader.subscribe("commands/#").leave()
    with closing(Raw(port, "observer")) as observer:
        observer.subscribe("wills").leave()
    with closing(Raw(port, "member")) as member:
        member.subscribe("$share/workers/jobs").leave()
    with closing(Raw(port, "sender")) as sender:
        sender.publish_all("commands/oven", broker.BODIES)
        sender.publish_all("jobs", [b"shared"])
        sender.publish_all("state", [b"old", b"new"], flags=1)
        sender.publish("plant/oven", b"once", qos=2, packet_id=9)
        sender.expect(PUBREC, 9)


def fill_table(server: StoreServer, channel, table: Path) -> None:
    for body in broker.SALES[: broker.ARCHIVED]:
        channel.basic_publish("", "sales", body, PERSISTENT)
    command = [FOREBAY, "spark", "archive", "--store", server.address, "--queue", "sales", "--output", table]
    options = ["--format", "delta", "--schema", "id BIGINT, placed_at TIMESTAMP", "--event-time", "placed_at"]
    subprocess.run([*command, *options], check=True)
    for body in broker.SALES[broker.ARCHIVED :]:
        channel.basic_publish("", "sales", body, PERSISTENT)


def back_up(server: StoreServer, target: Path) -> None:
    """Run the command of a ScheduledBackup's Job, and copy the objects that it wrote."""
    with tempfile.TemporaryDirectory() as directory:
        s3 = S3Server(Path(directory))
        try:
            s3.start()
            bucket = s3.new_bucket()
            command = [FOREBAY, "backup", "upload", bucket, "--address", server.address, "--keep-last=7"]
            subprocess.run(command, env=os.environ | s3.environment, check=True)
            target.mkdir()
            copy_files(bucket.removeprefix("s3a://"), str(target), source_filesystem=s3.files)
        finally:
            s3.kill()


def fill_and_kill(pods: StorePods, fixture: Path) -> None:
    server = pods.primary
    with ExitStack() as stack:
        channel = stack.enter_context(amqp_channel(server))
        declare(channel)
        fill_table(server, channel, fixture / "table")
        fill_queues(channel)
        fill_sessions(server.mqtt_port)
        stack.enter_context(closing(Paho(server.mqtt_port, "device", will="wills")))
        back_up(server, fixture / "bucket")
        kill_pods(pods)
        with suppress(pika.exceptions.AMQPConnectionError):
            stack.close()


async def record_broker(directory: Path, target: Path) -> None:
    pods = StorePods(directory, mirrors=1, minInSyncReplicas=2)
    broker.configure(pods)
    try:
        await pods.start()
        await pods.wait_in_sync()
        await asyncio.to_thread(fill_and_kill, pods, directory)
    finally:
        await pods.close()
    pack_volumes(target / "broker.tar.xz", pods, directory / "bucket", directory / "table")
