"""The send state of one Router thread for each of its recipients: a send buffer or a load balancer."""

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
from forebay.protocols.router.endpoint.thread_state import ENDED, FINISHING, Arrival
from forebay.protocols.router.endpoint.upstream import CURRENT_UPSTREAM, NO_UPSTREAM, Upstream
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.events import Failure, undelivered
from forebay.protocols.router.flags import (
    NOTIFY_DROP,
)
from forebay.protocols.router.message import Header, Marker, Message
from forebay.protocols.router.outbox import Outbox
from forebay.protocols.router.skal import (
    DEFAULT_TTL,
)

MAX_INCARNATIONS = 2**24
"""Number of message stream IDs (incarnations) that are reserved for each Router thread.

A thread needs a separate ID for each recipient that it sends to.
"""
ECHO_SECONDS = 2.0
"""Seconds for which a process that is shutting down waits to receive a multicast that it has sent itself.

The router delivers a multicast to all group members, including those in the sending process.
"""


class SenderHost(MailboxHost, Protocol):
    """The attributes and methods of a client process that a Router thread needs in order to send messages."""

    now: float
    epoch: int
    outboxes: OutboxRegistry

    def local_members(self, group: str, name: str | None = None) -> Sequence[Mailbox]:
        """Return the Router threads of this process that are members of a group.

        If `name` is given, return only the members whose filters accept that message name.
        """


class Recipient:
    """What a Router thread needs for sending to one address, such as its send buffer and sequence number."""

    __slots__ = ("address", "epoch", "head", "number", "outbox", "sequence", "target", "used")

    def __init__(self, sender: str, address: str, number: int) -> None:
        """Create the state for sending from the address `sender` to `address`, both with their domains.

        `number` is the message stream ID to use if the recipient is in the same process.
        """
        self.address = address
        self.number = number
        self.target: Mailbox | None = None
        """The recipient's thread, if it is in the same process."""
        self.epoch = -1
        """The value of `Process.epoch` when the recipient was last looked up among the local Router threads.

        If the two values differ, the threads have changed and `target` may be outdated.
        """
        self.outbox: Outbox | None = None
        """The send buffer for messages that go to this recipient through the router; None until one is sent."""
        self.sequence = 0
        """Sequence number of the last message that was delivered to this recipient within the same process."""
        self.used = 0.0
        """Approximate time of the last send through the router."""
        self.head = Header(sender, address, number, DEFAULT_TTL, NOTIFY_DROP)
        """A cached header for the messages that are delivered to this recipient within the same process.

        It is cached because consecutive messages usually have identical headers.
        """

    def threads(self) -> list[str]:
        """Return the recipient's address as a list of one item, for use by deadlock detection."""
        return [self.address]


class _Group(Recipient):
    """A thread's send state for the multicasts to one group."""

    __slots__ = ("echoed", "upstreams")

    def __init__(self, sender: str, address: str) -> None:
        super().__init__(sender, address, 0)
        self.echoed = 0
        """The sequence number of this sender's latest multicast that came back from the router.

        Multicasts pass through the router even for group members in the sender's own process.
        """
        self.upstreams: dict[int, Upstream] = {}
        """The Router threads of this process whose handlers caused each multicast, by its sequence number.

        Only multicasts that are sent while the process shuts down are recorded.
        """


class RecipientTable:
    """The recipients to which one Router thread has sent messages, by address."""

    def __init__(self, thread: OutcomeReporter, process: SenderHost, requests: PendingRequests) -> None:
        self._requests = requests
        self.known: dict[str, Recipient] = {}
        """The send state for each recipient, by address.

        An entry must be looked up again if its `epoch` differs from the process's, because endpoints have then been
        added to or removed from the process.
        """
        self._thread = thread
        self._process = process
        self._groups: dict[str, _Group] = {}
        self._group_outboxes: dict[int, _Group] = {}
        """The state for multicasting to each group, by the ID of the message stream that goes to the group."""
        self._balancers: dict[tuple[str, str, Upstream], Balancer] = {}
        """This sender's load balancers, keyed by (group, message name, upstream).

        "Upstream" is the set of this process's endpoints whose handlers led to the messages. It matters only during a
        shutdown, when an endpoint must not receive a message that it has caused itself.
        """
        self._incarnations = 0

    @property
    def empty(self) -> bool:
        """Whether all outgoing messages of this Router thread have been acknowledged or have failed."""
        outboxes = (
            recipient.outbox for table in (self.known, self._groups) for recipient in table.values() if recipient.outbox
        )
        return all(outbox.empty for outbox in outboxes) and all(balancer.empty for balancer in self._balancers.values())

    def find(self, address: str) -> Recipient:
        """Return the send state for the recipient at `address`, creating it if necessary.

        This also looks up again whether the recipient runs in this process. Raises `BadNameError` or
        `ThreadEndedError`.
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
        """Return the send state for multicasts to the group at `address`, creating it if necessary.

        Multicasts always pass through the router, even to members in this process.
        """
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
        """Record that the router delivered this sender's multicasts, up to `sequence`, back to this process.

        `incarnation` identifies the stream of multicasts to one group.
        """
        if group := self._group_outboxes.get(incarnation):
            group.echoed = max(group.echoed, sequence)

    def upstream_of_multicast(self, message: Message) -> Upstream:
        """Return the endpoints of this process whose handlers led to a multicast, including its sender.

        During a shutdown, these endpoints refuse the multicast, so that a message loop cannot keep the process running.
        """
        group = self._group_outboxes.get(message.head.incarnation)
        upstream = group.upstreams.get(message.sequence, NO_UPSTREAM) if group else NO_UPSTREAM
        return upstream | {self._thread}

    def has_local_multicasts(self) -> bool:
        """Return whether another endpoint of this process has yet to receive a multicast from this sender.

        Such multicasts travel to the router and back, so a shutdown has to wait for them. The multicasts to a group no
        longer count `ECHO_SECONDS` after the last of them was sent.
        """
        upstream: Upstream = frozenset({self._thread})
        for group in self._groups.values():
            is_recent = self._process.now - group.used < ECHO_SECONDS
            if is_recent and group.outbox and group.echoed < group.outbox.next - 1:
                members = self._process.local_members(group.address)
                if any(member.accepts(Arrival.LOCAL, upstream) for member in members):
                    return True
        return False

    def balancer(self, address: str, name: str) -> Balancer:
        """Return the load balancer for messages called `name` to the group at `address`, or create it."""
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
            balancer.on_failed = partial(self._report_job, balancer.incarnation, group)
            balancer.on_request_handled = self._requests.expect
            if thread.ending:
                balancer.is_last_resort = self._is_local
            self._balancers[address, name, upstream] = balancer
            process.outboxes.balancers[balancer.incarnation] = balancer, thread
        return balancer

    def _report_job(self, incarnation: int, group: str, sequence: int, flags: int, failure: Failure) -> None:
        self._thread.dropped(undelivered(failure, Marker(self._thread.address, incarnation, sequence), group), flags)

    def prefer_other_processes(self) -> None:
        """Make load-balanced messages go to group members in other processes where possible.

        This is called when this process begins to shut down.
        """
        for balancer in self._balancers.values():
            balancer.is_last_resort = self._is_local

    def has_remote_member_for(self, job: Message) -> bool:
        """Return whether a group member in another process could take the load-balanced message `job`."""
        balancers = (balancer for balancer in self._balancers.values() if balancer.uses(job.head.incarnation))
        return any(balancer.has_member_except(self._is_local) for balancer in balancers)

    def _is_local(self, address: str) -> bool:
        return self._process.local(address) is not None

    def upstream_of(self, parcel: pb.Parcel) -> Upstream:
        """Return this sender and the endpoints of its process whose handlers led to a load-balanced message.

        `parcel` contains the message, or is the search for a group member to take it. During a shutdown, these
        endpoints refuse the message, so that a message loop cannot keep the process running.
        """
        found = (
            upstream for (_, _, upstream), balancer in self._balancers.items() if balancer.uses(parcel.incarnation)
        )
        return next(found, NO_UPSTREAM) | {self._thread}

    def has_local_jobs(self) -> bool:
        """Return whether an endpoint of this process could still get a load-balanced message from this sender.

        That is so if the sender has unfinished messages for a group, and an endpoint of this process is in that group
        and still accepts them.
        """
        for (group, name, upstream), balancer in self._balancers.items():
            for member in self._process.local_members(group, name):
                if not balancer.empty and member.accepts(Arrival.LOCAL, upstream | {self._thread}):
                    return True
        return False

    def _check(self) -> None:
        if self._thread.state is ENDED:
            raise ThreadEndedError(f"thread {self._thread.name} has ended and cannot send")

    def _next_incarnation(self) -> int:
        self._incarnations += 1
        if self._incarnations >= MAX_INCARNATIONS:
            raise ThreadEndedError(
                f"thread {self._thread.name} has had too many recipients ({self._incarnations}): start a new one"
            )
        return self._thread.incarnation + self._incarnations

    def outbox(self, recipient: Recipient) -> Outbox:
        """Return the buffer (outbox) for this sender's unacknowledged messages to a recipient, or create it."""
        if recipient.outbox is None:
            recipient.outbox = self.open_outbox(recipient.address, "")
        return recipient.outbox

    def open_outbox(self, recipient: str, group: str) -> Outbox:
        """Create and register a buffer (outbox) for this sender's unacknowledged messages to `recipient`."""
        settings = self._process.settings.outbox
        outbox = Outbox(self._thread.address, recipient, self._next_incarnation(), settings, group)
        outbox.on_reopened = self._thread.gate.received
        self._process.outboxes.add(outbox, self._thread)
        return outbox

    def close_outbox(self, outbox: Outbox) -> None:
        """Remove a send buffer (outbox) from the process's registry of send buffers."""
        self._process.outboxes.remove(outbox)

    def next_message_id(self, recipient: Recipient) -> tuple[int, int]:
        """Return the stream ID (incarnation) and sequence number of the next message to a recipient."""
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
