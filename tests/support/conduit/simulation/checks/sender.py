"""Follows each copy through the publishing node, and checks what that node counts.

- Each layer gives a sample the same position.
- The discards that the node counts for a peer are exactly those that the peer has reported.
- A copy that had no destination, or that all have discarded, is remembered as not taken.
- Every copy that is given up is reported as lost, whether it was in a window, blocked or never sent. No other copy is.
"""

from collections import Counter, defaultdict

from forebay.protocols.conduit.publisher_manager import PublisherManager
from forebay.protocols.conduit.reliability.discards import LOCAL, DiscardTally, RangeSet
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.transmit import TransmitConduit
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from support.conduit.simulation.checks.facts import Channel, Fate
from support.conduit.simulation.checks.watching import Checks, watches
from support.store.simulation.loop import PROCESS


class SenderChecks(Checks):
    def __init__(self, facts):
        super().__init__(facts)
        self._machines = {machine.host: machine for machine in facts.world.plan.machines}
        self._peers = {}
        """By process and index."""
        self._channels = defaultdict(dict)
        """By peer and conduit, in the order of the conduits' numbers."""
        self._waiting = defaultdict(dict)
        """The copies for which each peer has no fate yet, as an ordered set."""
        self._counted_discards = set()
        self._tallies = {}
        self._strays = defaultdict(dict)
        """By process and index, the blocked copies of earlier peers. The node may count them for a later one too."""

    @watches(TransmitManager, "join")
    def _join(self, manager, peer):
        yield
        process, host = PROCESS.get(), peer.address[0]
        self._peers[process, peer.index] = peer
        for number, writer in enumerate(manager._writers[peer.index]):
            channel = Channel(writer.conduit, peer, self.facts.world.processes[self._machines[host]])
            self._channels[peer][writer.conduit] = self.facts.channels[process.machine.host, host, number] = channel

    @watches(TransmitManager, "suspend")
    def _suspend(self, _manager, peer):
        self.facts.suspended_until[peer] = float("inf")
        yield

    @watches(TransmitManager, "resume")
    def _resume(self, _manager, peer):
        self.facts.suspended_until[peer] = self.facts.now
        yield

    @watches(PublisherManager, "_accepted")
    def _accept(self, manager, publisher, samples, _fan_out):
        targets = manager._declarations.own.targets(publisher.settings.rid)
        peers = [self._peers[PROCESS.get(), index] for index in targets.peers]
        missed = {
            peer: Fate.SKIPPED if peer.suspended and peer not in targets.gateways else Fate.LOST
            for peer in targets.skipped
        }
        if targets.absent:
            missed[targets.absent] = Fate.LOST
        for position, sample in enumerate(samples, publisher.position):
            copy = self.facts.copy_at(publisher, position, sample)
            copy.fates |= dict.fromkeys(peers, Fate.WAITING) | missed
            for peer in peers:
                self._waiting[peer][copy] = None
            if targets.own:
                copy.fates[LOCAL] = Fate.WAITING
                self.facts.local_copies[publisher].append(copy)
        before = publisher.lost
        yield
        if publisher.lost - before < len(missed) * len(samples):
            self.report("not sent, but not reported as lost", copy)
        if samples and not copy.fates:
            self._check_unmatched(copy)

    def _check_unmatched(self, copy):
        if copy.publisher.taken_from(copy.position):
            self.report("counted, but not taken", copy)

    @watches(PublisherManager, "unspill")
    def _unspill(self, manager, number, *_):
        publisher = manager.publisher(number)
        before = publisher.dropped
        yield
        if publisher.dropped > before:  # The last sample was too large.
            copy = self.facts.positions[publisher][publisher.position - 1]
            for peer in copy.fates.keys() - {LOCAL}:
                self._settle(peer, copy, Fate.LOST)

    @watches(ConduitWriter, "write")
    def _write(self, _writer, _encoder, items, _now, _deadline=None, origin=None, position=0, **_):
        write = yield
        for index in range(write.written, len(items)) if origin else ():
            self.facts.copy_at(origin.publisher, position + index, items[index]).blocked.append((write, index))

    @watches(TransmitConduit, "write")
    def _append(self, conduit, _encoder, items, _now, origin=None, position=0, **_):
        first = conduit.window.next
        yield
        for index in range(conduit.window.next - first) if origin else ():
            self._enter(conduit, first + index, origin, position + index, items[index])
        if origin and conduit.window.next > first:
            self._check_origin(conduit, first, origin, position)

    @watches(TransmitConduit, "write_one")
    def _fragment(self, conduit, encoder, item, _now, origin=None, position=0, **_):
        is_fragmented = origin and conduit.members and not conduit.fragmenter.fits(encoder, item)
        if (yield) and is_fragmented:
            self._enter(conduit, conduit.fragmenter.end - 1, origin, position, item)
            self._check_origin(conduit, conduit.fragmenter.end - 1, origin, position)

    def _check_origin(self, conduit, number, origin, position):
        """Check which sample the node would blame if a peer discarded a sequence number."""
        if list(conduit.origins._sent(LOCAL, number, number + 1)) != [(origin, (position, position + 1))]:
            self.report("wrong position", self.facts.positions[origin.publisher][position])

    def _enter(self, conduit, number, origin, position, sample):
        copy = self.facts.copy_at(origin.publisher, position, sample)
        self._tallies[copy] = origin.tally
        for index in origin.peers:
            peer = self._peers[PROCESS.get(), index]
            # A later peer can have the index of the one that a blocked write was meant for.
            is_meant = not copy.fates or peer in copy.fates
            if is_meant and (channel := self._channels[peer].get(conduit)):
                channel.unacknowledged.append((number, copy))

    @watches(Origin, "withhold")
    def _withhold(self, origin, indexes, first, stop):
        for position in range(first, stop):
            copy = self.facts.positions[origin.publisher][position]
            for index in indexes:
                self._settle(self._peers[PROCESS.get(), index], copy, Fate.DISCARDED)
        yield

    def _settle(self, peer, copy, fate):
        if copy in self._waiting[peer]:
            del self._waiting[peer][copy]
            copy.fates[peer] = fate

    @watches(RangeSet, "add")
    def _add_range(self, ranges, first, stop):
        added = [*ranges.ranges[:2], (first, stop)] if first < stop else []
        yield
        if any(ranges.within(*each) != [each] for each in added if each[0] < each[1]):
            self.report("a range is forgotten", added)

    @watches(DiscardTally, "add")
    @watches(DiscardTally, "give_up")
    def _count_discards(self, tally, destination, first, stop):
        self._counted_discards.update((tally, destination, position) for position in range(first, stop))
        yield

    @watches(TransmitManager, "acknowledge")
    def _acknowledge(self, _manager, peer, message, _now):
        channels = list(self._channels[peer].values())
        claims = list(channels[message.conduit].claims(message)) if channels else []
        for copy, fate in claims:
            channels[message.conduit].unacknowledged.popleft()
            self._settle(peer, copy, fate)
        discarded = [copy for copy, fate in claims if fate is not Fate.TAKEN]
        lost = Counter(copy.publisher for copy in discarded if set(copy.fates.values()) == {Fate.GIVEN_UP})
        before = {publisher: publisher.lost for publisher in lost}
        self._counted_discards.clear()
        yield
        counted = {entry for entry in self._counted_discards if entry[1] == peer.index}
        reported = {(self._tallies[copy], peer.index, copy.position) for copy in discarded}
        strays = self._strays[PROCESS.get(), peer.index] if counted else ()
        counted -= {(self._tallies.get(copy), peer.index, copy.position) for copy in strays}
        if wrong := counted ^ reported:
            self.report("wrong discards", f"position {min(entry[2] for entry in wrong)} from {peer.address[0]}")
        for copy in discarded:
            if Fate.DISCARDED in (fates := set(copy.fates.values())) and fates <= {Fate.DISCARDED, Fate.GIVEN_UP}:
                self._check_unmatched(copy)
        if any(publisher.lost - before[publisher] < count for publisher, count in lost.items()):
            self.report("given up, but not reported as lost", peer.address[0])

    @watches(TransmitManager, "leave")
    def _leave(self, _manager, peer, _now):
        for channel in self._channels.pop(peer, {}).values():
            channel.unacknowledged.clear()
        copies = self._waiting.pop(peer, ())
        for copy in copies:
            copy.fates[peer] = Fate.LOST
        before = {copy.publisher: copy.publisher.lost for copy in copies}
        strays = self._strays[PROCESS.get(), peer.index]
        at_most = Counter(copy.publisher for copy in (*copies, *strays))
        strays.update(dict.fromkeys(copy for copy in copies if copy.blocked))
        yield
        # The caller of a write that has expired gets an error instead.
        at_least = Counter(copy.publisher for copy in copies if not copy.has_expired)
        for publisher, lost in before.items():
            reported = publisher.lost - lost
            if not at_least[publisher] <= reported <= at_most[publisher]:
                self.report("wrong losses", f"{reported} instead of {at_least[publisher]} for {peer.address[0]}")
