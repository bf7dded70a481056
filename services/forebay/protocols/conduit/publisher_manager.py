"""Tracks the local publishers and routes their samples to conduits, buffers and local subscribers."""

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from functools import partial
from math import inf

from forebay.protocols.conduit.attempt_outcome import AttemptOutcome, judge_attempt
from forebay.protocols.conduit.audience import describe_absence
from forebay.protocols.conduit.congested_publishers import CongestedPublishers
from forebay.protocols.conduit.declarations.declaration_registry import DeclarationRegistry
from forebay.protocols.conduit.declarations.routing_table import SampleTargets
from forebay.protocols.conduit.errors import ConduitError, UnknownPublisherError, WindowFullError
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.loopback import Loopback
from forebay.protocols.conduit.reliability.discards import Attempt, Discard, DiscardTally
from forebay.protocols.conduit.reliability.fan_out import FanOut
from forebay.protocols.conduit.reliability.item_encoder import MESSAGE_ENCODER, SampleEncoder
from forebay.protocols.conduit.reliability.publisher import Congestion, Publisher, PublisherSettings, Write
from forebay.protocols.conduit.reliability.publisher_route import (
    MAX_HELD,
    HeldWrite,
    PublisherRoute,
    Receipt,
    WriteCapacity,
)
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.settings import HEADER_BYTES
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from forebay.protocols.conduit.reliability.waiters import Obstacle
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.conduit.slots import Slots
from forebay.protocols.conduit.subscribers import Guard
from forebay.protocols.conduit.wire.messages import WriteData

POLL_INTERVAL = 0.002
"""Seconds between checks of the publishers that have queued writes because they could not send yet."""
SKIPPED = "the peer was unreachable before it had confirmed the resource or its history"
REFUSED = "the peer has refused the definition of the resource"


class PublisherManager:
    """Keeps a node's publishers, and passes their samples to outgoing channels, buffers and local subscribers.

    `admits` may be called from any thread. Call the other methods only from the thread that writes samples.
    """

    def __init__(
        self,
        transmission: TransmitManager,
        declarations: DeclarationRegistry,
        listener: Listener,
        collect: Callable[[ConduitWriter, float], None],
        wake: Callable[[], None],
        own_id: bytes,
    ) -> None:
        """Create a manager with no publishers.

        The callback `collect` moves an outgoing channel's datagrams to the node's send queue. `wake` asks the node to
        run its timers as soon as possible.
        """
        self.loopback = Loopback(own_id, self.admits, wake)
        self._transmission = transmission
        self._declarations = declarations
        self._listener = listener
        self._collect = collect
        self._wake = wake
        self._publishers: Slots[Publisher] = Slots()
        self._routes: dict[Publisher, PublisherRoute] = {}
        self._spilling = CongestedPublishers(self._full_writer, self._has_local_room)
        self._holding: set[int] = set()
        self._attempts: dict[Write, Publisher] = {}
        """The writes of `deliver` calls that wait for space in a transmit window, each mapped to its publisher."""
        self._discards: deque[tuple[Publisher, str, int]] = deque()
        """The reports of discarded samples that have not been passed to the listener yet.

        Each is a tuple of the publisher, the URI and the count of samples.
        """

    @property
    def holding(self) -> bool:
        """Whether any write is queued because its publisher cannot send yet, such as for lack of a resource ID."""
        return bool(self._holding)

    def held_writes(self) -> list[Write]:
        """Return the writes that are queued because their publisher cannot send yet.

        For example, the publisher may be waiting for its resource ID. These writes are not in any transmit window.
        """
        return [held.write for number in self._holding for held in self._routes[self.publisher(number)].held]

    def publish(self, settings: PublisherSettings, now: float, *, named: bool) -> int:
        """Declare a publisher and return its number.

        `named` says whether the peers have already agreed on its resource ID. Until they have, its writes wait.
        """
        self._transmission.writer(settings.conduit)
        publisher = self._publishers.add(lambda number: Publisher(number, settings))
        publisher.named = named
        self._routes[publisher] = PublisherRoute()
        if named:
            self._declarations.publish(settings, now)
        return publisher.number

    def name(self, number: int, rid: int, now: float) -> None:
        """Set a publisher's resource ID once the peers have agreed on it. See `Node.name`."""
        publisher = self.publisher(number)
        publisher.name(rid)
        publisher.named = True
        self._declarations.publish(publisher.settings, now)
        self.housekeep(now)

    def unpublish(self, number: int, now: float) -> None:
        """Remove a publisher. Drop its queued writes that have not been passed to an outgoing channel yet."""
        publisher = self.publisher(number)
        if publisher.named:
            self._declarations.unpublish(publisher.settings, now)
        self._publishers.remove(number).removed = True
        publisher.removal.wake()
        self._spilling.discard(number)
        self._holding.discard(number)
        held = self._routes.pop(publisher).held
        while held:
            held.popleft().write.drop()

    def publisher(self, number: int) -> Publisher:
        """Return a publisher. See `Node.publisher`."""
        publisher = self._publishers.get(number)
        if publisher is None:
            raise UnknownPublisherError(
                f"publisher {number} is not declared: it was closed, or its resource was refused"
            )
        return publisher

    def receipt(self, number: int, position: int | None) -> Receipt:
        """Return an object that tells when all samples that a publisher has written so far are acknowledged.

        `Node.receipt` explains `position`.
        """
        publisher = self.publisher(number)
        return Receipt(publisher, self._routes[publisher], position)

    def outcome(self, number: int, position: int, *, skip_suspended: bool) -> AttemptOutcome:
        """Return how many of a publisher's samples, starting at the index `position`, count as delivered.

        Call this after all connected peers have acknowledged those samples.
        """
        publisher = self.publisher(number)
        return judge_attempt(
            publisher,
            position,
            self._routes[publisher].suspended_conduits(),
            self._declarations.own.targets(publisher.settings.rid),
            has_new_subscriber=self._has_new_subscriber(publisher, position),
            skip_suspended=skip_suspended,
        )

    def write(self, number: int, samples: Sequence[bytes], now: float) -> Write:
        """Publish samples through the publisher with this number. They are queued if it cannot send yet."""
        publisher = self.publisher(number)
        if self._routes[publisher].held or not self._can_write(publisher, now):
            return self._hold(publisher, samples, now)
        return self._write(publisher, samples, now)

    def write_capacity(self, number: int, now: float) -> WriteCapacity:
        """Return how much a publisher can write now without waiting.

        The result holds only until something else changes the node's state, such as another write.
        """
        publisher = self._publishers.get(number)
        if publisher is None or publisher.spilling or self._routes[publisher].held:
            return WriteCapacity()
        fan_out = self._fan_out(publisher) if self._can_write(publisher, now) else None
        # Without a latency budget, each write is sent at once.
        if not fan_out or any(
            writer.blocked or writer.conduit.settings.latency_budget <= 0 for writer in fan_out.writers
        ):
            return WriteCapacity()
        if not self.loopback.has_room(publisher):
            return WriteCapacity()
        conduits = [writer.conduit for writer in fan_out.writers]
        eager_bytes = min(conduit.eager_bytes(now) for conduit in conduits) if publisher.settings.always_waits else 0
        return WriteCapacity(
            min(conduit.window.free_samples for conduit in conduits),
            min(conduit.window.free_bytes for conduit in conduits) + eager_bytes,
            min(conduit.fragmenter.limit for conduit in conduits) - HEADER_BYTES,
        )

    def lag(self, number: int) -> Obstacle | None:
        """Return an object to wait on if a publisher is too far ahead of a nearby peer, or else None.

        A peer is nearby if its round-trip time is short. This applies only to publishers that block when the transmit
        window is full.
        """
        publisher = self._publishers.get(number)
        fan_out = self._routes[publisher].fan_out if publisher and publisher.settings.always_waits else None
        return next(filter(None, (writer.conduit.lag() for writer in fan_out.writers)), None) if fan_out else None

    def write_uri(self, uri: str, samples: Sequence[bytes], now: float, conduit: int, *, reliable: bool) -> Write:
        """Publish samples under a URI on the channel `conduit`, without a declared publisher."""
        default = self._transmission.writer(conduit)
        messages = [WriteData(conduit, reliable, False, 0, uri, sample) for sample in samples]
        targets = self._declarations.routing.targets_for_uri(uri)
        if reliable and targets.own and not self.loopback.has_room(uri):
            raise WindowFullError(conduit, 0, len(samples))
        if writers := self._transmission.reaching(conduit, targets.peers):
            destinations = (len(targets.peers) if conduit >= 0 else 1) + bool(targets.own)
            tally = DiscardTally(destinations + bool(targets.buffered))
            fan_out = FanOut(conduit, writers, Origin(None, uri, targets.peers, tally))
            write = fan_out.write(MESSAGE_ENCODER, messages, now, reliable=reliable)
            if reliable and targets.own:
                fan_out.note_local_subscribers()
            self._collect_all(fan_out, now)
        else:
            default.check(MESSAGE_ENCODER, messages)
            write = Write.completed(samples)
            write.unmatched = 0 if targets.matched else len(samples)
        if targets.own:
            look_up = partial(self._declarations.routing.targets_for_uri, uri)
            self.loopback.add(uri, 0, look_up, samples, reliable=reliable)
        self._declarations.keep_uri(targets, uri, samples, now)
        return write

    def unspill(self, number: int, samples: Sequence[bytes], now: float) -> int:
        """Send samples that were read back from a publisher's overflow (spill) queue.

        Return how many of them, from the first, were taken. The caller must keep the remaining ones in the queue.
        """
        publisher = self.publisher(number)
        written, route, dropped = 0, self._routes[publisher], publisher.dropped
        if self._can_write(publisher, now) and self.loopback.has_room(publisher):
            if fan_out := self._fan_out(publisher):
                written = fan_out.unspill(publisher, samples, now)
                route.used(None)
                self._collect_all(fan_out, now)
            else:
                written = len(samples)
            publisher.aside = max(0, publisher.aside - written)
            self._accepted(publisher, samples[:written], fan_out)
            if publisher.dropped > dropped:
                publisher.doubtful_until = publisher.position
        if written < len(samples):
            self._spilling.add(number)
        return written

    def keep_for_pulls(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> None:
        """Buffer samples for the pull and periodic subscriptions of peers. See `Node.keep_for_pulls`."""
        rid = publisher.settings.rid
        self._declarations.keep(self._declarations.own.targets(rid), rid, samples, now)

    def check_size(self, publisher: Publisher, samples: Sequence[bytes]) -> None:
        """Raise `SampleTooLargeError` if any of the samples is too large to be written."""
        # Without subscribers, the node's own limits apply, so that the writer finds out early.
        default = self._transmission.find(publisher.settings.conduit)
        for writer in self._writers(publisher) or ([default] if default else []):
            writer.check(publisher.encoder, samples)

    def spill_ended(self, number: int) -> None:
        """Let a publisher send its samples directly again, because its overflow (spill) queue is now empty."""
        publisher = self.publisher(number)
        publisher.spilling = False
        publisher.aside = 0
        self._spilling.discard(number)

    def admits(self, guard: Guard) -> bool:
        """Return whether several planned writes would all fit into the transmit windows now.

        `guard` lists the writes as pairs of publisher number and payload size. This is checked before calling a
        subscriber's handler that will itself publish.
        """
        needed: defaultdict[ConduitWriter, list[int]] = defaultdict(list)
        for number, nbytes in guard:
            publisher = self._publishers.get(number)
            if publisher is None:
                continue
            for writer in self._writers(publisher):
                size = publisher.encoder.size(nbytes, writer.conduit.numbers.nbytes)
                # A sample larger than the window is fragmented and needs an empty window to start.
                needed[writer].append(min(size, writer.conduit.settings.window_bytes))
        return all(writer.has_room(len(sizes), sum(sizes)) for writer, sizes in needed.items())

    def housekeep(self, now: float) -> None:
        """Deliver to local subscribers, and continue the writes whose publisher has become ready to send."""
        self._spilling.local_samples_delivered()
        self.loopback.housekeep(now)
        for number in list(self._holding):
            publisher = self.publisher(number)
            held = self._routes[publisher].held
            while held and held[0].write.deadline <= now:
                held.popleft().write.expire()
            if held and self._can_write(publisher, now):
                self._release(publisher, now)
            if not held:
                self._holding.discard(number)
        for write, publisher in list(self._attempts.items()):
            if publisher.removed or not write.pending:
                del self._attempts[write]
            elif self._has_new_subscriber(publisher, write.position):
                self._note_delayed_subscribers(publisher)

    def due(self, now: float) -> float:
        """Return when to next deliver samples to local subscribers, or retry the publishers' queued writes."""
        return min(self.loopback.due(), now + POLL_INTERVAL if self._holding else inf)

    def notify_capacity(self) -> bool:
        """Call the listener for each publisher that has spilled samples and can now send again.

        Return whether there was any such publisher.
        """
        ready = self._spilling.take_ready((self._declarations.routing.generation, self._transmission.generation))
        for number in ready:
            self._listener.capacity_available(number)
        return bool(ready)

    def report_discards(self) -> None:
        """Pass the pending reports of discarded samples to the node's listener."""
        while self._discards:
            publisher, uri, count = self._discards.popleft()
            self._listener.samples_discarded(Discard(None if publisher.removed else publisher.number, uri, count))

    def _has_new_subscriber(self, publisher: Publisher, position: int) -> bool:
        """Return whether a publisher has gained a subscriber since its sample with the index `position`."""
        route = self._routes[publisher]
        route.note_subscribers(self._declarations.own.targets(publisher.settings.rid).pushed, publisher.position)
        return route.joined_at > position

    def _note_delayed_subscribers(self, publisher: Publisher) -> None:
        """Record who else is delayed when a publisher is blocked by a full channel to a suspended peer.

        The publisher's other channels and its local subscribers are noted on the blocked channel's writer. The transmit
        manager uses this to find the unreachable peers that block other subscribers.
        """
        writers = self._writers(publisher)
        for writer in writers:
            if writer.conduit.suspended and writer.blocked:
                writer.companions[publisher] = writers
                writer.delays_local |= bool(self._declarations.own.targets(publisher.settings.rid).own)

    def _origin(self, publisher: Publisher, targets: SampleTargets, peers: int) -> Origin:
        """Create the `Origin` of a publisher's samples, which collects the reports of who has discarded them.

        `peers` is the number of remote nodes that are sent the samples. The local subscribers together count as one
        more destination, and so do the buffers of pull subscriptions.
        """
        # A pull buffer is a further destination, which never discards a sample.
        destinations = peers + bool(targets.own) + bool(targets.buffered)
        on_unmatched = partial(self._record_discard, publisher, targets.uri)
        tally = DiscardTally(destinations, on_unmatched, targets.durable, publisher.unstored.add)
        return Origin(publisher, targets.uri, targets.peers, tally)

    def _record_discard(self, publisher: Publisher, uri: str, first: int, stop: int) -> None:
        publisher.unmatched.add(first, stop)
        publisher.discarded += stop - first
        self._discards.append((publisher, uri, stop - first))
        self._wake()

    def _full_writer(self, number: int) -> ConduitWriter | None:
        return next((writer for writer in self._writers(self.publisher(number)) if not writer.has_room(1, 1)), None)

    def _has_local_room(self, number: int) -> bool:
        return self.loopback.has_room(self.publisher(number))

    def _can_write(self, publisher: Publisher, now: float) -> bool:
        """Return True if a publisher can send now, or False if its writes must be queued.

        If its subscribers have changed, this also tries to move the publisher to the channels that reach them.
        """
        blocks = publisher.settings.reliable and publisher.settings.congestion is Congestion.BLOCK
        if not publisher.named or (blocks and not self.loopback.has_room(publisher)):
            return False
        targets, route = self._declarations.own.targets(publisher.settings.rid), self._routes[publisher]
        if targets.catching_up:
            return False
        conduit = self._declarations.route(publisher.settings)
        key = (
            conduit,
            targets.peers,
            targets.aliases,
            not targets.own,
            not targets.buffered,
            targets.durable,
            self._transmission.generation,
        )
        if conduit is None or key == route.key:
            return True
        writers = self._transmission.reaching(conduit, targets.peers)
        aliases = {
            writer: SampleEncoder(rid, reliable=publisher.settings.reliable)
            for index, rid in targets.aliases
            for writer in self._transmission.reaching(conduit, [index])
        }
        origin = self._origin(publisher, targets, len(targets.peers) if conduit >= 0 else 1)
        if route.switch(FanOut(conduit, writers, origin, aliases), key):
            return True
        if route.fan_out:
            # The samples whose acknowledgement is awaited may only just have been flushed.
            self._collect_all(route.fan_out, now)
        return False

    def _writers(self, publisher: Publisher) -> list[ConduitWriter]:
        """Return the writers of the outgoing channels that are needed to reach a publisher's subscribers."""
        settings = publisher.settings
        conduit = self._declarations.route(settings)
        peers = self._declarations.own.targets(settings.rid).peers
        return [] if conduit is None else self._transmission.reaching(conduit, peers)

    def _fan_out(self, publisher: Publisher) -> FanOut | None:
        """Return the object that writes a publisher's samples to its outgoing channels.

        Return None if no other node is to be sent the samples as soon as they are written.
        """
        fan_out = self._routes[publisher].fan_out
        subscribed = fan_out and fan_out.writers and self._declarations.route(publisher.settings) is not None
        return fan_out if subscribed else None

    def _write(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> Write:
        position, aside = publisher.position, publisher.aside
        write = self._dispatch(publisher, samples, now)
        write.position = position if write.written else position + aside
        if write.pending and isinstance(samples, Attempt):
            self._attempts[write] = publisher
        return write

    def _dispatch(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> Write:
        settings = publisher.settings
        fan_out, targets = self._fan_out(publisher), self._declarations.own.targets(settings.rid)
        would_overtake = publisher.spilling and targets.own and not fan_out
        if settings.reliable and (would_overtake or not self.loopback.has_room(publisher)):
            self.check_size(publisher, samples)
            write = Write(samples)
            publisher.congested(write, samples, settings.conduit, partial(self._spill, publisher.number))
            if write.spilled:
                self.keep_for_pulls(publisher, samples, now)
            return write
        if fan_out is None or targets.buffered:
            self.check_size(publisher, samples)
            self._declarations.keep(targets, settings.rid, samples, now)
        if fan_out:
            return self._publish(publisher, fan_out, samples, now)
        if samples and publisher.aside:
            publisher.void_positions(len(samples) + publisher.aside)
        self._accepted(publisher, samples, None)
        write = Write.completed(samples)
        write.unmatched = 0 if targets.matched else len(samples)
        return write

    def _publish(self, publisher: Publisher, fan_out: FanOut, samples: Sequence[bytes], now: float) -> Write:
        route = self._routes[publisher]
        try:
            write = fan_out.publish(publisher, samples, now, partial(self._spill, publisher.number))
        except WindowFullError as error:
            self._accepted(publisher, samples[: error.accepted], fan_out)
            raise
        finally:
            self._collect_all(fan_out, now)
        route.used(write)
        # Local subscribers also get the samples still waiting for window space, so that peers do not delay them.
        self._accepted(publisher, samples[: write.written + write.pending], fan_out)
        return write

    def _collect_all(self, fan_out: FanOut, now: float) -> None:
        for writer in fan_out.writers:
            self._collect(writer, now)

    def _accepted(self, publisher: Publisher, samples: Sequence[bytes], fan_out: FanOut | None) -> None:
        """Do the local work for samples that a publisher has just written.

        Keep them for late subscribers if required, and queue them for the subscribers on this node. If they are
        reliable and a subscribing peer will not be sent them, record them as lost for that peer.
        """
        settings, rid = publisher.settings, publisher.settings.rid
        self._declarations.histories.keep(rid, samples, requested=bool(settings.history and settings.reliable))
        targets = self._declarations.own.targets(rid)
        position = publisher.position
        publisher.position += len(samples)
        self._routes[publisher].note_subscribers(targets.pushed, position)
        if samples and not (fan_out or targets.matched):
            publisher.unmatched.add(position, publisher.position)
        if samples and not targets.durable:
            publisher.unstored.add(position, publisher.position)
        for peer in targets.skipped:
            if samples and settings.reliable and (settings.conduit >= 0 or settings.conduit == -peer.index - 1):
                remote = self._declarations.remotes.get(peer.index)
                reason = REFUSED if remote and rid in remote.refused else SKIPPED
                self._transmission.record_loss(
                    publisher, targets.uri, peer, len(samples), reason, may_skip=targets.may_skip(peer)
                )
                self._wake()
        if targets.absent and samples and settings.reliable and settings.conduit >= 0:
            reason = describe_absence(targets.absent.peer_id)
            self._transmission.record_loss(publisher, targets.uri, targets.absent, len(samples), reason)
            self._wake()
        if targets.own:
            look_up = partial(self._declarations.own.targets, rid)
            origin = fan_out.origin if fan_out else self._origin(publisher, targets, 0)
            self.loopback.add(publisher, rid, look_up, samples, origin, position, reliable=settings.reliable)
            if settings.reliable and fan_out:
                fan_out.note_local_subscribers()

    def _hold(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> Write:
        held = self._routes[publisher].held
        if len(held) >= MAX_HELD:
            raise WindowFullError(publisher.settings.conduit, 0, len(samples))
        self._transmission.writer(publisher.settings.conduit)
        self.check_size(publisher, samples)
        write = Write(samples, now + publisher.settings.deadline)
        held.append(HeldWrite(write, samples))
        self._holding.add(publisher.number)
        self._wake()
        return write

    def _release(self, publisher: Publisher, now: float) -> None:
        held = self._routes[publisher].held
        while held:
            write, samples = held.popleft()
            write.position = publisher.position
            try:
                write.follow(self._write(publisher, samples, now))
            except ConduitError as error:
                write.fail(error)

    def _spill(self, number: int, samples: Sequence[bytes]) -> None:
        self._listener.spill(number, samples)
        self._spilling.add(number)
