"""One virtual host of a real RabbitMQ, and the Store that it moves to."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pika
import yaml
from pika.adapters.blocking_connection import BlockingChannel

from support.common.commands import Result, run_command, start_command
from support.common.processes import Forked
from support.peers.managed_rabbitmq import PASSWORD, USER, ManagedRabbitMq
from support.store.server import StoreServer

ENVIRONMENT = {"PATH": "/usr/bin:/bin", "RABBITMQ_PASSWORD": PASSWORD, "FOREBAY_PASSWORD": PASSWORD}
AT_ACKNOWLEDGEMENT = """
import os, signal
from forebay.migration.rabbitmq.connection import SourceConnection
original, batches = SourceConnection.acknowledge, []
def acknowledge(self, tags):
    batches.append(tags)
    if len(batches) == {number}:
        os.kill(os.getpid(), signal.{signal})
    original(self, tags)
SourceConnection.acknowledge = acknowledge
"""
SHORT_LAG = """
from forebay.migration.rabbitmq import migration
migration.LAG_SECONDS = 2.0
"""
"""For a RabbitMQ that reports its statistics twice a second."""
KILL_BEFORE_SENDING = """
import os, signal
from forebay.migration.destination import QueueWriter
QueueWriter.send = lambda *_: os.kill(os.getpid(), signal.SIGKILL)
"""
KILL_BEFORE_BINDING = """
import os, signal
import amqp
from forebay.client.store.client import Store
Store.bind = amqp.Channel.queue_bind = lambda *_, **__: os.kill(os.getpid(), signal.SIGKILL)
"""
LOSE_CONFIRMS = """
from forebay.migration.rabbitmq.publishing import TargetConnection
from forebay.common.command_errors import UnreachableError
original, calls = TargetConnection.publish, []
def publish(self, messages):
    calls.append(original(self, messages))
    if len(calls) == 2:
        self.close()
        raise UnreachableError("the connection was closed")
    return calls[-1]
TargetConnection.publish = publish
"""


def signal_before_acknowledgement(number: int, signal: str) -> str:
    """Return a patch that interrupts the command at the worst time: when both brokers have one of its batches."""
    return AT_ACKNOWLEDGEMENT.format(number=number, signal=signal)


class Installation:
    def __init__(self, rabbit: ManagedRabbitMq, host: str, directory: Path, patch: str = SHORT_LAG) -> None:
        self._patch = patch
        self.rabbit = rabbit
        self.host = host
        self.directory = directory
        self.manifests = directory / "broker"
        self.duplicates = directory / "duplicates.jsonl"
        self.store = StoreServer(directory)
        self.store.listen("amqp")
        self.store_url = f"http://{USER}@127.0.0.1:{self.store.listen('management')}"

    @contextmanager
    def source(self, user: str = USER, host: str = "") -> Iterator[BlockingChannel]:
        with pika.BlockingConnection(pika.URLParameters(self.rabbit.amqp_url(host or self.host, user))) as connection:
            yield connection.channel()

    @contextmanager
    def target(self, host: str = "") -> Iterator[BlockingChannel]:
        url = self.rabbit.amqp_url(host or self.host, port=self.store.amqp_port)
        with pika.BlockingConnection(pika.URLParameters(url)) as connection:
            yield connection.channel()

    def fill(self, queue: str, bodies, arguments: dict | None = None, **options) -> None:
        """Declare a queue of RabbitMQ, and publish persistent messages to it."""
        with self.source() as channel:
            channel.queue_declare(queue, **{"durable": True, "arguments": arguments, **options})
            channel.tx_select()
            for body in bodies:
                properties = pika.BasicProperties(delivery_mode=2, message_id=body[:8].decode())
                channel.basic_publish("", queue, body, properties)
            channel.tx_commit()

    def words(self, *options: object) -> list[object]:
        own = ["--address", self.store.address, "--duplicates", self.duplicates]
        return ["forebay", "migrate", "rabbitmq", self.rabbit.url, *own, *options]

    async def migrate(self, *options: object, patch: str = "", **environment: str) -> Result:
        result = await run_command(
            self.words(*options), ENVIRONMENT | environment, within=240, patch=self._patch + patch
        )
        assert PASSWORD not in result.out + result.err
        return result

    async def move(self, *options: object, status: int = 0) -> dict[str, dict]:
        """Move the messages, and return the counts."""
        result = await self.migrate("--move", "--output", "json", *options)
        assert result.status == status, result
        return self.counts(result.out)

    async def move_back(self, *options: object, status: int = 0, patch: str = "") -> dict[str, dict]:
        """Return the messages to RabbitMQ, and return the counts."""
        words = ["forebay", "migrate", "to-rabbitmq", self.store_url, self.rabbit.url, "--duplicates", self.duplicates]
        result = await run_command([*words, "--output", "json", *options], ENVIRONMENT, within=240, patch=patch)
        assert PASSWORD not in result.out + result.err
        assert result.status == status, result
        return self.counts(result.out) if result.out else {}

    def counts(self, report: str) -> dict[str, dict]:
        return {each["queue"].removeprefix(f"{self.host}::"): each for each in json.loads(report)["queues"]}

    async def start(self, *options: object, patch: str = "") -> Forked:
        """Run the command in the background. `report` has its output."""
        words = self.words("--output", "json", *options)
        return await start_command(
            words, ENVIRONMENT, self.directory / "migrate.log", self._patch + patch, self.directory / "out"
        )

    def report(self) -> dict[str, dict]:
        return self.counts((self.directory / "out").read_text())

    def named_duplicates(self) -> list[dict]:
        return list(map(json.loads, self.duplicates.read_text().splitlines())) if self.duplicates.exists() else []

    async def import_definitions(self) -> None:
        """Write the manifests, and start the Store with them or apply them."""
        result = await self.migrate("--to", self.manifests)
        assert result.status == 0, result
        store = self.store
        children = {"StoreUser": store.users, "StorePolicy": store.policies, "StoreImport": store.imports}
        for file in self.manifests.glob("*.yaml"):
            for each in yaml.safe_load_all(file.read_text()):
                if each["kind"] == "Store":
                    store.spec |= {field: value for field, value in each["spec"].items() if field != "listeners"}
                elif each["kind"] == "Secret":
                    store.secrets[each["metadata"]["name"]] = each["stringData"]
                else:
                    children[each["kind"]][each["metadata"]["name"]] = each["spec"]
        if not store.is_running:
            await store.start()
        await store.applied()

    async def stored(self, queue: str) -> int:
        async with self.store.client() as client:
            return (await client.queue(f"{self.host}::{queue}")).status.ready


def ready(channel: BlockingChannel, queue: str) -> int:
    return channel.queue_declare(queue, passive=True).method.message_count


def drain(channel: BlockingChannel, queue: str) -> list[tuple[str, str, dict, bytes]]:
    """Consume the ready messages, and return the exchange, key, properties and body of each."""
    count = ready(channel, queue)
    messages = []
    for method, properties, body in channel.consume(queue, auto_ack=True) if count else ():
        messages.append((method.exchange, method.routing_key, vars(properties), body))
        if len(messages) == count:
            break
    channel.cancel()
    return messages


def bodies(channel: BlockingChannel, queue: str) -> list[bytes]:
    return [body for *_, body in drain(channel, queue)]


def numbered(count: int, first: int = 0) -> list[bytes]:
    return [b"%d" % number for number in range(first, first + count)]
