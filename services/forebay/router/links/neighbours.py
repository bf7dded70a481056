"""Another router: what it has told us, and what is to be told to it."""

import enum
import secrets
from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

import structlog

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.core.address import check_domain, check_name, split
from forebay.router.core.errors import BadNameError
from forebay.router.core.skal import ALARM_DUPLICATE_THREAD, ALARM_LINK_DOWN
from forebay.router.links.routes import RouteEntry, RouteTable, advertised_routes
from forebay.router.links.settings import LinksSettings
from forebay.router.links.window import Frame, LinkWindow, RetrySettings
from forebay.router.outlet import Outlet
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch
from forebay.runtime.errors import AlreadyExistsError, FieldViolation, InvalidArgumentError, PermissionDeniedError

ITSELF = "ITSELF"
"""Reason of the refusal when a router has called its own address."""


log = structlog.stdlib.get_logger(__name__)

Key = tuple[str, str]
"""Domain and router."""


class LinkState(enum.Enum):
    """Whether it can be reached."""

    UP = "up"
    SUSPECT = "suspect"
    """Its stream is gone; another may come soon. What is for it waits."""
    DOWN = "down"


class Neighbour:
    """A router that there is a link to, over as many streams as it takes. No I/O."""

    def __init__(self, neighbours: "NeighbourTable", hello: pb.LinkHello, outlet: Outlet, retry: RetrySettings) -> None:
        self.router = hello.router
        self.domain = hello.domain
        self.incarnation = hello.incarnation
        self.inside = hello.domain == neighbours.domain
        """It is of our domain."""
        self.outlet = outlet
        self.state = LinkState.DOWN
        self.link = 0
        """Number of the stream in use."""
        self.cost = hello.cost
        self.last_heard = 0.0
        self.wanted = True
        """It has called, or a link of ours leads to it; False once none of ours does any more."""
        self.lost_at = 0.0
        """When the last stream was lost, by the monotonic clock."""
        self.end: Callable[[], None] = lambda: None
        """Ends the stream in use."""
        self.window = LinkWindow(retry, secrets.randbits(63))
        self._neighbours = neighbours
        self._retransmit: list[Frame] = []
        self._threads = pb.ThreadChanges()
        self._routes: pb.RouteChanges | None = None
        self._alarms: list[pb.Alarm] = []
        self._acknowledged = 0
        self._beat = False
        self._wrote = True

    def __repr__(self) -> str:
        return f"<Neighbour {self.router}@{self.domain} {self.state.value}>"

    # What is told to it.

    def begin(self, link: int, now: float) -> None:
        """There is a new stream: tell everything, and send again what was on its way."""
        self.link, self.last_heard, self.state = link, now, LinkState.UP
        self._retransmit = self.window.retransmit(now)
        self._threads = pb.ThreadChanges()
        self._alarms = []
        self._acknowledged = -1
        self.outlet.wake()

    def send_threads(self, entries: list[ThreadRecord], groups: list[str]) -> None:
        """All threads and groups of ours."""
        self._threads = pb.ThreadChanges(added=map(thread_entry, entries), complete=True, groups_added=groups)
        self.outlet.wake()

    def send_routes(self, routes: list[pb.Route]) -> None:
        """All ways that we offer."""
        self._routes = pb.RouteChanges(routes=routes)
        self.outlet.wake()

    def send_alarm(self, alarm: pb.Alarm) -> None:
        """An alarm has changed."""
        copy = pb.Alarm()
        copy.CopyFrom(alarm)
        self._alarms.append(copy)
        self.outlet.wake()

    def thread_added(self, entry: ThreadRecord) -> None:
        """A thread of ours has begun."""
        self._threads.added.append(thread_entry(entry))
        self.outlet.wake()

    def thread_removed(self, name: str) -> None:
        """A thread of ours has ended."""
        added = [entry for entry in self._threads.added if entry.name != name]
        if len(added) < len(self._threads.added):
            del self._threads.added[:]
            self._threads.added.extend(added)
        self._threads.removed.append(name)
        self.outlet.wake()

    def group_changed(self, group: str, *, here: bool) -> None:
        """A group has its first member with us, or none any more. The latest word counts."""
        for names in (self._threads.groups_added, self._threads.groups_removed):
            if group in names:
                names.remove(group)
        (self._threads.groups_added if here else self._threads.groups_removed).append(group)
        self.outlet.wake()

    def take(self, now: float) -> pb.LinkRequest | None:
        """The next message to it; None when there is nothing."""
        frame = self._retransmit.pop(0) if self._retransmit else self._frame(now)
        received = self.window.received
        if frame is None and not self._beat and received == self._acknowledged:
            return None
        request = frame.request if frame else pb.LinkRequest()
        request.received = received
        if frame:
            request.base = self.window.base
        self._acknowledged, self._beat, self._wrote = received, False, True
        return request

    def _frame(self, now: float) -> Frame | None:
        """What is new."""
        if self.window.full:
            return None
        freight = self.outlet.take()
        threads = self._threads if self.inside and self._threads.ByteSize() else None
        if not (freight or threads or self._routes or self._alarms):
            return None
        request = pb.LinkRequest(freight=freight, threads=threads, routes=self._routes, alarms=self._alarms)
        self._threads, self._routes, self._alarms = pb.ThreadChanges(), None, []
        return self.window.send(request, now)

    # What it tells.

    def handle(self, request: pb.LinkRequest | pb.LinkResponse, now: float) -> None:
        """A message of its."""
        self.last_heard = now
        self.window.acknowledge(request.received)
        if not request.number:
            return
        if self.window.accept(request):
            self._learn(request)
        # What has come before was not known to have: it is acknowledged once more.
        self._acknowledged = -1
        self.outlet.wake()

    def _learn(self, request: pb.LinkRequest | pb.LinkResponse) -> None:
        neighbours = self._neighbours
        if request.HasField("threads") and self.inside:
            neighbours.learn_threads(self, request.threads)
        if request.HasField("routes"):
            neighbours.learn_routes(self, request.routes.routes)
        if request.alarms and self.inside:
            neighbours.learn_alarms(request.alarms)
        if request.HasField("freight"):
            neighbours.learn_freight(self, request.freight)

    def tick(self, now: float) -> None:
        """Send again what was lost on the way."""
        if not self._retransmit and (again := self.window.overdue(now)):
            self._retransmit = again
            self.outlet.wake()

    def beat(self) -> None:
        """A sign of life is due, unless something was written since the last time."""
        if not self._wrote:
            self._beat = True
            self.outlet.wake()
        self._wrote = False

    def take_undelivered(self) -> list[pb.Freight]:
        """What was on its way, or waited to be, when the router was given up."""
        undelivered = self.window.abandon()
        self._retransmit = []
        while (freight := self.outlet.take()) is not None:
            undelivered.append(freight)
        return undelivered


def thread_entry(entry: ThreadRecord) -> pb.ThreadEntry:
    """A thread as it is told."""
    return pb.ThreadEntry(
        name=entry.name, incarnation=entry.incarnation, since_ms=entry.since_ms, process=entry.process
    )


def check_hello(
    hello: pb.LinkHello, ours: pb.LinkHello, principals: Iterable[str] | None, settings: LinksSettings
) -> None:
    """See that the router of `hello` may link to ours. principals: names in its certificate; None: we have called.

    Raises `InvalidArgumentError`, `AlreadyExistsError` or `PermissionDeniedError`.
    """
    try:
        check_name("router", hello.router)
        check_domain(hello.domain)
    except BadNameError as error:
        violation = FieldViolation("hello", str(error))
        raise InvalidArgumentError(f"hello: {error}", violations=[violation]) from error
    who = f"{hello.router}@{hello.domain}"
    if (hello.domain, hello.router) == (ours.domain, ours.router):
        is_self = hello.incarnation == ours.incarnation
        problem = "is this router itself" if is_self else "is the name of two routers: rename one"
        raise AlreadyExistsError(f"{who} {problem}", reason=ITSELF if is_self else "")
    if principals is not None and not settings.admits(tuple(principals), hello.domain):
        raise PermissionDeniedError(
            f"{', '.join(principals) or 'a router without a certificate'} may not link for domain {hello.domain}: "
            "add a rule to the access list of links"
        )


class ThreadEvictor(Protocol):
    """Who has the threads of this router."""

    def evict(self, entry: ThreadRecord, problem: str | None) -> None:
        """A thread of ours has to give its name up; without a problem it has only moved."""
        ...


class NeighbourTable:
    """Learns from links, and has the switch use it. No I/O."""

    def __init__(self, switch: Switch, settings: LinksSettings, evictor: ThreadEvictor, incarnation: int) -> None:
        """`incarnation` is a number that this router chose when it began."""
        self.domain = switch.settings.domain
        self.settings = settings
        self.incarnation = incarnation
        self._switch = switch
        self._evictor = evictor
        self._known: dict[Key, Neighbour] = {}
        self._table: RouteTable[Neighbour] = RouteTable(self.domain)
        self._best: dict[str, RouteEntry[Neighbour]] = {}
        self._learning = False
        self._last_heartbeat = switch.clock.monotonic()
        switch.alarms.watch(self._alarm_changed)

    def __iter__(self) -> Iterator[Neighbour]:
        return iter(list(self._known.values()))

    def find(self, domain: str, router: str) -> Neighbour | None:
        """The router of a domain and name, unless it is not known, or was given up."""
        return self._known.get((domain, router))

    def hello(self, link: int, cost: int) -> pb.LinkHello:
        """How this router introduces itself."""
        settings = self._switch.settings
        return pb.LinkHello(
            router=settings.router, domain=self.domain, incarnation=self.incarnation, link=link, cost=cost
        )

    # Streams.

    def open(
        self, hello: pb.LinkHello, principals: Iterable[str] | None, retry: RetrySettings | None = None
    ) -> Neighbour:
        """There is a stream to a router. principals: names in its certificate, where it has called; None: we did.

        retry: how losses are made up for, where that is not as on all links. Raises `InvalidArgumentError`,
        `PermissionDeniedError`, or `AlreadyExistsError` where a later stream is in use.
        """
        self.check(hello, principals)
        key = (hello.domain, hello.router)
        neighbour = self._known.get(key)
        if neighbour and neighbour.incarnation != hello.incarnation:
            self._abandon(neighbour)
            neighbour = None
        if neighbour is None:
            outlet = self._switch.outlet(f"{hello.router}@{hello.domain}")
            neighbour = self._known[key] = Neighbour(self, hello, outlet, retry or self.settings.retry)
        elif retry:
            neighbour.window.retry = retry
        neighbour.wanted = neighbour.wanted or principals is None
        if neighbour.state is LinkState.UP:
            if hello.link <= neighbour.link:
                raise AlreadyExistsError(f"a later link to {hello.router}@{hello.domain} is in use")
            neighbour.end()
        self._begin(neighbour, hello)
        return neighbour

    def check(self, hello: pb.LinkHello, principals: Iterable[str] | None) -> None:
        """Whether a router may link, as `open` has it, which see."""
        check_hello(hello, self.hello(0, 0), principals, self.settings)

    def _begin(self, neighbour: Neighbour, hello: pb.LinkHello) -> None:
        switch = self._switch
        neighbour.cost = hello.cost
        neighbour.begin(hello.link, switch.clock.monotonic())
        switch.links.add(neighbour.outlet)
        if neighbour.inside:
            switch.peers.add(neighbour.outlet)
            self._send_state(neighbour)
            self._table.inside(neighbour, ())
        else:
            self._table.outside(neighbour, neighbour.domain, max(1, neighbour.cost), ())
        switch.alarms.clear_if_raised(ALARM_LINK_DOWN, f"{neighbour.router}@{neighbour.domain}")
        self._select_routes(neighbour)

    def _send_state(self, neighbour: Neighbour) -> None:
        """What a router of our domain has to know of our threads."""
        switch = self._switch
        switch.observers.add(neighbour)
        ours = [entry for entry in switch.registry.entries.values() if entry.outlet in switch.outlets]
        neighbour.send_threads(ours, switch.groups.here())
        for alarm in switch.alarms.raised():
            neighbour.send_alarm(alarm)

    def lost(self, neighbour: Neighbour, link: int) -> None:
        """A stream has ended. Unless there is a later one, the router may be gone."""
        if neighbour.link != link or neighbour.state is not LinkState.UP:
            return
        neighbour.state = LinkState.SUSPECT
        neighbour.lost_at = self._switch.clock.monotonic()
        self._switch.observers.discard(neighbour)
        self._select_routes()

    def dismiss(self, neighbour: Neighbour) -> None:
        """No link of ours wants a router any more: it is given up, unless it is linked all the same: it has called.

        That it is down, or will be, alarms nobody.
        """
        known = self.find(neighbour.domain, neighbour.router)
        if known and known.state is LinkState.UP:
            known.wanted = False
            return
        if known:
            self._abandon(known)
        self._switch.alarms.clear_if_raised(ALARM_LINK_DOWN, f"{neighbour.router}@{neighbour.domain}")

    def _abandon(self, neighbour: Neighbour) -> None:
        """A router is gone: what was for it goes another way, or is dropped."""
        switch = self._switch
        neighbour.state = LinkState.DOWN
        neighbour.end()
        self._known.pop((neighbour.domain, neighbour.router), None)
        switch.observers.discard(neighbour)
        switch.links.discard(neighbour.outlet)
        switch.peers.discard(neighbour.outlet)
        switch.groups.remove_all(neighbour.outlet)
        for entry in switch.registry.at(neighbour.outlet):
            switch.registry.remove(entry.name, neighbour.outlet)
        self._table.remove(neighbour)
        self._select_routes()
        for freight in neighbour.take_undelivered():
            for parcel in freight.parcels:
                parcel.ttl += 1  # this router is passed once, whatever it tries
            switch.parcels(freight.parcels, None)
            switch.receipts(freight.receipts)
        switch.release(neighbour.outlet.close())

    # What routers tell.

    def learn_threads(self, neighbour: Neighbour, changes: pb.ThreadChanges) -> None:
        """Threads and groups of another router of our domain."""
        switch, outlet = self._switch, neighbour.outlet
        if changes.complete:
            named = {entry.name for entry in changes.added}
            gone = [entry.name for entry in switch.registry.at(outlet) if entry.name not in named]
            switch.groups.remove_all(outlet)
        else:
            gone = list(changes.removed)
        for name in gone:
            switch.registry.remove(name, outlet)
        for added in changes.added:
            self._learn_thread(neighbour, added)
        for group in changes.groups_added:
            switch.groups.add(group, outlet)
        for group in changes.groups_removed:
            switch.groups.remove(group, outlet)

    def _learn_thread(self, neighbour: Neighbour, added: pb.ThreadEntry) -> None:
        switch = self._switch
        entry = ThreadRecord(
            added.name, added.incarnation, neighbour.outlet, added.process, neighbour.router, added.since_ms
        )
        known = switch.registry.entries.get(added.name)
        if known and known.outlet in switch.outlets and not self._yields(known, entry):
            return
        switch.learn_thread(entry)

    def _yields(self, ours: ThreadRecord, theirs: ThreadRecord) -> bool:
        """Whether a thread of ours gives its name up to one of another router: the older stays."""
        if ours.incarnation == theirs.incarnation:
            self._evictor.evict(ours, None)
            return True
        if (theirs.since_ms, theirs.router) > (ours.since_ms, ours.router):
            return False
        problem = f"an older thread {ours.name} runs in process {theirs.process} at router {theirs.router}"
        address = f"{ours.name}@{self.domain}"
        self._switch.alarms.raise_(ALARM_DUPLICATE_THREAD, address, pb.SEVERITY_WARNING, problem)
        self._evictor.evict(ours, f"{problem}: choose another name")
        return True

    def learn_routes(self, neighbour: Neighbour, routes: Iterable[pb.Route]) -> None:
        """Ways that another router offers."""
        if neighbour.inside:
            self._table.inside(neighbour, routes)
        else:
            self._table.outside(neighbour, neighbour.domain, max(1, neighbour.cost), routes)
        self._select_routes()

    def _select_routes(self, newcomer: Neighbour | None = None) -> None:
        """Take the best ways, and tell all others when they have changed; a newcomer in any case."""
        best = self._table.best(each for each in self._known.values() if each.state is LinkState.UP)
        changed = best != self._best
        self._best = best
        self._switch.routes = {domain: route.link.outlet for domain, route in best.items()}
        for neighbour in self._known.values():
            if neighbour.state is LinkState.UP and (changed or neighbour is newcomer):
                neighbour.send_routes(advertised_routes(best, neighbour.domain, inside=neighbour.inside))

    def learn_alarms(self, alarms: Iterable[pb.Alarm]) -> None:
        """Alarms of another router of our domain. They are told to no third: all routers of a domain are linked."""
        self._learning = True
        try:
            for alarm in alarms:
                self._switch.alarms.change(alarm)
        finally:
            self._learning = False

    def _alarm_changed(self, alarm: pb.Alarm) -> None:
        if not self._learning:
            for neighbour in self._known.values():
                if neighbour.inside and neighbour.state is LinkState.UP:
                    neighbour.send_alarm(alarm)

    def learn_freight(self, neighbour: Neighbour, freight: pb.Freight) -> None:
        """Messages and what belongs to them."""
        switch, outlet = self._switch, neighbour.outlet
        parcels = freight.parcels
        if not neighbour.inside:
            # Nobody speaks for our own threads but their processes.
            foreign = [parcel for parcel in parcels if split(parcel.sender)[1] != self.domain]
            switch.parcels(foreign, outlet)
        else:
            switch.parcels(parcels, outlet)
        switch.signals(freight.signals)
        switch.receipts(freight.receipts)
        for obituary in freight.obituaries:
            switch.obituary(obituary, outlet)

    # Time.

    def tick(self) -> None:
        """Send again what was lost, and give up those that are gone. To be called several times a second."""
        now = self._switch.clock.monotonic()
        for neighbour in self:
            retry = neighbour.window.retry
            if neighbour.state is LinkState.SUSPECT and now - neighbour.lost_at > retry.attempts * retry.interval:
                self._declare_down(neighbour, "there is no link to it any more")
            elif neighbour.state is LinkState.UP:
                neighbour.tick(now)
                if neighbour.window.exhausted:
                    self._declare_down(neighbour, f"it has not acknowledged what was sent {retry.attempts} times")

    def _declare_down(self, neighbour: Neighbour, problem: str) -> None:
        if neighbour.wanted:
            address = f"{neighbour.router}@{neighbour.domain}"
            self._switch.alarms.raise_(ALARM_LINK_DOWN, address, pb.SEVERITY_ERROR, f"router {address}: {problem}")
        self._abandon(neighbour)

    def beat(self) -> None:
        """Once every heartbeat: give signs of life, and look for streams that give none."""
        now, heartbeat = self._switch.clock.monotonic(), self._switch.settings.heartbeat
        late = max(0.0, now - self._last_heartbeat - heartbeat)
        self._last_heartbeat = now
        for neighbour in self:
            if neighbour.state is LinkState.UP:
                neighbour.last_heard += late
                if now - neighbour.last_heard > self._switch.settings.missed * heartbeat:
                    neighbour.end()
                else:
                    neighbour.beat()

    def routes(self) -> list[pb.Route]:
        """The ways in use."""
        return [
            pb.Route(domain=domain, path=route.path, cost=route.cost) for domain, route in sorted(self._best.items())
        ]
