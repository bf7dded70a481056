"""Manages the endpoints that the router runs for the callers of `Send`, `Request` and `Subscribe`.

These Router threads live in client processes that are embedded in the router. This module starts and stops
both.
"""

import asyncio
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial

from forebay.common.cancellation import shielded
from forebay.common.ending import hand_over, until
from forebay.common.errors import PermissionDeniedError, ServiceError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import check_name
from forebay.protocols.router.endpoint.errors import ThreadEndedError
from forebay.protocols.router.endpoint.settings import DEFAULT_PREFETCH
from forebay.protocols.router.endpoint.thread import Thread
from forebay.protocols.router.events import Failure
from forebay.protocols.router.skal import DROP_NO_NETWORK
from forebay.protocols.router.thread_queue import QueueLimits
from forebay.router.gateway.embedded import EmbeddedProcess
from forebay.router.gateway.errors import checking
from forebay.router.gateway.move import Stop
from forebay.router.gateway.sending import check_request, check_send, request_reply, send
from forebay.router.gateway.subscriber import Subscriber, check_subscription
from forebay.router.links.neighbors import NeighborTable
from forebay.router.output_queue import OutputQueue
from forebay.router.processes import ProcessTable
from forebay.router.switch import Switch

DEFAULT_NAME = "rpc"
IDLE_SECONDS = 60.0
"""Seconds after which the router stops an unused endpoint that serves `Send` or `Request` calls."""
ANNOUNCE_SECONDS = 1.0
"""Maximum seconds that a stopping router waits for other routers to learn that a subscriber has left.

Until they have learned it, the subscriber cannot register the same name at another router.
"""
_STOPPING = Failure(DROP_NO_NETWORK, "the router is shutting down: call again")

Principals = tuple[str, ...]
SenderKey = tuple[str, str, int]
"""Identifies the endpoint for `Send` and `Request` calls: (sender, recipient, distribution mode).

Each key has its own endpoint, so that a full recipient does not pause the calls to other recipients.
"""


@dataclass
class _Sender:
    thread: asyncio.Task[Thread]
    calls: int = 0
    used: float = 0.0


@dataclass
class _Caller:
    """The state that the router keeps for all `Send` and `Request` callers with the same certificate.

    It consists of a client process embedded in the router, and the endpoints through which that process sends their
    messages.
    """

    process: EmbeddedProcess
    started: asyncio.Future[EmbeddedProcess]
    senders: dict[SenderKey, _Sender] = field(default_factory=dict)


class Gateway:
    """Serves the `Send`, `Request` and `Subscribe` RPCs for callers that use plain gRPC.

    The router runs a Router thread on each caller's behalf.

    Every method raises `ServiceError` for a call that fails.
    """

    def __init__(self, switch: Switch, processes: ProcessTable, neighbors: NeighborTable) -> None:
        self._neighbors = neighbors
        self._switch = switch
        self._processes = processes
        self._callers: dict[Principals, _Caller] = {}
        self._subscribers: dict[Subscriber, OutputQueue] = {}
        self._retiring: set[asyncio.Task[None]] = set()
        self._swept = switch.clock.monotonic()

    async def send(self, request: pb.SendRequest, principals: Principals) -> pb.SendResponse:
        """Serve a `Send` call: send its messages, and wait until all of them are acknowledged."""
        check_send(request)
        async with self._sender(request, principals) as thread:
            return await send(thread, request)

    async def request(self, request: pb.RequestRequest, principals: Principals) -> pb.RequestResponse:
        """Send a request, and wait for its reply."""
        check_request(request)
        async with self._sender(request, principals) as thread:
            return await request_reply(thread, request)

    @asynccontextmanager
    async def _sender(
        self, request: pb.SendRequest | pb.RequestRequest, principals: Principals
    ) -> AsyncIterator[Thread]:
        """Provide the Router thread that sends the messages of a `Send` or `Request` call, starting it if needed."""
        prefix = request.sender or DEFAULT_NAME
        with checking("sender"):
            check_name("thread", prefix)
        if (caller := self._callers.get(principals)) is None:
            process = EmbeddedProcess("rpc-senders", self._processes, principals, self._switch.clock)
            caller = self._callers[principals] = _Caller(process, asyncio.ensure_future(process.__aenter__()))
        key = prefix, request.recipient, request.distribution
        sender = caller.senders.get(key)
        if sender is None or (sender.thread.done() and sender.thread.result().ending):  # its name was revoked
            sender = caller.senders[key] = _Sender(asyncio.create_task(_start_thread(caller, key)))
        sender.calls += 1
        try:
            # Shielded, because concurrent calls share the registration.
            thread = sender.thread.result() if sender.thread.done() else await shielded(sender.thread)
            # The rules may have changed since the thread was registered.
            if not self._switch.settings.may_use(principals, thread.name):
                raise PermissionDeniedError(
                    f"sender: the caller may not use the name {thread.name}: add a rule to the Router's spec.names"
                )
            yield thread
        except ThreadEndedError as error:
            raise ServiceError(
                "the sender's name was revoked during the call, whose messages may have been handled",
                reason="OUTCOME_UNKNOWN",
            ) from error
        finally:
            sender.calls -= 1
            sender.used = self._switch.clock.monotonic()

    async def subscribe(
        self,
        start: pb.Subscription,
        principals: Principals,
        requests: AsyncIterator[pb.SubscribeRequest],
        write: Callable[[pb.SubscribeResponse], Awaitable[None]],
    ) -> None:
        """Serve a subscription until its stream ends."""
        settings = self._switch.settings
        check_subscription(start, settings.max_groups)
        process = EmbeddedProcess("rpc-subscriber", self._processes, principals, self._switch.clock)
        process.incoming.subscription = start
        subscriber = Subscriber(start, process.outgoing, process.transport.has_backlog, self._switch.clock)
        self._subscribers[subscriber] = process.transport.output_queue
        try:
            await process.__aenter__()
            limits = QueueLimits(group_bytes=settings.output_queues.limit)
            with checking("start.name"):
                name = start.name or _unique(DEFAULT_NAME)
                thread = await process.thread(name, subscriber.handle, queue=limits, manual_ack=True, on_error="stop")
            member = thread.settlements.member
            member.prefetch, member.concurrent = start.prefetch or DEFAULT_PREFETCH, bool(start.prefetch)
            for group in start.groups:
                thread.join(group)
            process.transport.send_pending()
            try:
                await subscriber.run(thread, requests, write)
            finally:
                if subscriber.move:
                    await self._send_away(subscriber, thread, process, start)
                    self._switch.receipts(subscriber.move.gaps())
                else:
                    subscriber.close(thread)
        finally:
            del self._subscribers[subscriber]
            self._retire(process)

    async def _send_away(
        self, subscriber: Subscriber, thread: Thread, process: EmbeddedProcess, start: pb.Subscription
    ) -> None:
        """Disconnect a subscriber because this router is stopping.

        Further messages for the subscriber's groups, or for a name that it chose itself, are made to wait until it has
        subscribed again.
        """
        process.transport.receive_pending()
        subscriber.close(thread)
        self._switch.awaited_groups.update(start.groups)
        if start.name:
            self._switch.announce_moving([start.name])
        else:
            self._switch.unknown_recipients.ended([thread.name])
        process.transport.detach()
        process.outboxes.abandon(_STOPPING)
        await hand_over(self._neighbors.flush(), ANNOUNCE_SECONDS)

    def _retire(self, process: EmbeddedProcess) -> None:
        """Shut down an embedded client process in a background task.

        The gRPC call that used the process may have been cancelled, so it cannot await the shutdown itself.
        """
        task = asyncio.create_task(process.__aexit__(None, None, None))
        self._retiring.add(task)
        task.add_done_callback(self._retiring.discard)

    def tick(self) -> None:
        """Stop the idle Router threads that the gateway started in order to send for gRPC callers.

        A thread that is paused by its recipient is kept. A caller's in-process client is closed once it has no threads
        left.
        """
        now = self._switch.clock.monotonic()
        if now - self._swept < IDLE_SECONDS / 4:
            return
        self._swept = now
        for principals, caller in list(self._callers.items()):
            for key, sender in list(caller.senders.items()):
                is_idle = not sender.calls and sender.thread.done() and now - sender.used > IDLE_SECONDS
                # The successor of a paused thread would send to the full recipient.
                if is_idle and (sender.thread.result().ending or not sender.thread.result().gate.blockers):
                    del caller.senders[key]
                    sender.thread.result().stop()
            if not caller.senders:
                self._retire(self._callers.pop(principals).process)

    async def finish(self, seconds: float) -> None:
        """At shutdown, wait until subscribers have acknowledged their messages and all calls are answered.

        This method does not time out by itself. `seconds` tells the subscribers' streams how long the caller will wait
        for it.
        """
        senders = {thread.address for caller in self._callers.values() for thread in caller.process.threads.values()}
        stop = Stop(
            self._switch.clock.monotonic() + seconds,
            senders,
            partial(self._has_member_outside, set(self._subscribers.values())),
        )
        for subscriber in self._subscribers:
            subscriber.finish(stop)
        await until(lambda: not (self._subscribers or self._retiring))
        await until(lambda: not (self._has_calls() and self._neighbors.has_peer))
        # Without a peer, the subscribers cannot return before this router has stopped.
        switch = self._switch
        empty = [group for group in switch.awaited_groups if not switch.groups.output_queues(group)]
        self._withdraw_jobs({f"{group}@{switch.settings.domain}" for group in empty})
        await until(lambda: not self._has_calls())

    async def give_up(self) -> None:
        """At shutdown, close the remaining `Subscribe` streams.

        Also fail the `Send` and `Request` calls whose load-balanced messages are still waiting for a group member.
        """
        self.end_subscriptions()
        self._withdraw_jobs()
        await until(lambda: not (self._subscribers or self._retiring))

    def _has_member_outside(self, stopping: set[OutputQueue], group: str) -> bool:
        return any(output_queue not in stopping for output_queue in self._switch.groups.output_queues(group))

    def _has_calls(self) -> bool:
        return any(sender.calls for caller in self._callers.values() for sender in caller.senders.values())

    def _withdraw_jobs(self, groups: set[str] | None = None) -> None:
        for caller in self._callers.values():
            caller.process.outboxes.withdraw_jobs(_STOPPING, groups)

    def end_subscriptions(self) -> None:
        """End all `Subscribe` streams, so that their callers move to another router."""
        for subscriber in self._subscribers:
            subscriber.end()

    async def close(self) -> None:
        """Shut down the client processes that the router runs internally on behalf of gRPC callers."""
        while self._callers:
            _, caller = self._callers.popitem()
            await caller.started
            self._retire(caller.process)
        await asyncio.gather(*self._retiring)


async def _start_thread(caller: _Caller, key: SenderKey) -> Thread:
    try:
        await caller.started
        with checking("sender"):
            thread = await caller.process.thread(_unique(key[0]))
    except BaseException:
        del caller.senders[key]
        raise
    return thread


def _unique(prefix: str) -> str:
    return f"{prefix}.{secrets.token_hex(6)}"
