"""The router's state for one connected client process: its Router threads, requests and responses."""

import secrets
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Any

from forebay.api.access.roles import RECEIVER
from forebay.common.clock import wall_ms
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import MAX_ADDRESS_LENGTH, MAX_NAME_LENGTH, check_name, split
from forebay.protocols.router.endpoint.request_buffer import MAX_ITEMS
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.liveness import HeartbeatTerms, transfer_seconds
from forebay.protocols.router.message import ENVELOPE_BYTES, MAX_MESSAGE_BYTES
from forebay.protocols.router.outbox import PARCEL_MESSAGES
from forebay.protocols.router.skal import (
    ALARM_BAD_GROUP,
    ALARM_BAD_PARCEL,
    ALARM_DUPLICATE_THREAD,
    ALARM_PROCESS_CRASHED,
    ALARM_WRONG_SENDER,
    DROP_TOO_LARGE,
    DROP_UNREADABLE,
    MAX_COMMENT_LENGTH,
    NOTICES,
)
from forebay.router.backlog import ThreadId
from forebay.router.output_queue import MAX_UNREAD_RECEIPTS
from forebay.router.registry import ThreadRecord
from forebay.router.role_filter import RoleFilter
from forebay.router.switch import Switch

_SENDER, _RECIPIENT = attrgetter("sender"), attrgetter("recipient")

LINK_CLOSED = "link closed"
NO_HEARTBEAT = "no heartbeat"
MAX_OBITUARY_THREADS = 5000
"""Maximum number of Router threads that one crash notice lists.

A longer list is split into several notices, so that each fits into gRPC's default message size limit.
"""
HEARTBEAT_DUE = 0.75
"""The fraction of the heartbeat interval for which a client may be sent nothing before it gets a heartbeat.

The rest of the interval allows for the delay until the router's next periodic check.
"""


class Attachment:
    """The router's side of one connected client process.

    It does no I/O: `AttachStream` passes requests in and takes responses out.
    """

    def __init__(self, switch: Switch, hello: pb.Hello, principals: Sequence[str]) -> None:
        """Attach the process that sent `hello`. `principals` are the names in its certificate; empty without TLS."""
        self.process = hello.process
        self.incarnation = hello.incarnation
        self.principals = tuple(principals)
        self.output_queue = switch.output_queue(hello.process)
        # An earlier crash happened before the process started, or another router has reported it.
        self.output_queue.crashes_since = switch.clock.monotonic()
        self.threads: dict[str, int] = {}
        """The client process's registered Router threads, as a map from name to unique ID (incarnation)."""
        self.since_ms = wall_ms(switch.clock)
        self.last_heard = switch.clock.monotonic()
        """The monotonic time at which the client last showed that it is alive, for the heartbeat timeout.

        When the client announces a large request, this is moved into the future by the time allowed for the transfer.
        """
        self.terms = switch.settings.heartbeat_terms
        """The heartbeat settings that the process was last sent."""
        self.interval = self.terms.interval
        """The heartbeat interval that the client process is known to use.

        After a change of the router's setting, this is the former interval until the client confirms the new one.
        """
        self.transport = ""
        """The kind of connection that the client process uses, or "" if the process runs inside the router."""
        self.postponed_bytes: Callable[[], int] = int
        """Returns the size of a request that the router has chosen not to read yet, or 0."""
        self.on_close: Callable[[], None] = lambda: None
        self.monitored = True
        """Whether the client process must send heartbeats.

        It is False for a client that runs inside the router itself.
        """
        self.over = False
        """Whether this connection has ended, for example because the client has left, crashed or reconnected."""
        self.left = False
        """Whether the process has left cleanly."""
        self._switch = switch
        self._domain = switch.settings.domain
        self._role: RoleFilter | None = None
        self._joined: set[tuple[str, str]] = set()
        """The process's group memberships, as (group, thread) pairs."""
        self._rejoining: list[pb.Membership] = []
        """The group memberships that a reconnecting client process has sent so far.

        They are collected here when the complete list takes several requests.
        """
        self._registrations: list[pb.Registration] = []
        self._holds_broadcasts = switch.has_spill
        self._awaits_stop = True
        self._stop_due = False
        self._beat = False
        self._welcome_due = False
        self._last_sent = self.last_heard
        self._parts: dict[str, Callable[[Any], None]] = {
            "births": self._births,
            "memberships": self._memberships,
            "freight": self._freight,
            "alarms": self._alarms,
            "deaths": self._deaths,
            "leaving": self._leaving,
            "heartbeat_ms": self._heartbeat_confirmed,
            "next_bytes": self._announced,
            "dropped": self._dropped,
            "hold_broadcasts": self._hold_broadcasts,
            "held_tickets": self._held_tickets,
            "stopped": self._stopped,
        }
        switch.output_queues.add(self.output_queue)

    @property
    def backlogged(self) -> bool:
        """Whether so many responses are unread that the router must stop reading the process's requests."""
        return self.output_queue.backlogged or len(self._registrations) >= MAX_UNREAD_RECEIPTS

    def handle(self, request: pb.AttachRequest) -> None:
        """Handle a request from the process."""
        self.last_heard = self._switch.clock.monotonic()
        if self._rejoining and not request.memberships:
            self._memberships(())
        # ListFields returns only the fields that are set, in field number order.
        for part, value in request.ListFields():
            if handle := self._parts.get(part.name):
                handle(value)

    def _births(self, births: Iterable[pb.Birth]) -> None:
        for birth in births:
            self._birth(birth)

    def _memberships(self, memberships: Sequence[pb.Membership]) -> None:
        """Apply the client's requests to join and leave groups.

        A client that has reconnected may need several requests to restore all its memberships. These are collected and
        applied together, because the broadcasts that the client missed are replayed only once for all its endpoints.
        """
        switch = self._switch
        changes = [*self._rejoining, *memberships]
        may_continue = len(memberships) == MAX_ITEMS and memberships[-1].rejoin
        if may_continue and switch.unknown_recipients.is_recovering and len(changes) < switch.settings.max_groups:
            self._rejoining = changes
            return
        self._rejoining = []
        rejoined = {change.group for change in changes if change.rejoin and not self._has_members(change.group)}
        for membership in changes:
            self._membership(membership)
        for group in filter(self._has_members, rejoined):
            switch.replay_broadcasts(group, self.output_queue)

    def _has_members(self, group: str) -> bool:
        return self._switch.groups.members_at(group, self.output_queue) > 0

    def _alarms(self, alarms: Iterable[pb.Alarm]) -> None:
        for alarm in alarms:
            self._alarm(alarm)

    def _deaths(self, names: Iterable[str]) -> None:
        ended = set()
        for name in names:
            if self.threads.pop(name, None) is not None:
                self._switch.remove_thread(name, self.output_queue)
                self._switch.unknown_recipients.ended([name])
                ended.add(name)
        self._joined = {joined for joined in self._joined if joined[1] not in ended}

    def _leaving(self, leaving: bool) -> None:
        self.left = True
        self._switch.unknown_recipients.ended(self.threads)
        self.close()

    def request_stop(self) -> None:
        """Ask the client process to stop sending, because the router is shutting down."""
        self._stop_due = self._beat = True
        self.output_queue.wake()

    def _stopped(self, stopped: bool) -> None:
        self._awaits_stop = False

    @property
    def is_quiet(self) -> bool:
        """Whether a stopping router can close this connection without losing traffic.

        That is assumed if the connection has ended, or if the in-memory output queue is empty and the router is not
        waiting for the client to stop sending. Spilled messages and buffered broadcasts are not considered.
        """
        return self.over or (self.output_queue.is_empty and not self._awaits_stop)

    def _heartbeat_confirmed(self, milliseconds: int) -> None:
        if milliseconds == self.welcome().heartbeat_ms:
            self.interval = self.terms.interval

    def _announced(self, nbytes: int) -> None:
        self.last_heard += transfer_seconds(nbytes)

    def _dropped(self, counts: Mapping[str, int]) -> None:
        for notice in NOTICES:
            if notice in counts:
                self._switch.count(notice, counts[notice])

    def _hold_broadcasts(self, threads: Mapping[str, bool]) -> None:
        for name, held in threads.items():
            if self._holds_broadcasts and name in self.threads:
                self._switch.held_broadcasts.set_held(self.output_queue, ThreadId(name, self.threads[name]), held=held)

    def _held_tickets(self, tickets: Mapping[str, int]) -> None:
        for name, ticket in tickets.items():
            self._switch.held_broadcasts.confirm(self.output_queue, name, ticket)

    def _birth(self, birth: pb.Birth) -> None:
        state, problem = self._validate(birth.name, birth.incarnation)
        if state == pb.REGISTRATION_STATE_REGISTERED:
            self.threads[birth.name] = birth.incarnation
            since_ms = wall_ms(self._switch.clock)
            if earlier := self._switch.registry.entries.get(birth.name):
                since_ms = max(since_ms, earlier.since_ms + 1)  # the later one wins, and clocks may differ
            self._switch.add_thread(
                ThreadRecord(
                    birth.name,
                    birth.incarnation,
                    self.output_queue,
                    self.process,
                    self._switch.settings.router,
                    since_ms,
                )
            )
            if self._holds_broadcasts:
                thread = ThreadId(birth.name, birth.incarnation)
                self._switch.held_broadcasts.resume(self.output_queue, thread, had_backlog=birth.has_backlog)
        self.register(birth.name[: MAX_NAME_LENGTH + 1], birth.incarnation, state, problem)

    def _validate(self, name: str, incarnation: int) -> tuple[pb.RegistrationState, str]:
        switch = self._switch
        try:
            check_name("thread", name)
        except BadNameError as error:
            return pb.REGISTRATION_STATE_INVALID, str(error)
        if not switch.settings.may_use(self.principals, name):
            return pb.REGISTRATION_STATE_DENIED, self._denied(name)
        # The same incarnation means the same thread, whose process has failed over from another router.
        if (known := switch.registry.entries.get(name)) and known.incarnation != incarnation:
            return pb.REGISTRATION_STATE_TAKEN, self._taken(name, known)
        if not known and len(switch.registry) >= switch.settings.max_threads:
            problem = f"the domain has {len(switch.registry)} threads, the maximum: stop some, or raise spec.maxThreads"
            switch.refusals.record("TOO_MANY_THREADS", problem, self.process)
            return pb.REGISTRATION_STATE_FULL, problem
        return pb.REGISTRATION_STATE_REGISTERED, ""

    def _denied(self, name: str) -> str:
        principal = ", ".join(self.principals) or "a process without a certificate"
        problem = f"{principal} may not use the name {name}: add a rule to the Router's spec.names"
        self._switch.refusals.record("NAME_DENIED", problem, self.process)
        return problem

    def revoke_names(self) -> None:
        """Unregister this client's Router threads whose names it may no longer use under the router's name rules."""
        revoked = {name for name in self.threads if not self._switch.settings.may_use(self.principals, name)}
        self._revoke({name: self._denied(name) for name in revoked})

    def restrict(self, denied: frozenset[str]) -> None:
        """Set the operations, such as sending or receiving, that the client process's role denies.

        If it may not receive, its Router threads that have joined groups are removed.
        """
        if denied == (self._role.denied if self._role else frozenset()):
            return
        self._role = RoleFilter(self._switch, self.process, self.principals, denied) if denied else None
        self._refuses_members({thread for _, thread in self._joined if thread in self.threads})

    def _refuses_members(self, threads: Iterable[str]) -> bool:
        """Return whether the access role of the client process forbids it to join groups.

        If so, the Router threads in `threads` are unregistered, because the protocol has no way to refuse only the
        join.
        """
        if self._role is None or self._role.may_receive:
            return False
        self._revoke({name: self._role.refuse("join groups", RECEIVER) for name in threads})
        return True

    def _revoke(self, problems: Mapping[str, str]) -> None:
        """Unregister some of this client's endpoints, and tell the client why.

        `problems` maps each endpoint's name to the reason.
        """
        self._switch.unknown_recipients.ended(problems)
        for name, problem in problems.items():
            self._switch.remove_thread(name, self.output_queue)
            self.register(name, self.threads.pop(name), pb.REGISTRATION_STATE_DENIED, problem)
        self._joined = {joined for joined in self._joined if joined[1] not in problems}

    def _taken(self, name: str, known: ThreadRecord) -> str:
        address = f"{name}@{self._domain}"
        problem = f"a thread {address} runs in process {known.process} at router {known.router}: choose another name"
        comment = f"process {self.process} tried to register {address}, which runs in process {known.process}"
        self._switch.alarms.raise_(ALARM_DUPLICATE_THREAD, address, pb.SEVERITY_WARNING, comment)
        return problem

    def register(self, name: str, incarnation: int, state: pb.RegistrationState, problem: str = "") -> None:
        """Queue a response that tells the client process whether its Router thread `name` is registered."""
        self._registrations.append(pb.Registration(name=name, incarnation=incarnation, state=state, problem=problem))
        self.output_queue.wake()

    def evict(self, name: str, problem: str) -> None:
        """Unregister this client's endpoint `name`, because another router registered the same name earlier.

        `problem` is the explanation that is sent to the client.
        """
        incarnation = self.threads.pop(name, 0)
        self._switch.held_broadcasts.detach(self.output_queue, name)
        self._switch.remove_thread(name, self.output_queue)
        self.register(name, incarnation, pb.REGISTRATION_STATE_TAKEN, problem)

    def _membership(self, membership: pb.Membership) -> None:
        switch, thread, group = self._switch, membership.thread, membership.group
        if thread not in self.threads:
            return
        if membership.leave:
            switch.leave(group, thread, self.output_queue)
            self._joined.discard((group, thread))
        elif self._refuses_members([thread]):
            return
        elif is_group(group) and len(self._joined) < switch.settings.max_groups:
            switch.join(group, thread, self.output_queue)
            self._joined.add((group, thread))
        else:
            comment = (
                f"{thread}@{self._domain} cannot join {group[:MAX_NAME_LENGTH]!r}: invalid name or too many groups"
            )
            switch.alarms.raise_(ALARM_BAD_GROUP, f"{self.process}@{self._domain}", pb.SEVERITY_WARNING, comment)

    def _freight(self, freight: pb.Freight) -> None:
        switch, role = self._switch, self._role
        for part, value in freight.ListFields():
            if part.name == "parcels":
                parcels = [parcel for parcel in value if self._admits(parcel)]
                switch.parcels(filter(role.admits_sent, parcels) if role else parcels, self.output_queue)
            elif part.name == "signals":
                switch.signals(self._answers(value, _SENDER))
            elif part.name == "receipts":
                switch.receipts(self._answers(role.receipts(value) if role else value, _RECIPIENT))

    def _admits(self, parcel: pb.Parcel) -> bool:
        """Validate a batch of messages from the client, and return whether it may be forwarded.

        It is dropped if its sender address does not belong to the client, or if it is too large or malformed for the
        next hop.
        """
        name, domain = split(parcel.sender[: MAX_ADDRESS_LENGTH + 1])
        if name not in self.threads or domain != self._domain:
            self._wrong_sender(parcel.sender)
            return False
        size = len(parcel.messages)
        if size > MAX_MESSAGE_BYTES:
            self._reject(parcel, DROP_TOO_LARGE, f"the parcel has {size} bytes, above the limit of {MAX_MESSAGE_BYTES}")
        elif parcel.count > size:
            problem = f"the parcel's count is {parcel.count}, but its messages have {size} bytes"
            parcel.count = min(parcel.count, PARCEL_MESSAGES)
            self._reject(parcel, DROP_UNREADABLE, problem)
        elif len(parcel.recipient) + len(parcel.group) + len(parcel.probe_name) > MAX_ADDRESS_LENGTH + MAX_NAME_LENGTH:
            parcel.recipient = parcel.recipient[:MAX_ADDRESS_LENGTH]
            self._reject(parcel, DROP_UNREADABLE, "the parcel's recipient, group or probe_name is too long")
        else:
            return True
        return False

    def _reject(self, parcel: pb.Parcel, notice: str, problem: str) -> None:
        parcel.ClearField("messages")
        self._switch.drop(parcel, pb.OUTCOME_NO_RECIPIENT, problem, notice)
        comment = f"a parcel from {parcel.sender} was rejected: {problem}"
        self._switch.alarms.raise_(ALARM_BAD_PARCEL, f"{self.process}@{self._domain}", pb.SEVERITY_WARNING, comment)

    def _answers[T: (pb.Receipt, pb.Signal)](self, items: Iterable[T], address: Callable[[T], str]) -> list[T]:
        """Filter the client's acknowledgements or signals, and return those that may be forwarded.

        An item is dropped, and an alarm is raised, if the client is not allowed to use the source address that
        `address` returns for it. Oversized items are dropped too.
        """
        own: list[T] = []
        for item in items:
            claimed = address(item)
            name, domain = split(claimed[: MAX_ADDRESS_LENGTH + 1])
            if domain != self._domain or not (name in self.threads or self._is_vacant(name)):
                self._wrong_sender(claimed)
            elif item.ByteSize() <= ENVELOPE_BYTES:
                own.append(item)
        return own

    def _is_vacant(self, name: str) -> bool:
        """Return whether an endpoint name is unregistered and this client would be allowed to use it.

        Acknowledgements and signals from such a name are accepted, because they may come from one of the client's
        endpoints that has just ended.
        """
        return name not in self._switch.registry.entries and self._switch.settings.may_use(self.principals, name)

    def _wrong_sender(self, address: str) -> None:
        comment = f"process {self.process} sent as {address[:MAX_ADDRESS_LENGTH]}, which is not one of its threads"
        self._switch.alarms.raise_(ALARM_WRONG_SENDER, f"{self.process}@{self._domain}", pb.SEVERITY_WARNING, comment)

    def _alarm(self, alarm: pb.Alarm) -> None:
        """Raise or clear an alarm as the client process requests.

        The router sets the alarm's time itself. If the alarm's origin is not one of the client's endpoints, it is
        replaced with the address of the client process.
        """
        alarm.ClearField("time")
        if not 0 < len(alarm.name) <= MAX_NAME_LENGTH:
            return
        alarm.comment = alarm.comment[:MAX_COMMENT_LENGTH]
        if split(alarm.origin)[0] not in self.threads:
            alarm.origin = f"{self.process}@{self._domain}"
        self._switch.alarms.change(alarm)

    def welcome(self) -> pb.Welcome:
        """Build the `Welcome` message, which tells a client the router's name, domain and heartbeat settings."""
        return pb.Welcome(
            domain=self._domain,
            router=self._switch.settings.router,
            heartbeat_ms=round(self.terms.interval * 1000),
            missed_heartbeats=self.terms.missed,
            holds_broadcasts=self._holds_broadcasts,
        )

    def beat(self, now: float, terms: HeartbeatTerms) -> None:
        """Queue a heartbeat for the client process if nothing was sent to it for most of an interval.

        If the settings have changed, queue a `Welcome` message with the new ones.
        """
        if terms != self.terms:
            self.terms, self._welcome_due = terms, True
        if self._switch.has_spill and not self._holds_broadcasts:
            self._holds_broadcasts = self._welcome_due = True
        if self._welcome_due or now - self._last_sent >= HEARTBEAT_DUE * min(self.interval, terms.interval):
            self._beat = True
            self.output_queue.wake()

    @property
    def has_backlog(self) -> bool:
        """Whether any traffic is waiting to be routed to the client process, either in memory or spilled to Redis."""
        return (
            not self.output_queue.is_empty
            or self.output_queue.spilling
            or self.output_queue in self._switch.held_broadcasts.processes
        )

    def take(self) -> pb.AttachResponse | None:
        """Build the next response to the client from the queued data, or return None if there is none."""
        if self.output_queue in self._switch.held_broadcasts.processes:
            self._switch.held_broadcasts.forward(self.output_queue)
        if self.output_queue.is_empty and not (self._registrations or self._beat):
            return None
        response = pb.AttachResponse()
        if not (self.output_queue.fill(response.freight) or self._registrations or self._beat):
            return None
        if self._role:
            self._role.withhold(response.freight)
        if self._registrations:
            response.registrations.extend(self._registrations)
            self._registrations = []
        if self._welcome_due:
            response.welcome.CopyFrom(self.welcome())
        if self._stop_due:
            response.stopping = True
        self._beat = self._welcome_due = self._stop_due = False
        self._last_sent = self._switch.clock.monotonic()
        return response

    def progressed(self) -> None:
        """Count it as a sign of life that the client process has read a response.

        While the router has paused reading this client's requests, it does not see the client's heartbeats.
        """
        self.last_heard = max(self.last_heard, self._switch.clock.monotonic())

    def lost(self, reason: str, alarm: str = ALARM_PROCESS_CRASHED) -> None:
        """Handle a crash of the process: remove its threads, raise an alarm and notify all domains."""
        if self.over:
            return
        domain = self._domain
        threads = [f"{name}@{domain}" for name in self.threads]
        entries = filter(None, map(self._switch.registry.entries.get, self.threads))
        since_ms = max((entry.since_ms for entry in entries), default=0)
        self.close()
        comment = f"process {self.process} with {len(threads)} threads has crashed: {reason}"
        self._switch.alarms.raise_(alarm, f"{self.process}@{domain}", pb.SEVERITY_ERROR, comment)
        for first in range(0, max(1, len(threads)), MAX_OBITUARY_THREADS):
            part = threads[first : first + MAX_OBITUARY_THREADS]
            obituary = pb.Obituary(
                id=secrets.token_hex(12), process=self.process, threads=part, reason=reason, since_ms=since_ms
            )
            self._switch.obituary(obituary, self.output_queue)

    def close(self) -> None:
        """Remove the process's threads and its output queue."""
        self.over = True
        may_return = self.monitored and not self.left
        for name in self.threads:
            if may_return:
                self._switch.held_broadcasts.detach(self.output_queue, name)
            self._switch.remove_thread(name, self.output_queue)
        self.threads = {}
        self._switch.output_queues.discard(self.output_queue)
        self._switch.release(self.output_queue.close())
        self.output_queue.wake()
        self.on_close()


def is_group(name: str) -> bool:
    """Return whether a group name is valid."""
    try:
        check_name("group", name)
    except BadNameError:
        return False
    return True
