"""The rate at which a Store, Mosquitto and RabbitMQ acknowledge QoS 1 messages from many MQTT 3.1.1 publishers.

Without a subscriber, the Store and RabbitMQ sync each message to one durable queue, and Mosquitto discards it. With
one, they sync it for its persistent session, Mosquitto keeps it in memory, and only delivered messages count.
"""

import asyncio
import os
import select
import socket
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pika

from bench.common import cost, in_turns, ratio_line
from bench.mqtt_fleet import run_mqtt_store
from bench.store_brokers import RABBITMQ_3, RABBITMQ_4, STORE
from support.common.eventually import eventually
from support.common.ports import free_port
from support.peers.mosquitto import run_mosquitto
from support.peers.mqtt_client import CONNECT, PUBLISH, SUBSCRIBE, encode, string
from support.peers.rabbitmq import CONDA_FORGE, DEBIAN, Installation, run_rabbitmq

MOSQUITTO = "Mosquitto (stores nothing)"
PAYLOAD = bytes(100)
ACCEPTED, PUBACK_BYTES = b"\x20\x02\0\0", 4
WARM_UP = 2.0
SUBSCRIBER_WINDOW = 1000
"""The Store's number of unacknowledged deliveries, which the rivals get too."""
MAX_LAG = 5000
"""Publishers wait while the subscriber is this many messages behind."""


def log_in(port: int, name: str, *, clean: bool = True) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.sendall(encode(CONNECT, string("MQTT") + bytes([4, 2 * clean, 0, 0]) + string(name)))
    reply = connection.recv(len(ACCEPTED), socket.MSG_WAITALL)
    assert reply == ACCEPTED, f"{name} was refused: {reply}"
    return connection


class Subscriber:
    """A persistent session that acknowledges the messages of all publishers."""

    def __init__(self, port: int) -> None:
        log_in(port, "backend").close()  # This ends the session of the previous round.
        self.socket = log_in(port, "backend", clean=False)
        self.socket.sendall(encode(SUBSCRIBE, b"\0\1" + string("plant/#") + b"\1"))
        assert self.socket.recv(5, socket.MSG_WAITALL)[-1] == 1
        self.socket.settimeout(60)
        self.received = 0
        self._rest = b""

    def receive(self) -> None:
        new = self.socket.recv(1 << 18)
        assert new, "the broker closed the subscriber's connection"
        data = self._rest + new
        replies = []
        at = 0
        # A remaining length from 128 to 255 is that number, followed by a 1.
        while at + 1 < len(data) and (end := at + 2 + data[at + 1] + (data[at + 1] >> 7)) <= len(data):
            replies.append(b"\x40\2" + data[end - len(PAYLOAD) - 2 : end - len(PAYLOAD)])
            at = end
        self._rest = data[at:]
        self.received += len(replies)
        self.socket.sendall(b"".join(replies))

    def close(self) -> None:
        self.socket.close()


class Publisher:
    """Answers each PUBACK with a prepared PUBLISH, so that it costs little more than its system calls."""

    def __init__(self, port: int, name: str, window: int) -> None:
        self.socket = log_in(port, name)
        # Refilling half a window at a time saves most system calls, also if the broker acknowledges one by one.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, PUBACK_BYTES * max(1, window // 2))
        topic = string(f"plant/{name}/temperature")
        packets = [encode(PUBLISH | 2, topic + (1 + each).to_bytes(2) + PAYLOAD) for each in range(2 * window)]
        self._ring, self._size, self._ids = b"".join(packets * 2), len(packets[0]), len(packets)
        self._next = self._partial = 0

    def send(self, count: int) -> None:
        self.socket.sendall(self._ring[self._next * self._size : (self._next + count) * self._size])
        self._next = (self._next + count) % self._ids

    def receive(self) -> int:
        """Return the number of new acknowledgements."""
        data = self.socket.recv(256)
        assert data, "the broker closed a connection"
        count, self._partial = divmod(self._partial + len(data), PUBACK_BYTES)
        return count

    def close(self) -> None:
        self.socket.close()


class MqttLoad(NamedTuple):
    """Publishers that each keep up to `window` messages unacknowledged."""

    publishers: int
    window: int
    seconds: float
    subscriber: bool = False

    def run(self, port: int, pid: int = 0) -> tuple[float, int]:
        """Return the rate after the warm-up, and the number of all acknowledged messages."""

        def publish_for(seconds: float, earlier: int = 0) -> int:
            total = 0
            now = time.perf_counter()
            end = now + seconds
            while now < end:
                for descriptor, _ in poller.poll(0.01):
                    if publisher := publishers.get(descriptor):
                        publisher.send(count := publisher.receive())
                        total += count
                    else:
                        subscriber.receive()
                lag = MAX_LAG if (now := time.perf_counter()) < end else 0
                while subscriber and subscriber.received < earlier + total - lag:
                    subscriber.receive()
            return total

        os.sync()
        with ExitStack() as stack:
            poller, publishers = stack.enter_context(select.epoll()), {}
            subscriber = stack.enter_context(closing(Subscriber(port))) if self.subscriber else None
            if subscriber:
                poller.register(subscriber.socket, select.EPOLLIN)
            for number in range(self.publishers):
                publisher = stack.enter_context(closing(Publisher(port, f"oven-{number}", self.window)))
                publishers[publisher.socket.fileno()] = publisher
                poller.register(publisher.socket, select.EPOLLIN)
            for publisher in publishers.values():
                publisher.send(self.window)
            early = publish_for(WARM_UP)
            before = cost(pid).cpu if pid else 0
            began, cpu = time.perf_counter(), time.thread_time()
            count = publish_for(self.seconds, early)
            seconds, cpu = time.perf_counter() - began, time.thread_time() - cpu
            if pid:
                print(f"  the broker used {(cost(pid).cpu - before) / count * 1e6:.1f} microseconds of CPU per message")
        print(f"  the clients used {cpu / seconds:.2f} cores for {count / seconds:,.0f} messages/s", flush=True)
        return count / seconds, early + count


async def _store_rate(directory: Path, load: MqttLoad) -> float:
    async with run_mqtt_store(directory, with_queue=not load.subscriber) as server, server.client() as store:
        rate, count = await asyncio.to_thread(load.run, server.mqtt_port, server.pid)
        assert load.subscriber or (await store.queue("readings")).status.ready >= count
    return rate


async def _mosquitto_rate(load: MqttLoad) -> float:
    settings = f"allow_anonymous true\nmax_queued_messages 0\nmax_inflight_messages {SUBSCRIBER_WINDOW}"
    async with run_mosquitto(settings) as mosquitto:
        return (await asyncio.to_thread(load.run, mosquitto.port, mosquitto.pid))[0]


def _start_rabbitmq(
    stack: ExitStack, installation: Installation, queue_type: str, directory: Path, load: MqttLoad
) -> Callable[[], Awaitable[float]]:
    async def measure() -> float:
        if load.subscriber:
            return (await asyncio.to_thread(load.run, port))[0]
        with pika.BlockingConnection(pika.URLParameters(f"{broker.uri}?heartbeat=0")) as connection:
            channel = connection.channel()
            declare = partial(channel.queue_declare, "readings", durable=True, arguments={"x-queue-type": queue_type})
            declare()
            channel.queue_bind("readings", "amq.topic", "plant.#")
            rate, count = await asyncio.to_thread(load.run, port)
            await eventually(lambda: declare().method.message_count >= count)
            channel.queue_delete("readings")
        return rate

    port = free_port()
    settings = [f"mqtt.listeners.tcp.1 = 127.0.0.1:{port}", f"mqtt.prefetch = {SUBSCRIBER_WINDOW}"]
    if queue_type == "quorum":
        settings.append("mqtt.durable_queue_type = quorum")
    broker = stack.enter_context(run_rabbitmq(installation, directory, settings=settings, plugins=["rabbitmq_mqtt"]))
    return measure


async def compare(name: str, directory: Path, load: MqttLoad, rounds: int) -> None:
    """Measure all brokers in turns, and print a result for each rival."""
    print(f"{name}: {load}, load average {os.getloadavg()[0]:.1f}", flush=True)
    with ExitStack() as stack:
        contenders = {
            STORE: partial(_store_rate, directory, load),
            MOSQUITTO: partial(_mosquitto_rate, load),
            RABBITMQ_3: _start_rabbitmq(stack, DEBIAN, "classic", directory, load),
            RABBITMQ_4: _start_rabbitmq(stack, CONDA_FORGE, "quorum", directory, load),
        }
        medians = await in_turns(contenders, rounds)
    for suffix, rival in {"mosquitto": MOSQUITTO, "rabbitmq": RABBITMQ_3, "rabbitmq4": RABBITMQ_4}.items():
        print(ratio_line(f"{name}-{suffix}", medians[STORE], medians[rival]), flush=True)
