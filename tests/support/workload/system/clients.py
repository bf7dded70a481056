"""pika, paho-mqtt and Forebay's client behind one interface. They keep their defaults, but ask for confirms."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, Self

import paho.mqtt.client as paho
import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError, NackError

from forebay.client import NotStoredError, ServiceError, Store
from support.workload.system.installation import PATIENCE, USERS, Installation, until

POLL_SECONDS = 0.2


class DisconnectedError(Exception):
    """The connection has ended, so the outcome of a call is unknown."""


class Client:
    """One connection to a virtual host. It is not used again after a `DisconnectedError`."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        raise NotImplementedError

    async def publish(self, address: str, body: bytes) -> bool:
        """Return whether the message was confirmed or refused."""
        raise NotImplementedError

    async def consume(self, source: str, handle: Callable[[bytes], None]) -> None:
        """Handle and acknowledge messages until cancelled."""
        raise NotImplementedError


class GrpcClient(Client):
    """Reconnects by itself."""

    def __init__(self, site: Installation, host: str = "/", store: str = "main") -> None:
        self._store = Store.connect(site.address(store))
        self._host = host

    async def __aexit__(self, *_: object) -> None:
        await self._store.close()

    async def publish(self, address: str, body: bytes) -> bool:
        try:
            await self._store.publish(address, body, exchange=qualified(self._host, "amq.topic"))
        except NotStoredError:
            return False
        except ServiceError as error:
            raise DisconnectedError(str(error)) from error
        return True

    async def consume(self, source: str, handle: Callable[[bytes], None]) -> None:
        try:
            async with self._store.consume(qualified(self._host, source)) as consumer:
                while True:
                    for delivery in await consumer.read():
                        handle(delivery.body)
                        delivery.ack()
        except ServiceError as error:
            raise DisconnectedError(str(error)) from error


class BlockingClient(Client):
    """Makes the calls of a blocking library in a thread of its own."""

    def __init__(self, site: Installation) -> None:
        self._site = site
        self._thread = ThreadPoolExecutor(1)

    async def __aenter__(self) -> Self:
        await until(self._try_to_connect)
        return self

    async def __aexit__(self, *_: object) -> None:
        # A call that hangs ends only when the Store does.
        with suppress(DisconnectedError, TimeoutError):
            await asyncio.wait_for(self.call(self._close), PATIENCE)
        self._thread.shutdown(wait=False)

    async def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, function, *arguments)
        except (AMQPError, AMQPConnectorException, OSError) as error:
            raise DisconnectedError(repr(error)) from error

    async def _try_to_connect(self) -> None:
        try:
            await self.call(self._connect)
        except DisconnectedError as error:
            raise AssertionError(f"{type(self).__name__} cannot connect: {error}") from None

    def _connect(self) -> None:
        raise NotImplementedError

    def _close(self) -> None:
        raise NotImplementedError


class AmqpClient(BlockingClient):
    """Its messages are transient, unless it is `persistent`."""

    def __init__(self, site: Installation, host: str = "/", *, user: str = "", persistent: bool = False) -> None:
        super().__init__(site)
        self._host = host
        self._user = user or USERS[host]
        self._properties = pika.BasicProperties(delivery_mode=2) if persistent else None

    async def publish(self, address: str, body: bytes) -> bool:
        return await self.call(self._publish, address, body)

    async def consume(self, source: str, handle: Callable[[bytes], None]) -> None:
        deliveries = self._channel.consume(source, inactivity_timeout=POLL_SECONDS)
        while True:
            method, _, body = await self.call(next, deliveries, (None, None, None))
            if method:
                handle(body)
                await self.call(self._channel.basic_ack, method.delivery_tag)

    async def is_allowed(self, method: str, queue: str) -> bool:
        """Return whether the user may call a method of the channel on a queue."""
        try:
            await self.call(getattr(self._channel, method), queue)
        except DisconnectedError as error:
            assert "ACCESS_REFUSED" in str(error), error  # noqa: PT017 - not a test
            return False
        return True

    async def accepts(self, password: str) -> bool:
        """Return whether a password works."""
        try:
            await self.call(lambda: self._open(password).close())
        except DisconnectedError as error:
            assert "ACCESS_REFUSED" in str(error), error  # noqa: PT017 - not a test
            return False
        return True

    def _open(self, password: str) -> pika.BlockingConnection:
        login = pika.PlainCredentials(self._user, password)
        return pika.BlockingConnection(
            pika.ConnectionParameters("127.0.0.1", self._site.port("amqp"), self._host, login)
        )

    def _connect(self) -> None:
        self._connection = self._open(self._site.passwords[self._user])
        self._channel = self._connection.channel()
        self._channel.confirm_delivery()

    def _publish(self, address: str, body: bytes) -> bool:
        try:
            self._channel.basic_publish("amq.topic", address, body, self._properties)
        except NackError:
            return False
        return True

    def _close(self) -> None:
        self._connection.close()


class MqttClient(BlockingClient):
    """Uses version 3.1.1 and QoS 1. Its session is clean, unless it has the name of a `session`."""

    def __init__(self, site: Installation, host: str = "/", *, session: str = "", manual_ack: bool = False) -> None:
        super().__init__(site)
        self._user = USERS[host]
        self._options = {"client_id": session, "clean_session": not session, "manual_ack": manual_ack}
        self._messages: list[paho.MQTTMessage] = []
        self._subscribed: list[paho.ReasonCode] = []

    async def publish(self, address: str, body: bytes) -> bool:
        sent = await self.call(self._paho.publish, address.replace(".", "/"), body, 1)
        await self.call(self._run_until, lambda: sent.rc == paho.MQTT_ERR_SUCCESS and sent.is_published())
        return True

    async def subscribe(self, source: str) -> None:
        await self.call(self._paho.subscribe, source.replace(".", "/"), 1)
        await self.call(self._run_until, lambda: self._subscribed)
        assert not self._subscribed.pop().is_failure, f"the subscription to {source} was refused"

    async def consume(self, source: str, handle: Callable[[bytes], None]) -> None:
        """The session must have subscribed."""
        while True:
            for message in await self.poll():
                handle(message.payload)

    async def poll(self) -> list[paho.MQTTMessage]:
        try:
            await self.call(self._run_once)
        except DisconnectedError:
            # paho may have acknowledged these messages, so the failure waits for the next call.
            if not self._messages:
                raise
        messages, self._messages = self._messages, []
        return messages

    async def acknowledge(self, message: paho.MQTTMessage) -> None:
        await self.call(self._paho.ack, message.mid, message.qos)

    def _connect(self) -> None:
        self._paho = paho.Client(paho.CallbackAPIVersion.VERSION2, **self._options)
        self._paho.username_pw_set(self._user, self._site.passwords[self._user])
        self._paho.on_message = lambda _client, _data, message: self._messages.append(message)
        self._paho.on_subscribe = lambda _client, _data, _id, codes, _properties: self._subscribed.extend(codes)
        self._paho.connect("127.0.0.1", self._site.port("mqtt"))
        self._run_until(self._paho.is_connected)

    def _run_until(self, condition: Callable[[], object]) -> None:
        while not condition():
            self._run_once()

    def _run_once(self) -> None:
        result = self._paho.loop(POLL_SECONDS) if self._paho.socket() else paho.MQTT_ERR_NO_CONN
        if result != paho.MQTT_ERR_SUCCESS:
            raise ConnectionError(paho.error_string(result))

    def _close(self) -> None:
        self._paho.disconnect()


PROTOCOLS = {"grpc": GrpcClient, "amqp": AmqpClient, "mqtt": MqttClient}


def qualified(host: str, name: str) -> str:
    return name if host == "/" else f"{host}::{name}"
