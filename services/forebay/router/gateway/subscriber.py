"""Serves one `Subscribe` stream: sends messages to the caller and applies its acknowledgements.

The module `move` decides what happens to these messages when the router shuts down.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from itertools import islice

from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError, invalid_field
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import check_name
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.endpoint.settings import DEFAULT_PREFETCH
from forebay.protocols.router.endpoint.thread import Thread
from forebay.protocols.router.endpoint.thread_state import DRAINING, RUNNING, STOPPED
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import REQUEST
from forebay.protocols.router.message import ENVELOPE_BYTES, Header, Message, content_of, read_fields
from forebay.protocols.router.skal import DROP_SHUTDOWN, DROP_TOO_LARGE, OUTCOME_UNKNOWN
from forebay.router.gateway.deliveries import build_response
from forebay.router.gateway.errors import checking
from forebay.router.gateway.move import Move, Stop
from forebay.router.gateway.sending import check_message
from forebay.router.gateway.unacknowledged import UnacknowledgedDeliveries
from forebay.runtime.grpc.response_size import BATCH_BYTES, receive_limit, split

MAX_PREFETCH = 10_000
MAX_UNACKNOWLEDGED_BYTES = 64 << 20
"""Size of the unacknowledged deliveries at which a subscriber gets no more, whatever its prefetch."""
DRAIN_POLL_SECONDS = 0.05
"""The interval in seconds at which a closing `Subscribe` stream checks whether it has finished.

Polling is needed because queued requests can expire without any event that would wake the stream.
"""
_ENDED = Failure(DROP_SHUTDOWN, "the subscriber disconnected before it got this message")
_UNACKNOWLEDGED = Failure(OUTCOME_UNKNOWN, "the router stopped before the subscriber acknowledged this message")

Write = Callable[[pb.SubscribeResponse], Awaitable[None]]


def check_subscription(start: pb.Subscription, max_groups: int) -> None:
    """Raise `InvalidArgumentError` unless a subscription is valid."""
    if start.prefetch > MAX_PREFETCH:
        raise invalid_field("start.prefetch", f"is {start.prefetch}: use at most {MAX_PREFETCH}")
    if len(start.groups) > max_groups:
        raise invalid_field("start.groups", f"has {len(start.groups)} items: join at most {max_groups}")
    for index, group in enumerate(start.groups):
        with checking(f"start.groups[{index}]"):
            check_name("group", group)


class Subscriber:
    """Serves one `Subscribe` stream: delivers messages to the gRPC caller and applies its acknowledgements."""

    def __init__(
        self, start: pb.Subscription, outgoing: RequestBuffer, has_backlog: Callable[[], bool], clock: Clock
    ) -> None:
        """Create the state of one `Subscribe` stream.

        `has_backlog` returns whether the router still has queued messages for the stream.
        """
        self._has_backlog = has_backlog
        self._prefetch = start.prefetch or DEFAULT_PREFETCH
        self._max_bytes = receive_limit(start.max_response_bytes) - ENVELOPE_BYTES
        self._groups = tuple(start.groups)
        self._outgoing = outgoing
        self._clock = clock
        self._deliveries = UnacknowledgedDeliveries()
        self._unwritten: list[tuple[Header, list[bytes]]] = []
        """The contents of the deliveries that have not been written to the stream yet, with their shared headers."""
        self._unwritten_bytes = 0
        self._wakeup = asyncio.Event()
        self._capacity = asyncio.Event()
        self._ended = False
        self._is_named = bool(start.name)
        self._announces_stop = start.announce_stop
        self._stop: Stop | None = None
        self._held: list[Message] = []
        """A list that contains the message whose delivery is being delayed during a shutdown, or is empty.

        The delivery is delayed because the stream may end soon, and the subscriber can then get the message from
        another router.
        """
        self.move: Move | None = None
        """Decides which messages this stream still delivers while the router shuts down; None until then.

        If it is set, the stream ends with an error that asks the caller to subscribe again, unless it was drained.
        """

    async def handle(self, thread: Thread, message: Message) -> None:
        """Queue a message for the gRPC caller, and then wait until the caller has capacity for another one.

        A message that is too large for the caller is dropped. During a shutdown, the message may be withheld.
        Otherwise, the following messages of its parcel are taken too, as far as the caller has capacity.
        """
        if self.move and not await self._passes(thread, self.move, message):
            return
        content = content_of(message).SerializeToString()
        size = len(content)
        if size > self._max_bytes:
            extra = f"{thread.address} accepts {self._max_bytes} bytes, not {size}: raise its max_response_bytes"
            if not thread.settlements.settle(message, Failure(DROP_TOO_LARGE, extra)):
                self._outgoing.count(DROP_TOO_LARGE, 1)
            return
        messages, contents = [message], [content]
        if thread.state is RUNNING and not self.move:
            self._take_rest_of_parcel(thread, messages, contents)
        sizes = list(map(len, contents))
        self._deliveries.add(messages, sizes)
        self._unwritten_bytes += sum(sizes)
        self._unwritten.append((message.head, contents))
        self._wakeup.set()
        while self._full() and thread.state < STOPPED:
            self._capacity.clear()
            await self._capacity.wait()

    def _take_rest_of_parcel(self, thread: Thread, messages: list[Message], contents: list[bytes]) -> None:
        """Extend two lists, which hold one message, with the queued messages that share its header and deadline."""
        head, deliveries = messages[0].head, self._deliveries
        room = max(0, self._prefetch - len(deliveries.by_id) - 1)
        free_bytes = min(MAX_UNACKNOWLEDGED_BYTES - deliveries.nbytes, BATCH_BYTES - self._unwritten_bytes)
        free_bytes -= len(contents[0])
        for message in islice(thread.queue.upcoming(), room):
            if message.head is not head or free_bytes <= 0:
                break
            content = content_of(message).SerializeToString()
            if len(content) > self._max_bytes:
                break
            messages.append(message)
            contents.append(content)
            free_bytes -= len(content)
        thread.queue.skip(len(messages) - 1)
        if thread.gate.waiters and thread.queue.low:
            thread.release()

    async def _passes(self, thread: Thread, move: Move, message: Message) -> bool:
        """Return whether to deliver `message` to the subscriber although the router is shutting down.

        For a request that expires soon, this may first wait for some time, to see whether the stream ends.
        """
        try:
            while not move.skips(message):
                if not move.holds(message):
                    move.note_delivery(message)
                    return True
                self._held = [message]
                self._capacity.clear()
                await self._capacity.wait()  # `run` sets it at each poll.
                if not self._held:
                    break  # `close` has disposed of it.
            return False
        finally:
            if self._held:
                self._held = []
                thread.settlements.member.answer_deferred()

    def _unwritten_ids(self) -> range:
        end = self._deliveries.last_id + 1
        return range(end - sum(len(contents) for _, contents in self._unwritten), end)

    def _full(self) -> bool:
        return (
            len(self._deliveries.by_id) >= self._prefetch
            or self._deliveries.nbytes >= MAX_UNACKNOWLEDGED_BYTES
            or self._unwritten_bytes >= BATCH_BYTES
            or (self.move is not None and self.move.is_full())
        )

    def finish(self, stop: Stop) -> None:
        """Tell the stream that its router is stopping, so it ends once its deliveries are acknowledged."""
        self._stop = stop
        self._wakeup.set()

    def _is_busy(self, thread: Thread) -> bool:
        if thread.load or self._deliveries.by_id:
            return True
        return not thread.is_flushed() if self.move else self._has_backlog()

    def end(self) -> None:
        """End the stream at once, because the router cannot wait any longer."""
        self._ended = True
        self._wakeup.set()

    async def run(
        self,
        thread: Thread,
        requests: AsyncIterator[pb.SubscribeRequest],
        write: Write,
    ) -> None:
        """Deliver messages on the `Subscribe` stream until the caller closes it or has finished draining it.

        Call `close` afterwards. Raises `ServiceError`.
        """
        reading = asyncio.ensure_future(self._read(thread, requests))
        reading.add_done_callback(lambda _: self._wakeup.set())
        thread.ended.add_done_callback(lambda _: self._wakeup.set())
        try:
            await write(pb.SubscribeResponse(address=thread.address))
            while not (self._ended or reading.done() or thread.state >= STOPPED):
                self._wakeup.clear()
                if self._stop and thread.state is RUNNING:
                    await self._start_moving(thread, self._stop, write)
                if self.move:
                    self.move.update()
                    self._capacity.set()
                if self._unwritten:
                    await self._write_deliveries(write)
                elif thread.state is RUNNING:
                    await self._wakeup.wait()
                elif self._is_busy(thread):
                    await self._poll()
                elif self.move and not self.move.is_drained:
                    self._ended = True
                else:
                    return
            if not reading.done():
                problem = (
                    "the router is shutting down"
                    if self._ended
                    else f"the name {thread.name} is taken or no longer allowed"
                )
                raise UnavailableError(f"{problem}: subscribe again")
            await reading
        finally:
            reading.cancel()

    async def _poll(self) -> None:
        """Wait up to `DRAIN_POLL_SECONDS` for activity on the stream.

        If there is none and the router is shutting down, hand the queued load-balanced messages back to their senders.
        """
        try:
            async with asyncio.timeout(DRAIN_POLL_SECONDS):
                await self._wakeup.wait()
        except TimeoutError:
            if self.move:
                self.move.return_stuck_jobs()

    async def _start_moving(self, thread: Thread, stop: Stop, write: Write) -> None:
        self.move = Move(
            thread,
            stop,
            self._deliveries,
            self._outgoing,
            self._clock,
            is_named=self._is_named,
            is_subscriber_full=lambda: bool(self._held) or self._full(),
        )
        if self._announces_stop:
            await write(pb.SubscribeResponse(stopping=True))

    async def _write_deliveries(self, write: Write) -> None:
        response = build_response(self._unwritten_ids().start, self._unwritten)
        self._unwritten, self._unwritten_bytes = [], 0
        self._capacity.set()
        for part in split(response):
            await write(part)

    def close(self, thread: Thread) -> None:
        """Stop the Router thread that received messages for this stream.

        The senders of unacknowledged messages learn that the subscriber has gone, unless a stopping router has
        postponed those messages until the subscriber reconnects.
        """
        thread.stop()
        self._capacity.set()
        for delivery_id in self._unwritten_ids():
            if unacknowledged := self._deliveries.by_id.get(delivery_id):
                thread.settlements.settle(unacknowledged[0], _ENDED)
        if not self.move:
            return  # The thread's end reports the rest.
        held, self._held = self._held, []
        for message in [*held, *thread.queue.clear()]:
            if not self.move.skips(message):
                thread.settlements.settle(message, _ENDED)
        for message in list(thread.settlements.open):
            thread.settlements.settle(message, _UNACKNOWLEDGED)

    async def _read(self, thread: Thread, requests: AsyncIterator[pb.SubscribeRequest]) -> None:
        async for request in requests:
            if request.HasField("start"):
                raise invalid_field("start", "is allowed only in the first request")
            if request.drain:
                self._start_draining(thread)
            await self._acknowledge(thread, request.acks)
            self._capacity.set()

    def _start_draining(self, thread: Thread) -> None:
        if self.move:
            # The groups remain, so that their jobs wait for the next subscription.
            self.move.is_drained = True
        else:
            thread.advance(DRAINING)
            for group in self._groups:
                # Only at the router, so that the thread still accepts the broadcasts that are held for it.
                self._outgoing.membership(thread.name, group, leave=True)
        self._wakeup.set()

    async def _acknowledge(self, thread: Thread, acks: Iterable[pb.Ack]) -> None:
        handled: list[Message] = []  # Consecutive plain acknowledgements are cheaper to apply together.
        for index, ack in enumerate(acks):
            message = self._deliveries.acknowledge(ack.id)
            if message and not (self.move or message.head.flags & REQUEST or ack.rejection):
                handled.append(message)
                continue
            thread.settlements.settle_all(handled)
            handled.clear()
            if message is None:
                raise invalid_field(f"acks[{index}].id", f"is {ack.id}: acknowledge each delivery of this stream once")
            if self.move:
                self.move.note_acknowledgement(ack.id)
            if ack.rejection:
                thread.reject(message, ack.rejection)
                continue
            if message.head.flags & REQUEST and ack.HasField("reply"):
                check_message(f"acks[{index}].reply", ack.reply)
                if thread.gate.paused:
                    await thread.drain()
                thread.reply(message, ack.reply.name, ack.reply.body, read_fields(ack.reply.fields))
            thread.ack(message)
        thread.settlements.settle_all(handled)
