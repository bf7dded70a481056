"""Publishes and consumes numbers with pika or paho-mqtt until standard input closes: `python -c PROGRAM URL`.

It prints `confirmed` when the broker has a number, and `settled` when the consumer has received it.
"""

import os
import select
import sys
import time
from contextlib import suppress
from itertools import count
from urllib.parse import urlsplit

import pika
from paho.mqtt import client as mqtt
from pika.adapters.utils.connection_workflow import AMQPConnectorException

CONNECTION_ERRORS = (pika.exceptions.AMQPError, AMQPConnectorException, OSError)
PAUSE_SECONDS = 0.2
DRAIN_SECONDS = 50
BACKLOG = 20
"""Number of AMQP messages that wait in the queue, so that a restart always has something to lose."""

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

    def _open(self):
        if self._channel is None or not self._channel.is_open:
            self._channel = pika.BlockingConnection(pika.URLParameters(self._url)).channel()
            self._channel.confirm_delivery()
        return self._channel


class MqttClient:
    """Uses the topic `readings` with QoS 1. It subscribes only once, so its session has to survive."""

    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        self._numbers = {}
        self._client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, "load", clean_session=False)
        self._client.username_pw_set(parts.username, parts.password)
        self._client.on_publish = lambda _client, _data, packet, *_: report("confirmed", self._numbers[packet])
        self._client.on_message = lambda _client, _data, message: report("settled", int(message.payload))
        self._client.connect(parts.hostname)
        self._client.subscribe("readings", qos=1)

    def publish(self, number: int) -> None:
        self._numbers[self._client.publish("readings", b"%d" % number, qos=1).mid] = number
        for _ in range(5):
            self.receive()

    def receive(self) -> None:
        if self._client.loop(timeout=0.01) != mqtt.MQTT_ERR_SUCCESS:
            time.sleep(PAUSE_SECONDS)
            with suppress(OSError):
                self._client.reconnect()


def main(url: str) -> None:
    client = AmqpClient(url) if url.startswith("amqp:") else MqttClient(url)
    for number in count():
        if select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
            break
        client.publish(number)
    deadline = time.monotonic() + DRAIN_SECONDS
    while outstanding() and time.monotonic() < deadline:
        with suppress(*CONNECTION_ERRORS):
            client.receive()


if __name__ == "__main__":
    main(sys.argv[1])
