"""The blocking client for the store service."""

import asyncio
import math
import sys
import threading
import time
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Self

from forebay.client.errors import ClientError
from forebay.client.secret import choose_host, read_secret
from forebay.client.settings import ConsumeSettings, PublishSettings
from forebay.client.store.client import BROWSE_PAGE_SIZE, DEFAULT_PREFETCH, Store, make_message
from forebay.client.store.consumer import Consumer
from forebay.client.store.delivery import Delivery, ThreadSafeDelivery
from forebay.client.store.messages import serialized_chunks
from forebay.client.store.publisher import Publisher
from forebay.client.store.search import SearchResult
from forebay.client.store.selector import Selector
from forebay.client.store.target import PublishTarget
from forebay.client.store.topology import Arguments
from forebay.client.store.worker import Handler, is_async
from forebay.client.sync.background import DEFAULT_TIMEOUT, LOOP, SyncClient
from forebay.client.sync.blocking_publish import BlockingPublish
from forebay.client.sync.worker import SyncWorker
from forebay.client.urls import is_tls_url, parse_destination, without_login
from forebay.common.arguments import Body, Directory, Seconds, as_seconds
from forebay.common.errors import DeadlineExceededError, ForebayError
from forebay.common.grpc.login_metadata import login_metadata
from forebay.pb.store.v1 import store_pb2 as pb

_OPEN_CONSUMERS: set[SyncConsumer] = set()


class SyncDelivery(ThreadSafeDelivery):
    """A `Delivery` whose `ack`, `requeue` and `reject` methods can be called from any thread."""

    __slots__ = ()

    def __init__(self, delivery: Delivery) -> None:
        super().__init__(delivery, LOOP.inbox())


class SyncConsumer:
    """A blocking version of `Consumer`. Create it with `SyncStore.consume`, and use it in a `with` block.

    Several threads can share it, and each receives different messages. `stop` ends the iteration in all of them. They
    can then still ack, requeue or reject the messages that they have already received.
    """

    def __init__(self, consumer: Consumer, timeout: float | None) -> None:
        """Wrap an already started asyncio `Consumer` for use from blocking code. The method `close` closes it."""
        self._consumer = consumer
        consumer._handlers_share_loop = False
        self._timeout = timeout
        self._receiving = asyncio.Lock()
        self._failed_flushes = 0
        self._thread = threading.local()
        _OPEN_CONSUMERS.add(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[SyncDelivery]:
        return iter(self.receive, None)

    def receive(self, timeout: Seconds | None = None) -> SyncDelivery | None:
        """Wait for the next delivery.

        Args:
            timeout: Seconds to wait. None means no limit.

        Returns:
            The delivery, or None after the timeout or once the consumer is stopped or closed.

        Raises:
            ServiceError: The queue does not exist, exclusive access conflicts, or the store stayed unavailable.
        """
        deadline = math.inf if timeout is None else time.monotonic() + as_seconds("timeout", timeout, -math.inf)
        LOOP.get()  # A forked process must not take its parent's deliveries.
        # The loop is needed only while the buffer is empty.
        while (delivery := self._consumer._take()) is None:
            if not LOOP.run(partial(self._wait, deadline - time.monotonic()), None):
                return None
        return SyncDelivery(delivery)

    async def _wait(self, seconds: float) -> bool:
        """Return True once a delivery has arrived, or False after the timeout or once the consumer has ended."""
        try:
            async with asyncio.timeout(None if seconds == math.inf else seconds), self._receiving:
                return await self._consumer._wait_for_deliveries()
        except TimeoutError:
            return False

    def stop(self) -> None:
        """End the iteration over deliveries. Any thread or signal handler may call this.

        Messages that the application already has can still be acked, requeued or rejected until `close`.
        """
        self._consumer.stop()

    def flush(self) -> bool:
        """Wait until the Store has made all acks, requeues and rejections so far durable.

        Returns:
            False if a message may be redelivered although it was acked, requeued or rejected since the calling thread's
            last flush. Otherwise True.
        """
        failures = LOOP.run(self._flush, self._timeout)
        known, self._thread.failures = getattr(self._thread, "failures", 0), failures
        return bool(failures == known)

    async def _flush(self) -> int:
        # The consumer reports a loss to one caller only, but it concerns every thread.
        durable = await self._consumer.flush()
        self._failed_flushes += not durable
        return self._failed_flushes

    def close(self) -> None:
        """Close the consumer, after sending its pending acks, requeues and rejections.

        Its other unacknowledged messages are requeued. Acking, requeuing or rejecting them afterwards has no effect.
        """
        _OPEN_CONSUMERS.discard(self)
        LOOP.run(self._consumer.close, None)


@LOOP.at_exit
def _close_consumers() -> None:
    """At program exit, close the consumers that are still open, so that their last acknowledgements are sent."""
    with suppress(ClientError):  # A forked process cannot close them, and they belong to its parent.
        for consumer in list(_OPEN_CONSUMERS):
            consumer.close()


class SyncStore(SyncClient[Store]):
    """A blocking `Store` client that any number of threads can share. Every call can raise `ServiceError`.

    Example:
        with SyncStore("127.0.0.1:7672") as store:
            store.publish("orders.eu.new", b"one boat hook")
            with store.consume("orders") as orders:
                for order in orders:
                    ...
                    order.ack()
    """

    def __init__(
        self,
        address: str,
        tls: Directory | None = None,
        *,
        username: str | None = None,
        password: str | None = None,
        virtual_host: str | None = None,
        timeout: Seconds | None = DEFAULT_TIMEOUT,
        retry_timeout: Seconds | None = None,
        publish_settings: PublishSettings | None = None,
        consume_settings: ConsumeSettings | None = None,
    ) -> None:
        """Create a client. It starts no thread or connection until its first call, so it may be created before a fork.

        Args:
            address: `host:port`, `unix:/path`, or a URL such as `grpc://user:password@host:port/vhost`.
            tls: Directory with tls.crt, tls.key and ca.crt. If None, only `grpcs://` is encrypted, and trusts
                the machine's CAs.
            username: Login name of a StoreUser. With it, `tls` needs only ca.crt.
            password: That user's password.
            virtual_host: The virtual host of all names that do not have the form `HOST::NAME`.
            timeout: Seconds after which a call raises `DeadlineExceededError`. None disables this limit.
            retry_timeout: Seconds that publishing and consuming wait for an unavailable store. See `Store.connect`.
            publish_settings: Settings of `publish`, and the default of `publish_many`.
            consume_settings: The default settings of `consume`.

        Raises:
            AddressError: The address is malformed.
        """
        to = parse_destination(address, username=username, password=password, virtual_host=virtual_host)
        super().__init__(without_login(address) if is_tls_url(address) else to.address, tls, timeout=timeout)
        login_metadata(to.username, to.password, to.virtual_host)  # It reports invalid values now.
        self._username = to.username
        self._password = to.password
        self._virtual_host = to.virtual_host
        self._retry_timeout = None if retry_timeout is None else as_seconds("retry_timeout", retry_timeout)
        self._publish_settings = publish_settings
        self._consume_settings = consume_settings

    @classmethod
    def from_secret(cls, directory: Directory | None = None, **options: Any) -> Self:
        """Create a client from a Secret that the operator wrote. It connects on first use.

        Args:
            directory: Where the Secret is mounted. If None, read the environment.
            **options: The keyword arguments of the constructor. The default `virtual_host` is that of the Secret.

        Returns:
            The client.

        Raises:
            AddressError: The Secret has no valid address.
            CertificateError: The Secret has no valid certificate.
        """
        endpoint = read_secret(directory)
        options["virtual_host"] = choose_host(endpoint, options.get("username"), options.get("virtual_host"))
        return cls(*endpoint, **options)

    def _connect(self) -> Store:
        return Store.connect(
            self._address,
            self._tls,
            username=self._username,
            password=self._password,
            virtual_host=self._virtual_host,
            retry_timeout=self._retry_timeout,
            publish_settings=self._publish_settings,
            consume_settings=self._consume_settings,
        )

    async def _prepare_end(self, client: Store) -> None:
        await client._prepare_end()

    def _problem(self, client: Store) -> str:
        return client.problem

    def publish(
        self,
        address: str,
        body: Body,
        *,
        headers: Mapping[str, str] | None = None,
        ttl: Seconds | None = None,
        priority: int = 0,
        transient: bool = False,
        exchange: str | None = None,
        delay: Seconds | None = None,
        content_type: str = "",
        content_encoding: str = "",
        correlation_id: Body = b"",
        reply_to: str = "",
        message_id: str = "",
        retain: bool = False,
        timeout: Seconds | None = None,
        wait_for_room: bool = False,
    ) -> None:
        """Publish one message, and wait until it is stored.

        Concurrent calls share the Store's disk syncs. See `Store.publish`.
        """
        message = make_message(
            address,
            body,
            headers=headers,
            ttl=ttl,
            priority=priority,
            transient=transient,
            exchange=exchange,
            delay=delay,
            content_type=content_type,
            content_encoding=content_encoding,
            correlation_id=correlation_id,
            reply_to=reply_to,
            message_id=message_id,
            retain=retain,
        )
        self.publish_message(message, timeout=timeout, wait_for_room=wait_for_room)

    def publish_message(
        self, message: pb.Message, *, timeout: Seconds | None = None, wait_for_room: bool = False
    ) -> None:
        """Publish an already built `Message`, and wait until it is stored. See `publish`.

        `timeout`, if given, overrides the client's default timeout.
        """
        seconds = self._timeout if timeout is None else as_seconds("timeout", timeout)
        if wait_for_room:
            LOOP.run(lambda: self._connected().publish_message(message, timeout=seconds, wait_for_room=True), None)
        else:
            BlockingPublish(message).run(self._shared_publisher, seconds, self._describe_timeout)

    def _shared_publisher(self) -> Publisher:
        return self._connected()._shared_publisher()

    def request(
        self,
        address: str,
        body: Body,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
        priority: int = 0,
        transient: bool = False,
        exchange: str | None = None,
        content_type: str = "",
        content_encoding: str = "",
        message_id: str = "",
    ) -> Delivery:
        """Publish a request, and return its reply. See `Store.request`.

        `timeout`, if given, overrides the client's default timeout.
        """
        seconds = self._timeout if timeout is None else timeout
        return LOOP.run(
            lambda: self._connected().request(
                address,
                body,
                timeout=math.inf if seconds is None else seconds,
                headers=headers,
                priority=priority,
                transient=transient,
                exchange=exchange,
                content_type=content_type,
                content_encoding=content_encoding,
                message_id=message_id,
            ),
            None,
        )

    def reply(
        self,
        request: Delivery,
        body: Body,
        *,
        headers: Mapping[str, str] | None = None,
        content_type: str = "",
        content_encoding: str = "",
    ) -> bool:
        """Send the reply to a request.

        Return False if the requester has gone or asked for no reply, and otherwise True. See `Store.reply`.
        """
        try:
            return self._call(
                lambda store: store.reply(
                    request, body, headers=headers, content_type=content_type, content_encoding=content_encoding
                )
            )
        except DeadlineExceededError as error:
            error.may_arrive = True
            raise

    def publish_many(
        self,
        messages: Iterable[pb.Message],
        name: str = "",
        first: int = 1,
        settings: PublishSettings | None = None,
        *,
        keep_key_order: bool = True,
        wait_for_room: bool = False,
    ) -> None:
        """Publish messages in order, and wait until all are stored.

        The timeout applies separately to each chunk of up to 1,024 messages.

        If a message is refused, later messages with the same ordering key are refused too. See `Store.publish_many`.

        Args:
            messages: Messages from `make_message`.
            name: Publisher name. Repeating a failed call with the same name, `first` and messages adds no duplicates.
            first: Sequence number of the first message.
            settings: Batch, window and retry settings.
            keep_key_order: Pass False to store later messages even if an earlier one with their ordering key was
                refused.
            wait_for_room: If a queue is full, wait until it has room. The other queues get no second copy.

        Raises:
            NotStoredError: A message was unrouted or refused. The other messages are still stored, except those refused
                to keep their key's order, which the error's `held` attribute counts. Only a message above 64 MiB ends
                the call at once.
        """
        publisher = self._call(
            lambda store: store.publisher(
                name, first, settings, keep_key_order=keep_key_order, wait_for_room=wait_for_room
            ).__aenter__()
        )
        try:
            for chunk in serialized_chunks(messages):
                self._run(partial(Publisher.send_serialized, publisher, chunk))
            self._run(publisher.flush)
        except ForebayError as error:
            LOOP.run(publisher.close, None)
            error.may_arrive |= publisher._has_unconfirmed
            raise
        finally:
            LOOP.run(publisher.close, None)

    def last_number(self, name: str) -> int:
        """Return the highest sequence number that the Store has stored from the publisher `name`.

        The result is 0 if no queue remembers the name. See `Store.last_number`.
        """
        return self._call(lambda store: store.last_number(name))

    def consume(
        self,
        queue: str,
        *,
        prefetch: int = DEFAULT_PREFETCH,
        consumer: str = "",
        exclusive: bool = False,
        priority: int = 0,
        settings: ConsumeSettings | None = None,
        backoff: bool = False,
        forwarding: bool = False,
        whole_prefetch: bool = False,
    ) -> SyncConsumer:
        """Start consuming from a queue. See `Store.consume`."""

        async def start(store: Store) -> SyncConsumer:
            stream = store.consume(
                queue,
                prefetch=prefetch,
                consumer=consumer,
                exclusive=exclusive,
                priority=priority,
                settings=settings,
                backoff=backoff,
                forwarding=forwarding,
                whole_prefetch=whole_prefetch,
            )
            return SyncConsumer(await stream.__aenter__(), self._timeout)

        return self._call(start)

    def worker(
        self,
        queue: str,
        handler: Handler,
        *,
        concurrency: int = 1,
        prefetch: int | None = None,
        consumer: str = "",
        shutdown_timeout: Seconds | None = None,
        settings: ConsumeSettings | None = None,
        strict_order: bool = False,
        ack_frees_key: bool = False,
        share_exception_messages: bool = False,
    ) -> SyncWorker:
        """Create a worker that runs a plain handler in threads of its own. See `Store.worker`."""
        if is_async(handler):  # It would share the event loop of all blocking clients.
            raise TypeError(f"handler is {handler!r}: use a plain function, or Store.worker for an async one")

        async def create(store: Store) -> SyncWorker:
            worker = store.worker(
                queue,
                handler,
                concurrency=concurrency,
                prefetch=prefetch,
                consumer=consumer,
                shutdown_timeout=shutdown_timeout,
                settings=settings,
                strict_order=strict_order,
                ack_frees_key=ack_frees_key,
                share_exception_messages=share_exception_messages,
            )
            return SyncWorker(worker)

        return self._call(create)

    def get(self, queue: str, count: int = 1) -> list[pb.Delivery]:
        """Remove and return messages without waiting. See `Store.get`."""
        return self._call(lambda store: store.get(queue, count))

    def browse(self, queue: str, position: int = 0, *, select: Selector | None = None) -> Iterator[pb.Delivery]:
        """Iterate over a queue's messages without removing them. See `Store.browse`."""
        if select is None:
            return self._iterate(lambda store: store.browse(queue, position))
        pages = self._steps(lambda store: store.find_steps(queue, select, position, BROWSE_PAGE_SIZE))
        return (delivery for page in pages for delivery in page.deliveries)

    def errors(self, queue: str) -> list[pb.ErrorGroup]:
        """Group a queue's dead letters and failed messages by their latest error. See `Store.errors`."""
        return self._call(lambda store: store.errors(queue))

    def purge(self, queue: str, *, select: Selector | None = None) -> int:
        """Delete a queue's ready messages, or the selected ones, and return their number. See `Store.purge`."""
        if select is None:
            return self._call(lambda store: store.purge(queue))
        return sum(step.done for step in self._steps(lambda store: store.purge_steps(queue, select)))

    def count_messages(self, queue: str, select: Selector) -> int:
        """Count the messages that `purge` would delete with a selector. See `Store.count_messages`."""
        return sum(step.done for step in self._steps(lambda store: store.purge_steps(queue, select, dry_run=True)))

    def search(self, select: Selector, *, limit: int = 100, timeout: Seconds = 10) -> SearchResult:
        """Find messages in every queue that the client may read. See `Store.search`."""
        return self._call(lambda store: store.search(select, limit=limit, timeout=timeout))

    def replay(
        self, queue: str, select: Selector | None = None, *, to_queue: str = "", limit: int | None = None
    ) -> int:
        """Return failed jobs or dead letters to the queues that they came from, and count them. See `Store.replay`."""
        target = PublishTarget(queue=to_queue)
        return sum(step.done for step in self._steps(lambda store: store.replay_steps(queue, select, target, limit)))

    def trace(self, queue: str, select: Selector | None = None, *, bodies: bool = False) -> Iterator[pb.TraceResponse]:
        """Follow what happens to a queue's messages. The wait for an event has no timeout. See `Store.trace`."""
        return self._steps(lambda store: store.trace(queue, select, bodies=bodies), is_endless=True)

    def _steps[T](self, start: Callable[[Store], AsyncGenerator[T]], *, is_endless: bool = False) -> Iterator[T]:
        """Run a long operation, with the client's timeout for each of its steps, or only the first if `is_endless`."""
        steps: AsyncGenerator[T] | None = None
        running = asyncio.Lock()

        async def advance() -> T | None:
            nonlocal steps
            async with running:
                steps = steps or start(self._connected())
                return await anext(steps, None)

        async def close() -> None:
            async with running:  # After Ctrl-C, the step may still be ending.
                if steps:
                    await steps.aclose()

        try:
            step = self._run(advance)
            while step is not None:
                yield step
                step = LOOP.run(advance, None) if is_endless else self._run(advance)
        finally:
            if not sys.is_finalizing():  # The background loop no longer runs then.
                with suppress(ClientError):
                    LOOP.run(close, self._timeout)

    def resend(self, queue: str = "amq.set-aside", *, source: str = "") -> int:
        """Retry the dead letters that could not be routed, which the Store keeps in `amq.set-aside`.

        Returns the number that have left that queue. See `Store.resend`.
        """
        return self._call(lambda store: store.resend(queue, source=source))

    def declare_queue(
        self,
        name: str,
        *,
        bind: str | Iterable[str] = (),
        max_attempts: int | None = None,
        durable: bool = True,
        auto_delete: bool = False,
        arguments: Arguments | None = None,
    ) -> pb.QueueStatus:
        """Create a queue, unless it exists with the same settings, and bind it. See `Store.declare_queue`."""
        return self._call(
            lambda store: store.declare_queue(
                name,
                bind=bind,
                max_attempts=max_attempts,
                durable=durable,
                auto_delete=auto_delete,
                arguments=arguments,
            )
        )

    def delete_queue(
        self, name: str, *, if_unused: bool = False, if_empty: bool = False, must_exist: bool = False
    ) -> int:
        """Delete a declared queue and its bindings, if it exists. See `Store.delete_queue`."""
        return self._call(
            lambda store: store.delete_queue(name, if_unused=if_unused, if_empty=if_empty, must_exist=must_exist)
        )

    def declare_exchange(
        self,
        name: str,
        type: str = "direct",
        *,
        durable: bool = True,
        auto_delete: bool = False,
        internal: bool = False,
        arguments: Arguments | None = None,
    ) -> None:
        """Create an exchange, unless it exists with the same settings. See `Store.declare_exchange`."""
        self._call(
            lambda store: store.declare_exchange(
                name, type, durable=durable, auto_delete=auto_delete, internal=internal, arguments=arguments
            )
        )

    def delete_exchange(self, name: str, *, if_unused: bool = False, must_exist: bool = False) -> None:
        """Delete a declared exchange and its bindings, if it exists. See `Store.delete_exchange`."""
        self._call(lambda store: store.delete_exchange(name, if_unused=if_unused, must_exist=must_exist))

    def bind(
        self,
        exchange: str,
        destination: str,
        routing_key: str = "",
        *,
        arguments: Arguments | None = None,
        to_exchange: bool = False,
    ) -> None:
        """Bind a queue or an exchange to an exchange of the same virtual host. See `Store.bind`."""
        self._call(
            lambda store: store.bind(exchange, destination, routing_key, arguments=arguments, to_exchange=to_exchange)
        )

    def unbind(
        self,
        exchange: str,
        destination: str,
        routing_key: str = "",
        *,
        arguments: Arguments | None = None,
        to_exchange: bool = False,
        must_exist: bool = False,
    ) -> None:
        """Remove a binding that a client has created, if it exists. See `Store.unbind`."""
        self._call(
            lambda store: store.unbind(
                exchange, destination, routing_key, arguments=arguments, to_exchange=to_exchange, must_exist=must_exist
            )
        )

    def exchanges(self) -> Iterator[pb.Exchange]:
        """Iterate over the exchanges, sorted by name."""
        return self._iterate(Store.exchanges)

    def bindings(self, queue: str = "") -> Iterator[pb.Binding]:
        """Iterate over all bindings, or those of a queue. See `Store.bindings`."""
        return self._iterate(lambda store: store.bindings(queue))

    def connections(self) -> Iterator[pb.ConnectionStatus]:
        """Iterate over the connections, oldest first."""
        return self._iterate(Store.connections)

    def client_events(self) -> Iterator[pb.ClientEvent]:
        """Iterate over the reasons for which clients were refused or disconnected, newest first."""
        return self._iterate(Store.client_events)

    def sessions(self, client_id: str = "") -> Iterator[pb.SessionStatus]:
        """Iterate over all MQTT sessions, or those with a client ID. See `Store.sessions`."""
        return self._iterate(lambda store: store.sessions(client_id))

    def delete_session(self, client_id: str, *, user: str = "") -> pb.DeleteSessionResponse:
        """End an MQTT session, and drop its pending messages. See `Store.delete_session`."""
        return self._call(lambda store: store.delete_session(client_id, user=user))

    def delete_sessions(
        self, pattern: str, *, offline_for: Seconds = 0, user: str = "", dry_run: bool = False
    ) -> pb.DeleteSessionResponse:
        """Delete the offline MQTT sessions whose client IDs match `pattern`.

        `offline_for` limits this to sessions that have been offline for that long. See `Store.delete_sessions`.
        """
        return self._call(
            lambda store: store.delete_sessions(pattern, offline_for=offline_for, user=user, dry_run=dry_run)
        )

    def retained(self, topic_filter: str = "") -> Iterator[pb.RetainedMessage]:
        """Iterate over the retained MQTT messages. See `Store.retained`."""
        return self._iterate(lambda store: store.retained(topic_filter))

    def delete_retained(self, topic_filter: str, *, virtual_host: str = "") -> int:
        """Delete retained MQTT messages. See `Store.delete_retained`."""
        return self._call(lambda store: store.delete_retained(topic_filter, virtual_host=virtual_host))

    def close_connections(self, connection: str = "", *, user: str = "", reason: str = "") -> int:
        """Close a connection, or all those of a user. See `Store.close_connections`."""
        return self._call(lambda store: store.close_connections(connection, user=user, reason=reason))

    def queues(self) -> list[pb.QueueStatus]:
        """Return the status of all queues, sorted by name."""
        return self._call(Store.queues)

    def queue(self, name: str) -> pb.GetQueueResponse:
        """Describe a queue. See `Store.queue`."""
        return self._call(lambda store: store.queue(name))

    def status(self) -> pb.GetStoreResponse:
        """Return the store's alarms, disk and memory usage, and replicas."""
        return self._call(Store.status)
