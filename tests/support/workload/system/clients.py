"""pika, paho-mqtt and Forebay's client behind one interface. They keep their defaults, but ask for confirms."""

import asyncio
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, ClassVar, Self

import paho.mqtt.client as paho
import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError, NackError

from forebay.client import Delivery, NotStoredError, ServiceError, Store
from support.workload.system.installation import PATIENCE, USERS, Installation, until
from support.workload.system.ledger import PROPERTIES, Arrival

POLL_SECONDS = 0.2


class DisconnectedError(Exception):
    """The connection has ended, so the outcome of a call is unknown."""


class Client:
    """One connection to a virtual host. It is not used again after a `DisconnectedError`."""

    has_properties: ClassVar[bool] = True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        raise NotImplementedError

    async def publish(self, address: str, body: bytes, **properties: Any) -> bool:
        """Return whether the message was confirmed or refused."""
        raise NotImplementedError

    async def consume(self, source: str, handle: Callable[[Arrival], None]) -> None:
        """Handle and acknowledge messages until cancelled."""
        raise NotImplementedError


class GrpcClient(Client):
    """Reconnects by itself. It logs in to `main`, which is the only Store with users."""

    def __init__(self, site: Installation, host: str = "/", store: str = "main") -> None:
        self._store = log_in(site, host) if store == "main" else Store.connect(site.address(store))

    async def __aexit__(self, *_: object) -> None:
        await self._store.close()

    async def publish(self, address: str, body: bytes, **properties: Any) -> bool:
        try:
            await self._store.publish(address, body, **properties)
        except NotStoredError:
            return False
        except ServiceError as error:
            raise DisconnectedError(str(error)) from error
        return True

    async def consume(self, source: str, handle: Callable[[Arrival], None]) -> None:
        try:
            async with self._store.consume(source) as consumer:
                while True:
                    for delivery in await consumer.read():
                        handle(grpc_arrival(delivery))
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
        self._delivery_mode = 2 if persistent else None

    async def publish(self, address: str, body: bytes, **properties: Any) -> bool:
        basic = pika.BasicProperties(delivery_mode=self._delivery_mode, **properties)
        return await self.call(self._publish, address, body, basic)

    async def consume(self, source: str, handle: Callable[[Arrival], None]) -> None:
        deliveries = self._channel.consume(source, inactivity_timeout=POLL_SECONDS)
        while True:
            method, properties, body = await self.call(next, deliveries, (None, None, None))
            if method:
                handle(Arrival(body, _read_properties(properties), method.redelivered))
                await self.call(self._channel.basic_ack, method.delivery_tag)

    async def invoke(self, method: str, *arguments: object, **options: object) -> None:
        """Call a method of the channel."""
        await self.call(partial(getattr(self._channel, method), *arguments, **options))

    async def is_allowed(self, method: str, queue: str) -> bool:
        """Return whether the user may call a method of the channel on a queue."""
        try:
            await self.invoke(method, queue)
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

    def _publish(self, address: str, body: bytes, properties: pika.BasicProperties) -> bool:
        try:
            self._channel.basic_publish("amq.topic", address, body, properties)
        except NackError:
            return False
        return True

    def _close(self) -> None:
        self._connection.close()


class MqttClient(BlockingClient):
    """Uses version 3.1.1 and QoS 1. A named `session` is persistent unless it is `clean`. A `will` goes to `wills`."""

    has_properties = False

    def __init__(
        self,
        site: Installation,
        host: str = "/",
        *,
        session: str = "",
        clean: bool = False,
        manual_ack: bool = False,
        will: bytes = b"",
    ) -> None:
        super().__init__(site)
        self._user = USERS[host]
        self._options = {"client_id": session, "clean_session": clean or not session, "manual_ack": manual_ack}
        self._will = will
        self._unsubscribed: set[int] = set()
        self._messages: list[paho.MQTTMessage] = []
        self._subscribed: list[paho.ReasonCode] = []

    async def publish(self, address: str, body: bytes, *, retain: bool = False) -> bool:
        sent = await self.call(self._paho.publish, address.replace(".", "/"), body, 1, retain)
        await self.call(self._run_until, lambda: sent.rc == paho.MQTT_ERR_SUCCESS and sent.is_published())
        return True

    async def subscribe(self, source: str) -> None:
        await self.call(self._paho.subscribe, source.replace(".", "/"), 1)
        await self.call(self._run_until, lambda: self._subscribed)
        assert not self._subscribed.pop().is_failure, f"the subscription to {source} was refused"

    async def unsubscribe(self, source: str) -> None:
        _, id = await self.call(self._paho.unsubscribe, source.replace(".", "/"))
        await self.call(self._run_until, lambda: id in self._unsubscribed)

    def vanish(self) -> None:
        """End the connection without a DISCONNECT."""
        with suppress(OSError):  # The action may have ended it.
            self._paho.socket().shutdown(socket.SHUT_RDWR)

    async def consume(self, source: str, handle: Callable[[Arrival], None]) -> None:
        """The session must have subscribed."""
        while True:
            for message in await self.poll():
                handle(Arrival(message.payload, redelivered=message.dup))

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
        self._paho.on_unsubscribe = lambda _client, _data, id, _codes, _properties: self._unsubscribed.add(id)
        if self._will:
            self._paho.will_set("wills", self._will, 1)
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


def log_in(site: Installation, host: str = "/", *, user: str = "", password: str = "", **options: Any) -> Store:
    """Return a gRPC client of `main`, by default for the virtual host's own user."""
    user = user or USERS[host]
    password = password or site.passwords[user]
    return Store.connect(site.address(), username=user, password=password, virtual_host=host, **options)


def grpc_arrival(delivery: Delivery) -> Arrival:
    properties = _read_properties(delivery) | {"correlation_id": delivery.correlation_id.decode()}
    return Arrival(delivery.body, properties, delivery.deliveries > 0)


def _read_properties(source: Delivery | pika.BasicProperties) -> dict[str, Any]:
    """Return the properties without the headers that services add."""
    headers = {name: value for name, value in (source.headers or {}).items() if not name.startswith("x-")}
    return {name: getattr(source, name) for name in PROPERTIES} | {"headers": headers}


def qualified(host: str, name: str) -> str:
    return name if host == "/" else f"{host}::{name}"
