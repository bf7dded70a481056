"""Publishes and consumes numbers with pika or paho-mqtt until standard input closes: `python -c PROGRAM URL`.

It prints `confirmed` when the broker has a number, and `settled` when the consumer has received it.
"""

import os
import select
import sys
import time
from collections import defaultdict
from contextlib import suppress
from functools import partial
from itertools import count
from queue import Empty, SimpleQueue
from threading import Event
from urllib.parse import urlsplit

import pika
from paho.mqtt import client as mqtt
from pika.adapters.utils.connection_workflow import AMQPConnectorException

CONNECTION_ERRORS = (pika.exceptions.AMQPError, AMQPConnectorException, OSError)
PAUSE_SECONDS = 0.2
DRAIN_SECONDS = 50
BACKLOG = 20
"""Number of AMQP messages that wait in the queue, so that a restart always has something to lose."""
DEVICES = 12
"""Enough that the Service sends some of them to a mirror."""
SHARED = "$share/workers/readings"

events = {"confirmed": set(), "settled": set()}


def report(event: str, number: int) -> None:
    os.write(1, f"{event} {number} {time.time()}\n".encode())
    events[event].add(number)


def outstanding() -> int:
    return len(events["confirmed"] - events["settled"])


class AmqpClient:
    """Uses the queue `jobs`. A message whose outcome is unknown is not sent again."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._channel = None

    def publish(self, number: int) -> None:
        with suppress(*CONNECTION_ERRORS):
            self._open().basic_publish("amq.topic", "jobs", b"%d" % number, pika.BasicProperties(delivery_mode=2))
            report("confirmed", number)
            if outstanding() > BACKLOG:
                self.receive()

    def receive(self) -> None:
        method, _, body = self._open().basic_get("jobs")
        if method:
            report("settled", int(body))
            self._channel.basic_ack(method.delivery_tag)

    def close(self) -> None:
        self._open().connection.close()

    def _open(self):
        if self._channel is None or not self._channel.is_open:
            self._channel = pika.BlockingConnection(pika.URLParameters(self._url)).channel()
            self._channel.confirm_delivery()
        return self._channel


class MqttFleet:
    """Devices with wills, which take turns to publish to `readings` with QoS 1, and two subscribers.

    `dashboard` subscribes only once, so its session has to survive. `worker` has a clean session, and is the only
    member of a shared subscription. A number is settled when both have received it.
    Unless the URL names a user, each client logs in with its own name.
    """

    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)
        self._calls = SimpleQueue()
        """Moves the callbacks of paho's threads to the main one."""
        self._numbers = {}
        self._receivers = defaultdict(set)
        self._subscribers = [self._subscribe("dashboard", "readings"), self._subscribe("worker", SHARED, clean=True)]
        self._devices = [self._connect(self._device(f"oven-{number}")) for number in range(DEVICES)]

    def publish(self, number: int) -> None:
        device = self._devices[number % DEVICES]
        self._numbers[device, device.publish("readings", b"%d" % number, qos=1).mid] = number
        self.receive()

    def receive(self) -> None:
        with suppress(Empty):
            while True:
                self._calls.get(timeout=0.01)()

    def close(self) -> None:
        """Disconnect all but `oven-0`, whose will then shows that wills are in effect."""
        for client in (*self._subscribers, *self._devices[1:]):
            client.disconnect()
            client.loop_stop()

    def _client(self, name: str, *, clean: bool = False) -> mqtt.Client:
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, name, clean_session=clean)
        client.username_pw_set(self._url.username or name, self._url.password)
        client.reconnect_delay_set(1, 1)
        return client

    def _connect(self, client: mqtt.Client) -> mqtt.Client:
        client.connect_async(self._url.hostname)
        client.loop_start()
        while not client.is_connected():
            time.sleep(0.01)
        return client

    def _device(self, name: str) -> mqtt.Client:
        client = self._client(name)
        client.will_set("offline", name, qos=1)
        client.on_publish = lambda _client, _data, packet, *_: self._calls.put(partial(self._confirm, client, packet))
        return client

    def _subscribe(self, name: str, topic: str, *, clean: bool = False) -> mqtt.Client:
        client = self._client(name, clean=clean)
        subscribed = Event()
        client.on_connect = lambda *_: (clean or not subscribed.is_set()) and client.subscribe(topic, qos=1)
        client.on_subscribe = lambda *_: subscribed.set()
        client.on_message = lambda _client, _data, message: self._calls.put(partial(self._settle, name, message))
        self._connect(client)
        subscribed.wait()
        return client

    def _confirm(self, device: mqtt.Client, packet: int) -> None:
        report("confirmed", self._numbers[device, packet])

    def _settle(self, subscriber: str, message: mqtt.MQTTMessage) -> None:
        number = int(message.payload)
        self._receivers[number].add(subscriber)
        if len(self._receivers[number]) == len(self._subscribers):
            report("settled", number)


def main(url: str) -> None:
    client = AmqpClient(url) if url.startswith("amqp:") else MqttFleet(url)
    for number in count():
        if select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
            break
        client.publish(number)
    deadline = time.monotonic() + DRAIN_SECONDS
    while outstanding() and time.monotonic() < deadline:
        with suppress(*CONNECTION_ERRORS):
            client.receive()
    client.close()


if __name__ == "__main__":
    main(sys.argv[1])
