"""The router's state for one attached process: its threads, its requests and its pending responses."""

import secrets
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import Any, TypeVar

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.core.address import MAX_NAME_LENGTH, check_name, split
from forebay.router.core.errors import BadNameError
from forebay.router.core.skal import ALARM_BAD_GROUP, ALARM_DUPLICATE_THREAD, ALARM_PROCESS_CRASHED, ALARM_WRONG_SENDER
from forebay.router.outlet import MAX_UNREAD_RECEIPTS
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch

T = TypeVar("T")

_SENDER, _RECIPIENT = attrgetter("sender"), attrgetter("recipient")

LINK_CLOSED = "link closed"
NO_HEARTBEAT = "no heartbeat"
MAX_COMMENT_LENGTH = 1000
"""Characters to which an alarm's comment is truncated."""


class Attachment:
    """One attached process. It does no I/O: `AttachStream` passes requests in and takes responses out."""

    def __init__(self, switch: Switch, hello: pb.Hello, principals: Sequence[str]) -> None:
        """`principals` are the names in the process's certificate; empty without TLS."""
        self.process = hello.process
        self.incarnation = hello.incarnation
        self.principals = tuple(principals)
        self.outlet = switch.outlet(hello.process)
        self.threads: dict[str, int] = {}
        """Incarnations by thread name."""
        self.since_ms = int(switch.clock.wall() * 1000)
        self.last_heard = switch.clock.monotonic()
        """Monotonic time of the last request."""
        self.over = False
        """Whether the process has left, crashed or attached again."""
        self.left = False
        """Whether the process has left cleanly."""
        self._switch = switch
        self._domain = switch.settings.domain
        self._joined: set[tuple[str, str]] = set()
        """(group, thread) pairs."""
        self._registrations: list[pb.Registration] = []
        self._beat = False
        self._responded = True
        self._parts: dict[str, Callable[[Any], None]] = {
            "births": self._births,
            "memberships": self._memberships,
            "freight": self._freight,
            "alarms": self._alarms,
            "deaths": self._deaths,
            "leaving": self._leaving,
        }
        switch.outlets.add(self.outlet)

    @property
    def backlogged(self) -> bool:
        """Whether so many responses are unread that the router must stop reading the process's requests."""
        return self.outlet.backlogged or len(self._registrations) >= MAX_UNREAD_RECEIPTS

    def handle(self, request: pb.AttachRequest) -> None:
        """Handle a request from the process."""
        self.last_heard = self._switch.clock.monotonic()
        # ListFields returns only the fields that are set, in field number order.
        for part, value in request.ListFields():
            if handle := self._parts.get(part.name):
                handle(value)

    def _births(self, births: Iterable[pb.Birth]) -> None:
        for birth in births:
            self._birth(birth)

    def _memberships(self, memberships: Iterable[pb.Membership]) -> None:
        for membership in memberships:
            self._membership(membership)

    def _alarms(self, alarms: Iterable[pb.Alarm]) -> None:
        for alarm in alarms:
            self._alarm(alarm)

    def _deaths(self, names: Iterable[str]) -> None:
        for name in names:
            if self.threads.pop(name, None) is not None:
                self._switch.remove_thread(name, self.outlet)
                self._joined = {joined for joined in self._joined if joined[1] != name}

    def _leaving(self, leaving: bool) -> None:
        self.left = True
        self.close()

    def _birth(self, birth: pb.Birth) -> None:
        state, problem = self._validate(birth.name, birth.incarnation)
        if state == pb.REGISTRATION_STATE_REGISTERED:
            self.threads[birth.name] = birth.incarnation
            self._switch.add_thread(
                ThreadRecord(
                    birth.name,
                    birth.incarnation,
                    self.outlet,
                    self.process,
                    self._switch.settings.router,
                    int(self._switch.clock.wall() * 1000),
                )
            )
        self.register(birth.name, birth.incarnation, state, problem)

    def _validate(self, name: str, incarnation: int) -> tuple[pb.RegistrationState, str]:
        switch = self._switch
        try:
            check_name("thread", name)
        except BadNameError as error:
            return pb.REGISTRATION_STATE_INVALID, str(error)
        if not switch.settings.may_use(self.principals, name):
            principal = ", ".join(self.principals) or "a process without a certificate"
            return (
                pb.REGISTRATION_STATE_DENIED,
                f"{principal} may not use the name {name}: add a rule to the Router's spec.names",
            )
        # The same incarnation means the same thread, whose process has failed over from another router.
        if (known := switch.registry.entries.get(name)) and known.incarnation != incarnation:
            return pb.REGISTRATION_STATE_TAKEN, self._taken(name, known)
        if len(switch.registry) >= switch.settings.max_threads:
            problem = f"the domain has {len(switch.registry)} threads, the maximum: stop some, or raise spec.maxThreads"
            return pb.REGISTRATION_STATE_FULL, problem
        return pb.REGISTRATION_STATE_REGISTERED, ""

    def _taken(self, name: str, known: ThreadRecord) -> str:
        address = f"{name}@{self._domain}"
        problem = f"a thread {address} runs in process {known.process} at router {known.router}: choose another name"
        comment = f"process {self.process} tried to register {address}, which runs in process {known.process}"
        self._switch.alarms.raise_(ALARM_DUPLICATE_THREAD, address, pb.SEVERITY_WARNING, comment)
        return problem

    def register(self, name: str, incarnation: int, state: pb.RegistrationState, problem: str = "") -> None:
        """Queue the result of a thread's registration."""
        self._registrations.append(pb.Registration(name=name, incarnation=incarnation, state=state, problem=problem))
        self.outlet.wake()

    def evict(self, name: str, problem: str | None) -> None:
        """Remove a thread because an older one of its name runs at another router, or (no `problem`) it moved there."""
        incarnation = self.threads.pop(name, 0)
        self._switch.remove_thread(name, self.outlet)
        if problem:
            self.register(name, incarnation, pb.REGISTRATION_STATE_TAKEN, problem)

    def _membership(self, membership: pb.Membership) -> None:
        switch, thread, group = self._switch, membership.thread, membership.group
        if thread not in self.threads:
            return
        if membership.leave:
            switch.leave(group, thread, self.outlet)
            self._joined.discard((group, thread))
        elif is_group(group) and len(self._joined) < switch.settings.max_groups:
            switch.join(group, thread, self.outlet)
            self._joined.add((group, thread))
        else:
            comment = (
                f"{thread}@{self._domain} cannot join {group[:MAX_NAME_LENGTH]!r}: invalid name or too many groups"
            )
            switch.alarms.raise_(ALARM_BAD_GROUP, f"{self.process}@{self._domain}", pb.SEVERITY_WARNING, comment)

    def _freight(self, freight: pb.Freight) -> None:
        switch = self._switch
        for part, value in freight.ListFields():
            if part.name == "parcels":
                switch.parcels(self._owned(value, _SENDER), self.outlet)
            elif part.name == "signals":
                switch.signals(self._owned(value, _SENDER))
            elif part.name == "receipts":
                switch.receipts(self._owned(value, _RECIPIENT))

    def _owned(self, items: Iterable[T], address: Callable[[T], str]) -> list[T]:
        """Return the items that come from this process's own threads, and raise an alarm for any others."""
        threads, domain = self.threads, self._domain
        own: list[T] = []
        for item in items:
            claimed = address(item)
            name, claimed_domain = split(claimed)
            if name in threads and claimed_domain == domain:
                own.append(item)
            else:
                self._wrong_sender(claimed)
        return own

    def _wrong_sender(self, address: str) -> None:
        comment = f"process {self.process} sent as {address}, which is not one of its threads"
        self._switch.alarms.raise_(ALARM_WRONG_SENDER, f"{self.process}@{self._domain}", pb.SEVERITY_WARNING, comment)

    def _alarm(self, alarm: pb.Alarm) -> None:
        """Raise or clear an alarm of the process. The router sets the time, and replaces a foreign origin."""
        alarm.ClearField("time")
        if not 0 < len(alarm.name) <= MAX_NAME_LENGTH:
            return
        alarm.comment = alarm.comment[:MAX_COMMENT_LENGTH]
        if split(alarm.origin)[0] not in self.threads:
            alarm.origin = f"{self.process}@{self._domain}"
        self._switch.alarms.change(alarm)

    def beat(self) -> None:
        """Queue a heartbeat, unless a response was sent since the last call."""
        if not self._responded:
            self._beat = True
            self.outlet.wake()
        self._responded = False

    def take(self) -> pb.AttachResponse | None:
        """Return the next response, or None."""
        response = pb.AttachResponse()
        if not (self.outlet.fill(response.freight) or self._registrations or self._beat):
            return None
        if self._registrations:
            response.registrations.extend(self._registrations)
            self._registrations = []
        self._beat, self._responded = False, True
        return response

    def lost(self, reason: str, alarm: str = ALARM_PROCESS_CRASHED) -> None:
        """Handle a crash of the process: remove its threads, raise an alarm and notify all domains."""
        if self.over:
            return
        domain = self._domain
        threads = [f"{name}@{domain}" for name in self.threads]
        self.close()
        comment = f"process {self.process} with {len(threads)} threads has crashed: {reason}"
        self._switch.alarms.raise_(alarm, f"{self.process}@{domain}", pb.SEVERITY_ERROR, comment)
        self._switch.obituary(
            pb.Obituary(id=secrets.token_hex(12), process=self.process, threads=threads, reason=reason), self.outlet
        )

    def close(self) -> None:
        """Remove the process's threads and its outlet."""
        self.over = True
        for name in self.threads:
            self._switch.remove_thread(name, self.outlet)
        self.threads = {}
        self._switch.outlets.discard(self.outlet)
        self._switch.release(self.outlet.close())
        self.outlet.wake()


def is_group(name: str) -> bool:
    """Return whether a group name is valid."""
    try:
        check_name("group", name)
    except BadNameError:
        return False
    return True
