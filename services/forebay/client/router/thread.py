"""A thread: a name, a queue, and ways to send."""

import asyncio
from collections.abc import Callable, Container
from typing import Protocol

from forebay.client.router.errors import DroppedError, NoReplyError, OverflowingError, ThreadEndedError
from forebay.client.router.flow_gate import FlowGate
from forebay.client.router.request_buffer import RequestBuffer
from forebay.client.router.settings import ProcessSettings
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.core.address import check_address, check_name, qualified
from forebay.router.core.events import Dropped, Event
from forebay.router.core.flags import DROP_OK, MULTICAST, NOTIFY_DROP, REPLY, REQUEST, URGENT
from forebay.router.core.message import Fields, Header, Marker, Message, check_fields
from forebay.router.core.outbox import Chunk, Outbox
from forebay.router.core.skal import ALARM_BLOCK_LIMIT, DEFAULT_TTL, DROP_NAMES
from forebay.router.core.threadqueue import QueueLimits, ThreadQueue
from forebay.runtime import Clock

MAX_INCARNATIONS = 2**24
"""Incarnations that a thread has for its recipients."""


RECEIPT_POLL_SECONDS = 0.01
"""How often is looked whether all receipts have come."""


MessageId = tuple[int, int]
"""Incarnation and sequence of the message of a request."""
Reply = asyncio.Future[Message]


OwnedOutbox = tuple[Outbox, "Thread"]


class ThreadHost(Protocol):
    """The part of `Process` that a thread uses."""

    domain: str
    settings: ProcessSettings
    clock: Clock
    now: float
    epoch: int
    outgoing: RequestBuffer
    outboxes: "OutboxRegistry"

    def local(self, address: str) -> "Thread | None":
        """Return the thread of this process that has the address, if any."""

    def join(self, thread: str, group: str, pattern: str) -> None:
        """Add a thread to a group."""

    def leave(self, thread: str, group: str) -> None:
        """Remove a thread from a group."""

    async def flushed(self, thread: "Thread") -> None:
        """Wait until every message of a thread has a receipt."""

    def send_xon(self, thread: "Thread", sender: str) -> None:
        """Send xon to a waiting sender."""

    def request_xon(self, thread: "Thread", blocker: str) -> None:
        """Send ntf-xon to a recipient that the thread is waiting for."""


class Thread:
    """Made by `Process.thread`. All methods have to be called on the event loop of the process.

    While a recipient of its messages is full, or too much of what it sent has no receipt, a thread handles no message;
    events reach it all the same. `send` itself never waits: a program that sends on its own account, and not as the
    answer to a message, awaits `drain` now and then.
    """

    def __init__(self, process: ThreadHost, name: str, incarnation: int, limits: QueueLimits) -> None:
        """See `Process.thread`. `incarnation` is a multiple of `recipients.MAX_INCARNATIONS`."""
        self.name = name
        self.incarnation = incarnation
        self.address = f"{name}@{process.domain}"
        """`name@domain`."""
        self.queue: ThreadQueue[Event, Message] = ThreadQueue(limits)
        """What it has not handled yet."""
        self.gate = FlowGate(process.settings.flow, process.clock, self._request_xon, self._overdue)
        """When it has to wait."""
        self.ending = False
        """It takes nothing any more."""
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done when it has ended, with the exception of its handler if there was one."""
        self._process = process
        self._recipients = RecipientTable(self, process)
        self._requests = PendingRequests()

    def __repr__(self) -> str:
        return f"<Thread {self.address}>"

    # Sending.

    def send(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = NOTIFY_DROP,
        ttl: int = DEFAULT_TTL,
    ) -> None:
        """Send a message to a thread, `name` or `name@domain`.

        flags: bits of `Flag`. ttl: routers that it may pass. Raises `BadNameError`, `FieldTypeError`,
        `ThreadEndedError`, and `OverflowingError` when messages are sent without ever awaiting `drain`.
        """
        self._emit(recipient, name, body, fields, flags, ttl)

    def multicast(
        self,
        group: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        flags: int = 0,
        ttl: int = DEFAULT_TTL,
    ) -> None:
        """Send a message to all members of a group, `name` or `name@domain`, that take messages of that name.

        It is sent once, and makes nobody wait.
        """
        self._post(self._recipients.group(group), name, body, fields, flags | MULTICAST, ttl, 0)

    async def request(
        self,
        recipient: str,
        name: str,
        body: bytes = b"",
        fields: Fields | None = None,
        *,
        within: float = 30.0,
        ttl: int = DEFAULT_TTL,
    ) -> Message:
        """Send a message to a thread and wait so many seconds for its reply.

        Raises `DroppedError` as soon as it is known that the message was dropped, `NoReplyError` after the time, and
        what `send` raises.
        """
        to = self._recipients.find(recipient)
        # It has to be known before it is sent: in the same process it may be dropped at once.
        number, reply = self._requests.begin(self._recipients.next_message_id(to), within)
        try:
            self._emit(recipient, name, body, fields, NOTIFY_DROP | REQUEST, ttl, number)
            return await reply
        except TimeoutError:
            raise NoReplyError(f"{to.address} gave no reply to {name} within {within:g} s") from None
        finally:
            self._requests.end(number)

    def reply(self, request: Message, name: str, body: bytes = b"", fields: Fields | None = None) -> None:
        """Answer a request. Raises `ValueError` when the message is none, and what `send` raises."""
        if not request.head.flags & REQUEST:
            raise ValueError(f"{request} is no request: nobody waits for a reply to it")
        self._emit(request.head.sender, name, body, fields, REPLY, DEFAULT_TTL, request.correlation)

    async def drain(self) -> None:
        """Wait until messages may be sent: no recipient is full, and not too much is on its way."""
        await self.gate.drain()

    def _emit(
        self,
        address: str,
        name: str,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int = 0,
    ) -> None:
        recipient = self._recipients.known.get(address)
        if recipient is None or recipient.epoch != self._process.epoch:
            recipient = self._recipients.find(address)
        target = recipient.target
        if target is None:
            self._post(recipient, name, body, fields, flags, ttl, correlation)
            return
        recipient.sequence = sequence = recipient.sequence + 1
        head = recipient.head(self.address, ttl, flags)
        target.push(Message(head, sequence, name, bytes(body), fields and check_fields(fields), correlation), self)

    def _post(
        self,
        recipient: "Recipient",
        name: str,
        body: bytes,
        fields: Fields | None,
        flags: int,
        ttl: int,
        correlation: int,
    ) -> None:
        """By way of the router."""
        outbox = recipient.outbox or self._recipients.outbox(recipient)
        outbox.put(name, bytes(body), fields and check_fields(fields), ttl, int(flags), correlation)
        if not outbox.queued:
            recipient.used = self._process.now
            self._process.outgoing.ready(outbox)
        if outbox.full and not self.gate.window_full(outbox):
            limit = self._process.settings.most_octets
            if outbox.nbytes > limit:
                raise OverflowingError(recipient.address, outbox.nbytes, limit)

    # Groups and alarms.

    def join(self, group: str, pattern: str = "") -> None:
        """Take the messages of a group of this domain whose whole names match the regular expression; empty: all.

        May be called again with other patterns. Raises `BadNameError`.
        """
        check_name("group", group)
        self._process.join(self.name, group, pattern)

    def leave(self, group: str) -> None:
        """Take no more messages of a group."""
        self._process.leave(self.name, group)

    def raise_alarm(
        self, name: str, comment: str = "", *, severity: pb.Severity = pb.SEVERITY_WARNING, auto_off: bool = False
    ) -> None:
        """Turn an alarm on. auto_off: this thread will turn it off by itself, by `clear_alarm`."""
        self._process.outgoing.alarm(
            pb.Alarm(name=name, severity=severity, on=True, auto_off=auto_off, origin=self.address, comment=comment)
        )

    def clear_alarm(self, name: str) -> None:
        """Turn an alarm of this thread off."""
        self._process.outgoing.alarm(pb.Alarm(name=name, on=False, origin=self.address))

    # The end.

    def stop(self) -> None:
        """End once the message that is being handled is done; what is in the queue is dropped, and its senders told."""
        self.ending = True
        self.gate.wake()

    async def end(self) -> None:
        """End as by `stop`, and wait until that is done, and what was sent has its receipts."""
        self.stop()
        await asyncio.wait([self.ended])
        await self._process.flushed(self)

    async def wait(self) -> None:
        """Wait until the thread has ended. Raises the exception that its handler has raised."""
        await asyncio.shield(self.ended)

    # What comes; called by the process and by threads of the same one.

    def push(self, message: Message, sender: "Thread") -> None:
        """A thread of the same process sends a message."""
        flags = message.head.flags
        if flags & REPLY:
            self._requests.complete(message)
        elif self.ending:
            sender.dropped(
                Dropped(DROP_NAMES[pb.OUTCOME_SHUTDOWN], message.marker, self.address, "the thread is ending"), flags
            )
        else:
            self.queue.put(message, urgent=flags & URGENT != 0)
            self.gate.wake()
            if self.queue.full and sender is not self:
                sender.gate.xoff(self.address)
                self.gate.waiters.add(sender.address)

    def deliver(self, messages: list[Message], sender: str, flags: int) -> bool:
        """Messages that have come from another process; whether their sender has to wait."""
        if flags & REPLY:
            for message in messages:
                self._requests.complete(message)
            return False
        self.queue.extend(messages, urgent=flags & URGENT != 0)
        self.gate.wake()
        full = self.queue.full
        if full:
            self.gate.waiters.add(sender)
        return full

    def dropped(self, event: Dropped, flags: int) -> None:
        """A message was dropped that had those flags."""
        if not self._requests.dropped(event) and flags & NOTIFY_DROP and not flags & REQUEST:
            self.notify(event)

    def report_dropped(self, outbox: Outbox, chunks: list[Chunk], notice: str, extra: str) -> None:
        """Messages were dropped."""
        for chunk in chunks:
            for sequence in range(chunk.first, chunk.first + chunk.count):
                marker = Marker(self.address, outbox.incarnation, sequence)
                self.dropped(Dropped(notice, marker, outbox.recipient, extra), chunk.flags)

    def drop_receipt(self, outbox: Outbox, chunks: list[Chunk], receipt: pb.Receipt, notice: str) -> None:
        """Word has come that messages were dropped. Of those that were kept it counts once."""
        kept = not receipt.flags & DROP_OK and receipt.outcome != pb.OUTCOME_SHUTDOWN
        if chunks:
            self.report_dropped(outbox, chunks, notice, receipt.extra)
        elif not kept:
            chunk = Chunk(receipt.first, receipt.count, 0, receipt.flags, b"")
            self.report_dropped(outbox, [chunk], notice, receipt.extra)

    def notify(self, event: Event) -> None:
        """Something has happened that the thread may want to know."""
        if not self.ending:
            self.queue.put_internal(event)
            self.gate.wake()

    def release(self) -> None:
        """The queue is low: those who wait may go on."""
        for sender in self.gate.waiters.release():
            self._process.send_xon(self, sender)

    given_up = report_dropped
    tell = notify

    def _request_xon(self, blocker: str) -> None:
        self._process.request_xon(self, blocker)

    def _overdue(self, blocker: str) -> None:
        self.raise_alarm(ALARM_BLOCK_LIMIT, f"{self.address} waits for {blocker} no more, whose queue stays full")

    def forget_idle(self, before: float) -> None:
        """Let go of recipients to whom nothing was sent since."""
        self._recipients.forget_idle(before)

    def close(self, error: BaseException | None) -> None:
        """It has ended: nobody waits for it any more."""
        self.ending = True
        self.release()
        self.gate.close()
        self._requests.close(self.name)
        if error is None:
            self.ended.set_result(None)
        else:
            self.ended.set_exception(error)
            self.ended.exception()  # whoever calls `wait` gets it, and nobody has to


class PendingRequests:
    """Each request has a number, its correlation, which its reply has too."""

    def __init__(self) -> None:
        self._last = 0
        self._open: dict[int, tuple[Reply, MessageId, asyncio.TimerHandle]] = {}
        self._by_id: dict[MessageId, int] = {}

    def begin(self, message_id: MessageId, within: float) -> tuple[int, Reply]:
        """A request whose message will have that mark: its number, and what gets the reply.

        After so many seconds it fails with `TimeoutError`. `end` has to follow.
        """
        self._last = number = self._last + 1
        loop = asyncio.get_running_loop()
        reply: Reply = loop.create_future()
        self._open[number] = reply, message_id, loop.call_later(within, _expire, reply)
        self._by_id[message_id] = number
        return number, reply

    def end(self, number: int) -> None:
        """Nobody waits for the reply any more."""
        _, message_id, timer = self._open.pop(number)
        timer.cancel()
        del self._by_id[message_id]

    def complete(self, message: Message) -> None:
        """A reply has come. One that nobody waits for any more is let go of."""
        pending = self._open.get(message.correlation)
        if pending and not pending[0].done():
            pending[0].set_result(message)

    def dropped(self, event: Dropped) -> bool:
        """A message was dropped; whether it was a request."""
        marker = event.original_marker
        number = self._by_id.get((marker.incarnation, marker.sequence))
        if number is None:
            return False
        reply = self._open[number][0]
        if not reply.done():
            reply.set_exception(DroppedError(event))
        return True

    def close(self, name: str) -> None:
        """The thread of that name has ended."""
        for reply, _, _ in self._open.values():
            if not reply.done():
                reply.set_exception(ThreadEndedError(f"thread {name} has ended before the reply came"))


def _expire(reply: Reply) -> None:
    if not reply.done():
        reply.set_exception(TimeoutError())


class Recipient:
    """Whom a thread sends to."""

    __slots__ = ("_head", "address", "epoch", "number", "outbox", "sequence", "target", "used")

    def __init__(self, address: str, number: int) -> None:
        """`address` has its domain; `number` is the incarnation of what goes straight to the target."""
        self.address = address
        self.number = number
        self.target: Thread | None = None
        """The thread, where it is of the same process."""
        self.epoch = -1
        """Of the process, when that was found out."""
        self.outbox: Outbox | None = None
        """What is sent by way of the router; None: nothing was."""
        self.sequence = 0
        """Of the last message that went straight to the target."""
        self.used = 0.0
        """When something began to be sent by way of the router, not long ago."""
        self._head = Header("", address, 0, 0, 0)

    def head(self, sender: str, ttl: int, flags: int) -> Header:
        """The head of a message that goes straight to the target; messages of one kind have one in common."""
        head = self._head
        if head.flags != flags or head.ttl != ttl or not head.sender:
            head = self._head = Header(sender, self.address, self.number, ttl, flags)
        return head


class RecipientTable:
    """All recipients of one thread, by the addresses that it used."""

    def __init__(self, thread: Thread, process: ThreadHost) -> None:
        self.known: dict[str, Recipient] = {}
        """Whose `epoch` is that of the process are up to date."""
        self._thread = thread
        self._process = process
        self._groups: dict[str, Recipient] = {}
        self._incarnations = 0

    def find(self, address: str) -> Recipient:
        """A recipient, with or without a domain, and whether it is of this process now.

        Raises `BadNameError`, and `ThreadEndedError` when the thread has ended.
        """
        self._check()
        recipient = self.known.get(address)
        if recipient is None:
            full = qualified(check_address(address), self._process.domain)
            recipient = self.known.get(full) or Recipient(full, self._next_incarnation())
            self.known[address] = self.known[full] = recipient
        recipient.target = self._process.local(recipient.address)
        recipient.epoch = self._process.epoch
        return recipient

    def group(self, address: str) -> Recipient:
        """A group, likewise; members of this process are reached by way of the router as well."""
        self._check()
        group = self._groups.get(address)
        if group is None:
            full = qualified(check_address(address), self._process.domain)
            group = self._groups[address] = Recipient(full, 0)
        return group

    def _check(self) -> None:
        if self._thread.ended.done():
            raise ThreadEndedError(f"thread {self._thread.name} has ended: it sends nothing any more")

    def _next_incarnation(self) -> int:
        self._incarnations += 1
        if self._incarnations >= MAX_INCARNATIONS:
            raise ThreadEndedError(
                f"thread {self._thread.name} has had {self._incarnations} recipients: end it, and begin another"
            )
        return self._thread.incarnation + self._incarnations

    def outbox(self, recipient: Recipient) -> Outbox:
        """The outbox to a recipient, opened when there is none."""
        if recipient.outbox is None:
            outbox = Outbox(
                self._thread.address, recipient.address, self._next_incarnation(), self._process.settings.outbox
            )
            recipient.outbox = outbox
            self._process.outboxes.add(outbox, self._thread)
        return recipient.outbox

    def next_message_id(self, recipient: Recipient) -> tuple[int, int]:
        """Incarnation and sequence of the next message to a recipient."""
        if recipient.target is not None:
            return recipient.number, recipient.sequence + 1
        outbox = self.outbox(recipient)
        return outbox.incarnation, outbox.next

    def forget_idle(self, before: float) -> None:
        """Let go of those to whom nothing was sent since, and all of whose messages have their receipts."""
        for recipients in (self.known, self._groups):
            for address, recipient in list(recipients.items()):
                outbox = recipient.outbox
                if recipient.used < before and (outbox is None or outbox.empty):
                    del recipients[address]
                    if outbox is not None:
                        self._process.outboxes.remove(outbox)


class OutboxRegistry:
    """The outboxes of all threads, those that have ended too."""

    def __init__(self, outgoing: RequestBuffer, clock: Clock) -> None:
        self._outgoing = outgoing
        self._clock = clock
        self._outboxes: dict[int, OwnedOutbox] = {}

    def add(self, outbox: Outbox, thread: Thread) -> None:
        """A thread begins to send to somebody."""
        self._outboxes[outbox.incarnation] = outbox, thread

    def remove(self, outbox: Outbox) -> None:
        """It is used no more."""
        self._outboxes.pop(outbox.incarnation, None)

    def get(self, incarnation: int) -> OwnedOutbox | None:
        """The one of that incarnation, and whose it is."""
        return self._outboxes.get(incarnation)

    def to(self, recipients: Container[str]) -> list[OwnedOutbox]:
        """Those to one of these recipients."""
        return [owned for owned in self._outboxes.values() if owned[0].recipient in recipients]

    def rewind(self) -> None:
        """The way to the router was cut: what has no receipt is sent again."""
        for outbox, _ in self._outboxes.values():
            outbox.rewind()
            if outbox.waiting:
                self._outgoing.ready(outbox)

    def repeat(self, now: float) -> None:
        """Send again what has waited for its receipt for too long."""
        for outbox, _ in self._outboxes.values():
            if outbox.overdue(now):
                self._outgoing.ready(outbox)

    def prune(self) -> None:
        """Let go of what threads that have ended left behind."""
        finished = [outbox for outbox, owner in self._outboxes.values() if owner.ended.done() and outbox.empty]
        for outbox in finished:
            self.remove(outbox)

    def unresolved(self) -> int:
        """Messages that have no receipt."""
        return sum(outbox.messages for outbox, _ in self._outboxes.values())

    async def wait_empty(self, predicate: Callable[[Thread], bool]) -> None:
        """Wait until all that the chosen threads have sent has its receipt."""
        while any(not outbox.empty for outbox, owner in self._outboxes.values() if predicate(owner)):
            await self._clock.sleep(RECEIPT_POLL_SECONDS)
