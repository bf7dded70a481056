"""The recipients of one thread, each with its outbox or balancer."""

from collections.abc import Sequence
from functools import partial
from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import MAX_NAME_LENGTH, check_address, qualified
from forebay.protocols.router.endpoint.balancer import Balancer
from forebay.protocols.router.endpoint.errors import ThreadEndedError
from forebay.protocols.router.endpoint.mailbox import Mailbox, MailboxHost
from forebay.protocols.router.endpoint.outbox_registry import OutboxRegistry
from forebay.protocols.router.endpoint.outcome_reporter import OutcomeReporter
from forebay.protocols.router.endpoint.pending_requests import PendingRequests
from forebay.protocols.router.endpoint.thread_state import FINISHING, Arrival
from forebay.protocols.router.endpoint.upstream import CURRENT_UPSTREAM, NO_UPSTREAM, Upstream
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.flags import (
    NOTIFY_DROP,
)
from forebay.protocols.router.message import Header, Message
from forebay.protocols.router.outbox import Outbox
from forebay.protocols.router.skal import (
    DEFAULT_TTL,
)

MAX_INCARNATIONS = 2**24
"""Incarnation numbers reserved for one thread's recipients."""
ECHO_SECONDS = 2.0
"""Time after which a multicast that has not come back to the members in its own process counts as lost."""


class SenderHost(MailboxHost, Protocol):
    """The part of `Process` that a thread uses to send."""

    now: float
    epoch: int
    outboxes: OutboxRegistry

    def local_members(self, group: str, name: str | None = None) -> Sequence[Mailbox]:
        """Return a group's members in this process, or only those that get messages of one name."""


class Recipient:
    """A thread's send state for one recipient."""

    __slots__ = ("address", "epoch", "head", "number", "outbox", "sequence", "target", "used")

    def __init__(self, sender: str, address: str, number: int) -> None:
        """Both addresses include the domain. `number` is the incarnation of locally delivered messages."""
        self.address = address
        self.number = number
        self.target: Mailbox | None = None
        """The recipient's thread, if it is in the same process."""
        self.epoch = -1
        """The process's epoch when `target` was resolved."""
        self.outbox: Outbox | None = None
        """Messages sent through the router; None before the first."""
        self.sequence = 0
        """Sequence number of the last locally delivered message."""
        self.used = 0.0
        """Approximate time of the last send through the router."""
        self.head = Header(sender, address, number, DEFAULT_TTL, NOTIFY_DROP)
        """Header of the last locally delivered message, which the next one can usually share."""

    def threads(self) -> list[str]:
        """Return the recipient's address."""
        return [self.address]


class _Group(Recipient):
    """A thread's send state for the multicasts to one group."""

    __slots__ = ("echoed", "upstreams")

    def __init__(self, sender: str, address: str) -> None:
        super().__init__(sender, address, 0)
        self.echoed = 0
        """Sequence number of the last message that has come back from the router."""
        self.upstreams: dict[int, Upstream] = {}
        """By sequence number, for the messages that were sent while finishing."""


class RecipientTable:
    """The recipients of one thread, by the addresses that it has used."""

    def __init__(self, thread: OutcomeReporter, process: SenderHost, requests: PendingRequests) -> None:
        self._requests = requests
        self.known: dict[str, Recipient] = {}
        """An entry is current if its `epoch` equals that of the process."""
        self._thread = thread
        self._process = process
        self._groups: dict[str, _Group] = {}
        self._group_outboxes: dict[int, _Group] = {}
        """The same groups, by the incarnations of their outboxes."""
        self._balancers: dict[tuple[str, str, Upstream], Balancer] = {}
        """By group, message name, and the upstream before this thread, which decides who may take the messages."""
        self._incarnations = 0

    @property
    def empty(self) -> bool:
        """Whether every message has a receipt."""
        outboxes = (each.outbox for table in (self.known, self._groups) for each in table.values() if each.outbox)
        return all(outbox.empty for outbox in outboxes) and all(each.empty for each in self._balancers.values())

    def find(self, address: str) -> Recipient:
        """Return the recipient for an address, resolving whether it is local.

        Raises `BadNameError` or `ThreadEndedError`.
        """
        self._check()
        recipient = self.known.get(address)
        if recipient is None:
            full = qualified(check_address(address), self._process.domain)
            recipient = self.known.get(full) or Recipient(self._thread.address, full, self._next_incarnation())
            self.known[address] = self.known[full] = recipient
        recipient.target = self._process.local(recipient.address)
        recipient.epoch = self._process.epoch
        return recipient

    def group(self, address: str) -> Recipient:
        """Return the recipient for a group. Even local members are reached through the router."""
        self._check()
        group = self._groups.get(address)
        if group is None:
            full = qualified(check_address(address), self._process.domain)
            group = self._groups[address] = _Group(self._thread.address, full)
            self._group_outboxes[self.outbox(group).incarnation] = group
        if self._thread.state is FINISHING and self._process.local_members(address):
            self._thread.check_local_send()
            group.upstreams[self.outbox(group).next] = CURRENT_UPSTREAM.get()
        return group

    def note_echo(self, incarnation: int, sequence: int) -> None:
        """Record that the multicasts up to a sequence number have come back from the router."""
        if group := self._group_outboxes.get(incarnation):
            group.echoed = max(group.echoed, sequence)

    def upstream_of_multicast(self, message: Message) -> Upstream:
        """Return the upstream of a multicast that the thread has sent."""
        group = self._group_outboxes.get(message.head.incarnation)
        upstream = group.upstreams.get(message.sequence, NO_UPSTREAM) if group else NO_UPSTREAM
        return upstream | {self._thread}

    def has_local_multicasts(self) -> bool:
        """Return whether multicasts are on their way to another thread of this process."""
        upstream: Upstream = frozenset({self._thread})
        for group in self._groups.values():
            is_recent = self._process.now - group.used < ECHO_SECONDS
            if is_recent and group.outbox and group.echoed < group.outbox.next - 1:
                members = self._process.local_members(group.address)
                if any(member.accepts(Arrival.LOCAL, upstream) for member in members):
                    return True
        return False

    def balancer(self, address: str, name: str) -> Balancer:
        """Return the balancer for messages of one name to a group."""
        self._check()
        upstream = NO_UPSTREAM
        if self._thread.state is FINISHING and self._process.local_members(address, name):
            self._thread.check_local_send()
            upstream = CURRENT_UPSTREAM.get() - {self._thread}
        balancer = self._balancers.get((address, name, upstream))
        if balancer is None:
            if len(name) > MAX_NAME_LENGTH:
                raise BadNameError(
                    f"invalid name of {len(name)} characters for a load-balanced message: use at most {MAX_NAME_LENGTH}"
                )
            thread, process = self._thread, self._process
            group = qualified(check_address(address), process.domain)
            probe = pb.Parcel(
                sender=thread.address, recipient=group, incarnation=self._next_incarnation(), probe_name=name
            )
            balancer = Balancer(probe, self, process.outgoing, process.settings, process.clock)
            balancer.on_progress = partial(thread.gate.received, balancer)
            balancer.on_request_handled = self._requests.expect
            if thread.ending:
                balancer.is_last_resort = self._is_local
            self._balancers[address, name, upstream] = balancer
            process.outboxes.balancers[balancer.incarnation] = balancer, thread
        return balancer

    def prefer_other_processes(self) -> None:
        """Give this process's own members only the jobs that nobody else can take, because it is ending."""
        for balancer in self._balancers.values():
            balancer.is_last_resort = self._is_local

    def has_remote_member_for(self, job: Message) -> bool:
        """Return whether another process has an active member for a job that the thread has sent."""
        balancers = (each for each in self._balancers.values() if each.uses(job.head.incarnation))
        return any(balancer.has_member_except(self._is_local) for balancer in balancers)

    def _is_local(self, address: str) -> bool:
        return self._process.local(address) is not None

    def upstream_of(self, parcel: pb.Parcel) -> Upstream:
        """Return the upstream of a load-balanced parcel or a probe that the thread has sent."""
        found = (upstream for (_, _, upstream), each in self._balancers.items() if each.uses(parcel.incarnation))
        return next(found, NO_UPSTREAM) | {self._thread}

    def has_local_jobs(self) -> bool:
        """Return whether a thread of this process may still get load-balanced messages. Others can return theirs."""
        for (group, name, upstream), balancer in self._balancers.items():
            for member in self._process.local_members(group, name):
                if not balancer.empty and member.accepts(Arrival.LOCAL, upstream | {self._thread}):
                    return True
        return False

    def _check(self) -> None:
        if self._thread.ended.done():
            raise ThreadEndedError(f"thread {self._thread.name} has ended and cannot send")

    def _next_incarnation(self) -> int:
        self._incarnations += 1
        if self._incarnations >= MAX_INCARNATIONS:
            raise ThreadEndedError(
                f"thread {self._thread.name} has had too many recipients ({self._incarnations}): start a new one"
            )
        return self._thread.incarnation + self._incarnations

    def outbox(self, recipient: Recipient) -> Outbox:
        """Return the outbox of a recipient, creating it if needed."""
        if recipient.outbox is None:
            recipient.outbox = self.open_outbox(recipient.address, "")
        return recipient.outbox

    def open_outbox(self, recipient: str, group: str) -> Outbox:
        """Create and register an outbox."""
        settings = self._process.settings.outbox
        outbox = Outbox(self._thread.address, recipient, self._next_incarnation(), settings, group)
        outbox.on_reopened = self._thread.gate.received
        self._process.outboxes.add(outbox, self._thread)
        return outbox

    def close_outbox(self, outbox: Outbox) -> None:
        """Unregister an outbox."""
        self._process.outboxes.remove(outbox)

    def next_message_id(self, recipient: Recipient) -> tuple[int, int]:
        """Return the incarnation and sequence number of the next message to a recipient."""
        if recipient.target is not None:
            return recipient.number, recipient.sequence + 1
        outbox = self.outbox(recipient)
        return outbox.incarnation, outbox.next

    def forget_idle(self, before: float) -> None:
        """Discard recipients that were last used before `before` and have no unacknowledged messages."""
        for recipients in (self.known, self._groups):
            for address, recipient in list(recipients.items()):
                outbox = recipient.outbox
                if recipient.used < before and (outbox is None or outbox.empty):
                    del recipients[address]
                    if outbox is not None:
                        self._group_outboxes.pop(outbox.incarnation, None)
                        self.close_outbox(outbox)
        for key, balancer in list(self._balancers.items()):
            if balancer.used < before and balancer.empty:
                del self._balancers[key]
                self._process.outboxes.remove_balancer(balancer)
