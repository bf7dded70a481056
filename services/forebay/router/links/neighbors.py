"""State of all linked routers, and the exchange of threads, routes, alarms and messages with them.

A link fails in two stages, so that a short outage loses nothing:

- It is suspect when its connection closes or its heartbeats are missed. New messages take another route, or wait.
- It is down when it stays suspect beyond its retry time, when all retransmissions have failed, or when the other router
  acknowledges nothing for `STALL_SECONDS`.
- Its unsent messages are then rerouted, or dropped with a notice if there is no other route.
- Its unacknowledged messages may have arrived. Their senders retransmit them if there is another route. Otherwise, or
  if they are sent only once, their outcome is reported as unknown.
"""

import asyncio
import enum
import math
import secrets
from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Protocol

import structlog

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import check_domain, check_name, split
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.flags import REPLY, REQUEST
from forebay.protocols.router.skal import ALARM_LINK_DOWN, ALARM_RECIPIENT_STALLED, ALARM_STALLED, ALARM_WRONG_SENDER
from forebay.router.links.link_outlet import LinkOutlet
from forebay.router.links.peer_threads import PeerThreads
from forebay.router.links.routes import RouteEntry, RouteTable, advertised_routes
from forebay.router.links.settings import LinksSettings
from forebay.router.links.window import LinkProtocolError, ReceiveWindow, RetrySettings, SendWindow
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch
from forebay.router.unknown_recipient_buffer import RESTART_FACTOR
from forebay.runtime.clock import wall_ms
from forebay.runtime.ending import until
from forebay.runtime.errors import AlreadyExistsError, FieldViolation, InvalidArgumentError, PermissionDeniedError

if TYPE_CHECKING:
    from forebay.router.crash_log import CrashRecord

ITSELF = "ITSELF"
"""Error reason when a router has dialed its own address."""
MAX_SILENCE_ALLOWANCE = 10.0
"""Limit of the seconds that a slow link may be silent in addition to the missed heartbeats."""
MAX_SILENCE_DOUBLINGS = 4
ACK_FRAMES = 8
"""At least one in this many frames is acknowledged at once."""
SMALL_BYTES = 1024
"""Size up to which `ACK_FRAMES` requests or replies fit in the lowest flight limit."""
STALL_SECONDS = 120.0
"""Time after which a router is down that sends heartbeats but acknowledges nothing."""
RECONNECT_ROUND_TRIPS = 8
"""Round trips that a lost link gets in addition to its retry settings, for the handshakes of a new stream."""
REMEMBER_SECONDS = 600.0
"""How long the frame numbers of an abandoned router are remembered. It may return and retransmit."""
MAX_CUTS = 10_000
"""Lost peers and domains that are remembered, so that they get the crash notices that they have missed."""
REPEATS_PER_TICK = 25
"""Missed crash notices that are sent at once. Each goes to every process, so thousands would stall the other router."""

log = structlog.stdlib.get_logger(__name__)

Key = tuple[str, str]
"""Domain and router."""


class LinkState(enum.Enum):
    """The reachability of a neighbor."""

    UP = "up"
    SUSPECT = "suspect"
    """The stream was lost. Messages are queued in case a new one arrives soon."""
    DOWN = "down"


class Neighbor:
    """A linked router. Its queues outlive individual streams. No I/O."""

    def __init__(
        self, neighbors: "NeighborTable", hello: pb.LinkHello, outlet: LinkOutlet, retry: RetrySettings
    ) -> None:
        self.router = hello.router
        self.domain = hello.domain
        self.incarnation = hello.incarnation
        self.inside = hello.domain == neighbors.domain
        """Whether it is a peer, i.e. in this router's domain."""
        self.outlet = outlet
        self.state = LinkState.DOWN
        self.link = 0
        """Link number of the stream in use."""
        self.principals: tuple[str, ...] | None = None
        """The names with which it opened that stream; None if this router opened it."""
        self.cost = hello.cost
        self.last_heard = 0.0
        self.wanted = True
        """False once the last outgoing link to it is removed. Its loss then raises no alarm."""
        self.lost_at = 0.0
        """Monotonic time at which the last stream was lost."""
        self.end: Callable[[], None] = lambda: None
        """Ends the stream in use."""
        self.heartbeat = hello.heartbeat_ms / 1000
        """Seconds between its heartbeats; 0 if unknown."""
        self.silent_streams = 0
        """Streams that were ended for silence since the last frame arrived."""
        self.window = SendWindow(retry, secrets.randbits(63), fragments=hello.fragments)
        self.overrides_retry = False
        """Whether its retry settings are those of an outgoing link, not the router's."""
        self.incoming = ReceiveWindow()
        self.cut_at: float | None = None
        """Monotonic time at which an earlier link was cut, until the neighbor has acknowledged the news of that."""
        self.may_catch_up = hello.late_obituaries
        """Whether it can be sent the crash notices of a cut, which happens once."""
        self.missed: deque[CrashRecord] = deque()
        """Those of them that are still to be sent."""
        self.clock_lead_ms = 0
        """How far a peer's clock is ahead of this router's; 0 if unknown."""
        self._neighbors = neighbors
        self._threads = pb.ThreadChanges()
        self._routes: pb.RouteChanges | None = None
        self._alarms: list[pb.Alarm] = []
        self._must_write = False
        """Whether an acknowledgement or a heartbeat is due."""

    def __repr__(self) -> str:
        return f"<Neighbor {self.router}@{self.domain} {self.state.value}>"

    @property
    def side(self) -> Key:
        """What a cut separates from this router. A link to another domain may return at any of its routers."""
        return self.domain, self.router if self.inside else ""

    # Sending.

    def begin(self, link: int, now: float) -> None:
        """Switch to a new stream, and retransmit all unacknowledged frames."""
        self.link, self.last_heard, self.state = link, now, LinkState.UP
        self.window.restart(now)
        self._threads = pb.ThreadChanges()
        self._alarms = []
        self.beat()

    def send_threads(self, entries: list[ThreadRecord], groups: list[str]) -> None:
        """Queue the complete list of local threads and groups."""
        self._threads = pb.ThreadChanges(added=map(thread_entry, entries), complete=True, groups_added=groups)
        self.outlet.wake()

    def send_routes(self, routes: list[pb.Route]) -> None:
        """Queue the complete list of advertised routes."""
        self._routes = pb.RouteChanges(routes=routes)
        self.outlet.wake()

    def send_alarm(self, alarm: pb.Alarm) -> None:
        """Queue a change of an alarm."""
        copy = pb.Alarm()
        copy.CopyFrom(alarm)
        self._alarms.append(copy)
        self.outlet.wake()

    def thread_added(self, entry: ThreadRecord) -> None:
        """Queue the announcement of a new local thread."""
        self._threads.added.append(thread_entry(entry))
        self.outlet.wake()

    def thread_removed(self, name: str) -> None:
        """Queue the announcement that a local thread has ended."""
        added = [entry for entry in self._threads.added if entry.name != name]
        if len(added) < len(self._threads.added):
            del self._threads.added[:]
            self._threads.added.extend(added)
        self._threads.removed.append(name)
        self.outlet.wake()

    def threads_moving(self, names: Sequence[str]) -> None:
        """Queue the announcement that local threads will register at another router."""
        self._threads.moving.extend(names)
        self.outlet.wake()

    async def flush(self) -> None:
        """Wait until the neighbor has acknowledged what is queued for it, or the link is lost."""
        await until(lambda: self.state is not LinkState.UP or self._has_sent_all())
        end = self.window.end
        await until(lambda: self.state is not LinkState.UP or self.window.base >= end)

    def _has_sent_all(self) -> bool:
        return self.window.ready and self.outlet.is_empty and not self._threads.ByteSize()

    def group_changed(self, group: str, *, here: bool) -> None:
        """Queue a change of local group membership, replacing any queued change of that group."""
        for names in (self._threads.groups_added, self._threads.groups_removed):
            if group in names:
                names.remove(group)
        (self._threads.groups_added if here else self._threads.groups_removed).append(group)
        self.outlet.wake()

    def take(self, now: float) -> pb.LinkRequest | None:
        """Return the next message to send, or None."""
        window = self.window
        if window.ready:
            self._fill_window(now)
        if (request := window.take(now)) is not None:
            request.base = window.base
        elif self._must_write:
            request = pb.LinkRequest()
        else:
            return None
        request.received, request.sent_ms = self.incoming.received, int(now * 1000)
        if self.inside:
            request.wall_ms = self._neighbors.wall_ms()
        self._must_write = False
        return request

    def _fill_window(self, now: float) -> None:
        """Move the next batch of queued data to the window, if there is any."""
        outlet = self.outlet
        threads = self._threads if self.inside and self._threads.ByteSize() else None
        if has_state := bool(threads or self._routes or self._alarms):
            contents = pb.LinkRequest(threads=threads, routes=self._routes, alarms=self._alarms)
            self._threads, self._routes, self._alarms = pb.ThreadChanges(), None, []
            if self.cut_at is not None:
                contents.cut_ms = max(1, int((now - self.cut_at) * 1000))
        elif outlet.is_empty:
            return
        else:
            contents = pb.LinkRequest()
        only_parcels = not (has_state or outlet.has_control)
        outlet.batch_bytes = self.window.limit.frame_bytes
        outlet.fill(contents.freight)
        # Measuring a message costs as much as serializing it.
        self.window.put(contents, outlet.taken_bytes if only_parcels else contents.ByteSize())

    # Receiving.

    def heard(self, now: float) -> None:
        """Record that the transport has received something, even if no message is complete."""
        self.last_heard = now

    def handle(self, request: pb.LinkRequest, now: float) -> None:
        """Handle a message from the neighbor."""
        self.last_heard = now
        if sent_ms := request.sent_ms:
            self.window.limit.incoming_delay.update(sent_ms / 1000, now)
        if request.wall_ms:
            self.clock_lead_ms = request.wall_ms - self._neighbors.wall_ms()
        was_ready = self.window.ready
        for contents in self.window.acknowledge(request.received, now):
            self.outlet.delivered(contents.freight.parcels)
            self.cut_at = None
        if request.number:
            if self.incoming.accept(request):
                self.silent_streams = 0
                self._unpack(request)
            # Acknowledge duplicates too, because the earlier acknowledgement may have been lost.
            self._must_write = True
        if not was_ready or (request.number and self._is_urgent(request)):
            self.outlet.wake()

    def _is_urgent(self, frame: pb.LinkRequest) -> bool:
        """Return whether to acknowledge a frame at once, which costs as much as a message.

        For receipts, and for a small request or reply, the acknowledgement waits for other traffic or a tick.
        """
        if not self.window.reliable or frame.number % ACK_FRAMES == 0:
            return True
        freight = frame.freight
        if not (parcels := freight.parcels):
            return not freight.receipts
        first = parcels[0]
        return len(parcels) > 1 or not first.flags & (REQUEST | REPLY) or len(first.messages) > SMALL_BYTES

    def _unpack(self, request: pb.LinkRequest) -> None:
        try:
            contents = self.incoming.reassemble(request.fragment) if request.HasField("fragment") else request
        except LinkProtocolError as error:
            log.warning("unreadable link frame discarded", router=self.router, domain=self.domain, problem=str(error))
            return
        if contents is not None:
            self._learn(contents)

    def _learn(self, request: pb.LinkRequest) -> None:
        neighbors = self._neighbors
        if request.HasField("threads") and self.inside:
            neighbors.learn_threads(self, request.threads)
        if request.HasField("routes"):
            neighbors.learn_routes(self, request.routes.routes)
        if request.alarms and self.inside:
            neighbors.learn_alarms(self, request.alarms)
        if request.cut_ms:
            neighbors.catch_up(self, self.last_heard - request.cut_ms / 1000)
        if request.HasField("freight"):
            neighbors.learn_freight(self, request.freight)

    # Timers.

    def tick(self, now: float) -> None:
        """Send overdue frames and a delayed acknowledgement."""
        if self.window.retransmit_overdue(now) or self._must_write:
            self.outlet.wake()

    def beat(self) -> None:
        """Queue a heartbeat."""
        self._must_write = True
        self.outlet.wake()

    def silence_limit(self, heartbeat: float, missed: int) -> float:
        """Return the seconds of silence after which the stream is broken.

        The limit doubles with each stream that ends that way, in case a frame is too large for a link that has slowed.
        """
        allowance = min(2 * self.window.limit.rtt.timeout, MAX_SILENCE_ALLOWANCE)
        factor = 1 << min(self.silent_streams, MAX_SILENCE_DOUBLINGS)
        return factor * missed * max(heartbeat, self.heartbeat) + allowance

    @property
    def recovery_limit(self) -> float:
        """Seconds that a lost stream may take to be replaced."""
        retry, rtt = self.window.retry, self.window.limit.rtt
        return retry.attempts * retry.interval + RECONNECT_ROUND_TRIPS * min(rtt.minimum, rtt.smoothed)

    def take_undelivered(self) -> tuple[list[pb.Freight], list[pb.Freight]]:
        """Remove and return the unacknowledged freight, which may have arrived, and the unsent freight."""
        transmitted, unsent = self.window.abandon()
        while (freight := self.outlet.take()) is not None:
            unsent.append(freight)
        return transmitted, unsent


def thread_entry(entry: ThreadRecord) -> pb.ThreadEntry:
    """Convert a thread record to its wire form."""
    return pb.ThreadEntry(
        name=entry.name, incarnation=entry.incarnation, since_ms=entry.since_ms, process=entry.process
    )


def check_hello(
    hello: pb.LinkHello, ours: pb.LinkHello, principals: Iterable[str] | None, settings: LinksSettings
) -> None:
    """Check that the router that sent `hello` may link to this one.

    `principals` are the names in its certificate, or None for an outgoing link. Raises `InvalidArgumentError`,
    `AlreadyExistsError` or `PermissionDeniedError`.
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
            "add a rule to the Router's spec.domains"
        )


class LocalProcesses(Protocol):
    """What the links need of the processes that are attached to this router."""

    def evict(self, entry: ThreadRecord, problem: str | None) -> None:
        """Remove a local thread. Without a `problem`, it has only moved to the other router."""
        ...

    def has_returned(self, alarm: pb.Alarm, clock_lead_ms: int) -> bool:
        """Return whether a peer's alarm is about the crash of a process that has attached here since."""
        ...


class NeighborTable:
    """Tracks all neighbors, and applies their updates to the switch. No I/O."""

    def __init__(self, switch: Switch, settings: LinksSettings, processes: LocalProcesses, incarnation: int) -> None:
        """`incarnation` is the random ID that this router chose at startup."""
        self.domain = switch.settings.domain
        self.settings = settings
        self.incarnation = incarnation
        self._switch = switch
        self._processes = processes
        self._threads = PeerThreads(switch, processes.evict)
        self._known: dict[Key, Neighbor] = {}
        self._abandoned: dict[tuple[Key, int], tuple[ReceiveWindow, float]] = {}
        """What was received from abandoned neighbors, by key and incarnation, with the time of expiry."""
        self._table: RouteTable[Neighbor] = RouteTable(self.domain)
        self._best: dict[str, RouteEntry[Neighbor]] = {}
        self._cuts: OrderedDict[Key, float] = OrderedDict()
        """By `Neighbor.side`: the monotonic time from which on crash notices may not have crossed the link."""
        self._alarm_source: Neighbor | None = None
        """The peer whose alarms are being applied."""
        self._last_heartbeat = switch.clock.monotonic()
        switch.alarms.watch(self._alarm_changed)
        switch.alarms.clock_lead_ms = self._clock_lead_ms

    def __iter__(self) -> Iterator[Neighbor]:
        return iter(list(self._known.values()))

    def configure(self, settings: LinksSettings) -> None:
        """Apply new settings, also to the links that are up. Incoming links that are no longer admitted are closed."""
        self.settings = settings
        for neighbor in self:
            if neighbor.principals is not None and not settings.admits(neighbor.principals, neighbor.domain):
                problem = f"the link was closed, because spec.domains no longer admits it for domain {neighbor.domain}"
                self._switch.refusals.record("LINK_DENIED", problem, neighbor.outlet.name)
                self._abandon(neighbor)
            elif not neighbor.overrides_retry:
                neighbor.window.retry = settings.retry

    def find(self, domain: str, router: str) -> Neighbor | None:
        """Return a neighbor, or None if it is unknown or was abandoned."""
        return self._known.get((domain, router))

    @property
    def has_peer(self) -> bool:
        """Whether the link to a router of this domain is up."""
        return self._any_peer() is not None

    def _any_peer(self) -> Neighbor | None:
        return next((neighbor for neighbor in self if neighbor.inside and neighbor.state is LinkState.UP), None)

    def pass_on_receipts(self) -> None:
        """Have a peer hold the receipts of threads that are still between two routers, because nobody repeats them."""
        if peer := self._any_peer():
            buffer = self._switch.unknown_recipients
            for name in buffer.with_receipts():
                peer.threads_moving([name])
                for receipt in buffer.claim(name).receipts:
                    peer.outlet.receipt(receipt)

    async def flush(self) -> None:
        """Wait until each linked router has what is queued for it."""
        await asyncio.gather(*(neighbor.flush() for neighbor in self))

    def wall_ms(self) -> int:
        """Return the milliseconds since the epoch."""
        return wall_ms(self._switch.clock)

    def hello(self, link: int, cost: int) -> pb.LinkHello:
        """Return this router's hello."""
        settings = self._switch.settings
        return pb.LinkHello(
            router=settings.router,
            domain=self.domain,
            incarnation=self.incarnation,
            link=link,
            cost=cost,
            fragments=True,
            late_obituaries=True,
            heartbeat_ms=round(settings.heartbeat * 1000),
        )

    # Streams.

    def open(
        self, hello: pb.LinkHello, principals: Iterable[str] | None, retry: RetrySettings | None = None
    ) -> Neighbor:
        """Attach a new stream to its neighbor, creating the neighbor if needed.

        For `principals` and errors, see `check_hello`. `retry` overrides the default retry settings. Also raises
        `AlreadyExistsError` if a later stream is in use.
        """
        self.check(hello, principals)
        key = (hello.domain, hello.router)
        neighbor = self._known.get(key)
        if neighbor and neighbor.incarnation != hello.incarnation:
            self._abandon(neighbor)
            neighbor = None
        if neighbor is None:
            outlet = self._switch.connect(LinkOutlet(f"{hello.router}@{hello.domain}", self._switch.settings.outlets))
            neighbor = self._known[key] = Neighbor(self, hello, outlet, self.settings.retry)
            if remembered := self._abandoned.pop((key, hello.incarnation), None):
                neighbor.incoming = remembered[0]
            neighbor.cut_at = self._cuts.pop(neighbor.side, None)
            outlet.crashes_since = self._crashes_since(neighbor)
            if neighbor.inside:
                self._switch.unknown_recipients.open()
        if retry:
            neighbor.window.retry, neighbor.overrides_retry = retry, True
        neighbor.wanted = neighbor.wanted or principals is None
        if neighbor.state is LinkState.UP:
            if hello.link <= neighbor.link:
                raise AlreadyExistsError(f"a later link to {hello.router}@{hello.domain} is in use")
            neighbor.end()
        neighbor.principals = None if principals is None else tuple(principals)
        self._begin(neighbor, hello)
        return neighbor

    def _crashes_since(self, neighbor: Neighbor) -> float:
        """Return the time of the earliest crash that concerns a new neighbor, unless it returns from a cut."""
        if not neighbor.may_catch_up:
            return math.inf  # release 0.7.0 would pass a late notice to processes that started after the crash
        return -math.inf if neighbor.inside else self._switch.clock.monotonic()

    def check(self, hello: pb.LinkHello, principals: Iterable[str] | None) -> None:
        """Check a hello without opening a link; see `check_hello`."""
        try:
            check_hello(hello, self.hello(0, 0), principals, self.settings)
        except PermissionDeniedError as error:
            self._switch.refusals.record("LINK_DENIED", error.message, f"{hello.router}@{hello.domain}")
            raise

    def _begin(self, neighbor: Neighbor, hello: pb.LinkHello) -> None:
        switch = self._switch
        neighbor.cost, neighbor.heartbeat = hello.cost, hello.heartbeat_ms / 1000
        neighbor.begin(hello.link, switch.clock.monotonic())
        switch.links.add(neighbor.outlet)
        if neighbor.inside:
            switch.peers.add(neighbor.outlet)
            self._send_state(neighbor)
            self._table.inside(neighbor, ())
        else:
            self._table.outside(neighbor, neighbor.domain, max(1, neighbor.cost), ())
        switch.alarms.clear_if_raised(ALARM_LINK_DOWN, f"{neighbor.router}@{neighbor.domain}")
        self._select_routes(neighbor)
        if neighbor.cut_at is not None:
            self.catch_up(neighbor, neighbor.cut_at)

    def catch_up(self, neighbor: Neighbor, since: float) -> None:
        """Send a neighbor the crash notices of a cut. Either side may know of the cut, as the other may be new."""
        if neighbor.may_catch_up:
            neighbor.may_catch_up = False
            neighbor.outlet.crashes_since = -math.inf
            neighbor.missed.extend(self._switch.crashes.since(since))
            self._repeat_crashes(neighbor)

    def _repeat_crashes(self, neighbor: Neighbor) -> None:
        for _ in range(min(len(neighbor.missed), REPEATS_PER_TICK)):
            self._switch.repeat_obituary(neighbor.missed.popleft(), neighbor.outlet)

    def _send_state(self, neighbor: Neighbor) -> None:
        """Send all local threads, groups and alarms to a peer, and subscribe it to changes."""
        switch = self._switch
        switch.observers.add(neighbor)
        ours = [entry for entry in switch.registry.entries.values() if entry.outlet in switch.outlets]
        neighbor.send_threads(ours, switch.groups.here())
        for alarm in switch.alarms.raised():
            neighbor.send_alarm(alarm)

    def lost(self, neighbor: Neighbor, link: int) -> None:
        """Mark a neighbor as suspect when its stream ends, unless a later stream has replaced it."""
        if neighbor.link != link or neighbor.state is not LinkState.UP:
            return
        neighbor.state = LinkState.SUSPECT
        neighbor.lost_at = self._switch.clock.monotonic()
        self._switch.observers.discard(neighbor)
        self._threads.distrust(neighbor.outlet)
        self._select_routes()

    def dismiss(self, neighbor: Neighbor) -> None:
        """Abandon a neighbor whose last outgoing link was removed, unless it is still linked.

        Raise no alarm for it.
        """
        known = self.find(neighbor.domain, neighbor.router)
        if known and known.state is LinkState.UP:
            known.wanted = False
            return
        if known:
            self._abandon(known)
        self._switch.alarms.clear_if_raised(ALARM_LINK_DOWN, f"{neighbor.router}@{neighbor.domain}")

    def _abandon(self, neighbor: Neighbor) -> None:
        """Remove a neighbor, and reroute or drop its undelivered messages."""
        switch = self._switch
        neighbor.state = LinkState.DOWN
        neighbor.end()
        key = (neighbor.domain, neighbor.router)
        self._known.pop(key, None)
        self._abandoned[key, neighbor.incarnation] = neighbor.incoming, switch.clock.monotonic() + REMEMBER_SECONDS
        switch.observers.discard(neighbor)
        switch.links.discard(neighbor.outlet)
        switch.peers.discard(neighbor.outlet)
        switch.groups.remove_all(neighbor.outlet)
        self._threads.distrust(neighbor.outlet)
        for entry in switch.registry.at(neighbor.outlet):
            switch.forget_thread(entry.name, neighbor.outlet)
            switch.unknown_recipients.expect([entry.name], RESTART_FACTOR)
        self._table.remove(neighbor)
        self._select_routes()
        if neighbor.inside:
            # Its processes may be failing over to other routers.
            switch.unknown_recipients.open()
        unacknowledged, unsent = neighbor.take_undelivered()
        self._remember_cut(neighbor, unacknowledged + unsent)
        for transmitted, freights in ((True, unacknowledged), (False, unsent)):
            for freight in freights:
                switch.reroute(freight.parcels, transmitted=transmitted)
                switch.receipts(freight.receipts)
        switch.release(neighbor.outlet.close())

    def _remember_cut(self, neighbor: Neighbor, undelivered: Iterable[pb.Freight]) -> None:
        arrivals = self._switch.crashes.arrivals
        times = [arrivals.get(each.id) for freight in undelivered for each in freight.obituaries]
        times += [record.arrived_at for record in neighbor.missed]
        times += [neighbor.last_heard, neighbor.cut_at, self._cuts.get(neighbor.side)]
        self._cuts[neighbor.side] = min(time for time in times if time is not None)
        if len(self._cuts) > MAX_CUTS:
            self._cuts.popitem(last=False)

    # Updates from other routers.

    def learn_threads(self, neighbor: Neighbor, changes: pb.ThreadChanges) -> None:
        """Apply a peer's changes of threads and groups."""
        switch, outlet = self._switch, neighbor.outlet
        # They get as long as the threads of a peer that is lost without notice.
        switch.unknown_recipients.expect(changes.moving, RESTART_FACTOR, neighbor.recovery_limit)
        self._threads.apply(outlet, neighbor.router, changes)
        if changes.complete:
            switch.groups.remove_all(outlet)
        for group in changes.groups_added:
            # A peer announces a group again if it was empty in between, and must still count only once.
            if outlet not in switch.groups.outlets(group):
                switch.groups.add(group, outlet)
        for group in changes.groups_removed:
            switch.groups.remove(group, outlet)

    def learn_routes(self, neighbor: Neighbor, routes: Iterable[pb.Route]) -> None:
        """Replace the routes that a neighbor advertises."""
        if neighbor.inside:
            self._table.inside(neighbor, routes)
        else:
            self._table.outside(neighbor, neighbor.domain, max(1, neighbor.cost), routes)
        self._select_routes()

    def _select_routes(self, newcomer: Neighbor | None = None) -> None:
        """Select the best routes. Advertise them to all neighbors if they changed, and always to `newcomer`."""
        best = self._table.best(each for each in self._known.values() if each.state is LinkState.UP)
        changed = best != self._best
        self._best = best
        self._switch.set_routes({domain: route.link.outlet for domain, route in best.items()})
        for neighbor in self._known.values():
            if neighbor.state is LinkState.UP and (changed or neighbor is newcomer):
                neighbor.send_routes(advertised_routes(best, neighbor.domain, inside=neighbor.inside))

    def learn_alarms(self, neighbor: Neighbor, alarms: Iterable[pb.Alarm]) -> None:
        """Apply a peer's alarms, and correct those that are outdated."""
        board = self._switch.alarms
        self._alarm_source = neighbor
        try:
            for alarm in alarms:
                if alarm.on and board.is_news(alarm) and self._is_over(alarm):
                    # This ends only that change, not one that follows it beyond another cut.
                    end = pb.Alarm(name=alarm.name, origin=alarm.origin, revision=alarm.revision + 1)
                    neighbor.send_alarm(board.merge(end) or end)
                elif later := board.merge(alarm):
                    neighbor.send_alarm(later)
        finally:
            self._alarm_source = None

    def _clock_lead_ms(self) -> int:
        """Return how far the domain's most advanced clock is ahead of this router's."""
        leads = [neighbor.clock_lead_ms for neighbor in self._known.values() if neighbor.inside]
        return max([0, *leads])

    def _is_over(self, alarm: pb.Alarm) -> bool:
        """Return whether this router knows that the cause of an alarm has ended, although it has just learned of it."""
        switch = self._switch
        if alarm.router != switch.settings.router:
            source = self.find(self.domain, alarm.router)
            return self._processes.has_returned(alarm, source.clock_lead_ms if source else 0)
        # This router raised it before a restart. A stall that lasts is raised again.
        if alarm.name == ALARM_LINK_DOWN:
            router, domain = split(alarm.origin)
            return self.find(domain, router) is not None
        return alarm.name in (ALARM_STALLED, ALARM_RECIPIENT_STALLED) or self._processes.has_returned(alarm, 0)

    def _alarm_changed(self, alarm: pb.Alarm) -> None:
        """Tell the peers. A learned change is passed on too, because a peer may be cut off from its source."""
        if self._alarm_source and not alarm.revision:
            return  # it could circulate forever
        for neighbor in self._known.values():
            if neighbor.inside and neighbor.state is LinkState.UP and neighbor is not self._alarm_source:
                neighbor.send_alarm(alarm)

    def learn_freight(self, neighbor: Neighbor, freight: pb.Freight) -> None:
        """Forward the parcels, signals, receipts and crash notices that a neighbor sent."""
        switch, outlet = self._switch, neighbor.outlet
        parcels = freight.parcels
        if not neighbor.inside:
            # Another domain may not send on behalf of this domain's threads.
            foreign = [parcel for parcel in parcels if split(parcel.sender)[1] != self.domain]
            if len(foreign) < len(parcels):
                comment = f"router {outlet.name} sent as a thread of domain {self.domain}"
                switch.alarms.raise_(ALARM_WRONG_SENDER, outlet.name, pb.SEVERITY_WARNING, comment)
            switch.parcels(foreign, outlet)
        else:
            switch.parcels(parcels, outlet)
        switch.signals(freight.signals)
        switch.receipts(freight.receipts)
        for obituary in freight.obituaries:
            # Another domain may not declare this domain's threads dead. If they are, their router says so too.
            if neighbor.inside or not any(map(switch.find_thread, obituary.threads)):
                switch.obituary(obituary, outlet)

    # Timers.

    def tick(self) -> None:
        """Retransmit overdue frames and abandon unreachable neighbors. Call several times per second."""
        now = self._switch.clock.monotonic()
        self._abandoned = {key: entry for key, entry in self._abandoned.items() if entry[1] > now}
        for neighbor in self:
            window = neighbor.window
            if neighbor.state is LinkState.SUSPECT and now - neighbor.lost_at > neighbor.recovery_limit:
                self._declare_down(neighbor, "the link was lost and not restored in time")
            elif neighbor.state is LinkState.UP:
                neighbor.tick(now)
                self._repeat_crashes(neighbor)
                if window.exhausted:
                    self._declare_down(neighbor, f"no acknowledgement after {window.retry.attempts} attempts")
                elif (stalled := window.stalled_for(now)) > STALL_SECONDS + self._silence_limit(neighbor):
                    self._declare_down(neighbor, f"no acknowledgement for {stalled:.0f} seconds")

    def _silence_limit(self, neighbor: Neighbor) -> float:
        settings = self._switch.settings
        return neighbor.silence_limit(settings.heartbeat, settings.missed)

    def _declare_down(self, neighbor: Neighbor, problem: str) -> None:
        if neighbor.wanted:
            address = f"{neighbor.router}@{neighbor.domain}"
            self._switch.alarms.raise_(ALARM_LINK_DOWN, address, pb.SEVERITY_ERROR, f"router {address}: {problem}")
        self._abandon(neighbor)

    def beat(self) -> None:
        """Send heartbeats and end silent streams. Call once per heartbeat interval."""
        now, heartbeat = self._switch.clock.monotonic(), self._switch.settings.heartbeat
        late = max(0.0, now - self._last_heartbeat - heartbeat)
        self._last_heartbeat = now
        for neighbor in self:
            if neighbor.state is LinkState.UP:
                neighbor.last_heard += late
                if now - neighbor.last_heard > self._silence_limit(neighbor):
                    neighbor.silent_streams += 1
                    neighbor.end()
                    # The stream itself may be stuck in a write.
                    self.lost(neighbor, neighbor.link)
                else:
                    neighbor.beat()

    def routes(self) -> list[pb.Route]:
        """Return the selected routes."""
        return [
            pb.Route(domain=domain, path=route.path, cost=route.cost) for domain, route in sorted(self._best.items())
        ]
