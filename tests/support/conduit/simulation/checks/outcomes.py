"""Checks each outcome, and each confirmation in a Publish stream, that the publishing node computes.

For every copy that it counts as taken:

- Each destination has answered. `skip_suspended` excepts a suspended peer that is no gateway.
- A destination has taken the copy, and it is on disk if a durable subscription must have it or has it.
- With `skip_suspended`, no destination has lost it. Otherwise, the caller learns that from the count of losses.

The count also does not stop before a copy that has met all these conditions. Each outcome is also computed as if the
caller had chosen other options, because few seeds would meet each rare state with each of them.
"""

from math import inf

from forebay.client.conduit.publisher import Publisher as EmbeddedPublisher
from forebay.conduit.streams.publish_stream import PublishStream
from forebay.conduit.streams.publisher import Publisher as NodePublisher
from forebay.protocols.conduit.reliability.discards import RangeSet
from forebay.protocols.conduit.reliability.publisher import Congestion
from support.conduit.simulation.checks.facts import Fate
from support.conduit.simulation.checks.watching import Checks, watches

PROBE_SECONDS = 0.1
"""Time between the checks of a publisher's calls that wait. Each of them keeps asking, and confirms nothing."""


class OutcomeChecks(Checks):
    def __init__(self, facts):
        super().__init__(facts)
        self._probed_at = {}

    @watches(NodePublisher, "outcome")
    def _node_outcome(self, publisher, position, *, skip_suspended):
        end = publisher.handle.position
        outcome = yield
        self._check_both(
            publisher._runtime.core, publisher.handle.number, range(position, end), outcome, skip_suspended
        )

    @watches(EmbeddedPublisher, "_until_outcome")
    def _embedded_outcome(self, publisher, call, position):
        core = publisher._writer.participant.node
        end = core.publisher(publisher._slot).position
        _, outcome = yield
        if position is not None:
            self._check_both(core, publisher._slot, range(position, end), outcome, call.skip_suspended)

    @watches(PublishStream, "_responses")
    def _respond(self, stream, *_):
        handle = stream._publisher.handle
        for response in (yield):
            if response.lost != handle.lost:
                self.report("wrong losses", f"{response.lost} instead of {handle.lost} in a Publish stream")
            first = response.drained_position
            self._check(handle._publisher, range(first, first + response.drained.taken), skippable=())

    def _check_both(self, core, number, positions, outcome, skips):
        """Check an outcome, and the one that a caller with the other option would have got."""
        publisher = core.publisher(number)
        if outcome.waiting and not outcome.taken:
            if self.facts.now < self._probed_at.get(publisher, -inf) + PROBE_SECONDS:
                return
            self._probed_at[publisher] = self.facts.now
        gateways = core.declarations.own.targets(publisher.settings.rid).gateways
        skippable = {peer for peer, until in self.facts.suspended_until.items() if until == inf} - gateways
        other = core.outcome(number, positions.start, skip_suspended=not skips)
        skipping, awaiting = (outcome, other) if skips else (other, outcome)
        self._check(publisher, positions[: skipping.taken], skippable)
        self._check(publisher, positions[: awaiting.taken], skippable=None)
        self._check_as_durable(core, publisher, positions)
        if not awaiting.suspended_peer and awaiting.taken < len(positions):
            self._check_untaken(self.facts.positions[publisher][positions[awaiting.taken]])

    def _check_as_durable(self, core, publisher, positions):
        """Check the outcome that a durable call would have got."""
        required, publisher.durable = publisher.durable, RangeSet()
        publisher.durable.add(0, publisher.position)
        taken = core.outcome(publisher.number, positions.start, skip_suspended=True).taken
        publisher.durable = required
        for copy in map(self.facts.positions[publisher].get, positions[:taken]):
            if not (self.facts.ledger.is_stored(copy.sample) or copy.has_expired):
                self.report("counted, but not stored", copy)
                return

    def _check(self, publisher, positions, skippable):
        """`skippable` has the peers that need not have answered. It is None if the caller looks for losses itself."""
        copies = self.facts.positions[publisher]
        for position in positions:
            copy = copies.get(position)
            if copy is None:
                self.report("counted, but not written", f"position {position}")
                return
            if not (copy.is_proven or copy.has_expired) and (problem := self._problem(copy, skippable)):
                self.report(f"counted, but {problem}", copy)
                return

    def _problem(self, copy, skippable):
        fates = set(copy.fates.values())
        if any(fate is Fate.WAITING and to not in (skippable or ()) for to, fate in copy.fates.items()):
            return "not awaited"
        if skippable is None and (Fate.LOST in fates or fates == {Fate.GIVEN_UP}):
            return None
        if Fate.LOST in fates:
            return "lost"
        if Fate.TAKEN not in fates:
            return "not taken"
        if self.facts.awaits_local_disk(copy):
            return "not stored"
        copy.is_proven = Fate.WAITING not in fates
        return None

    def _check_untaken(self, copy):
        # A set of too many ranges is joined, and a write that overtakes spilled samples voids their positions.
        may_err = self.facts.world.plan.has_small_limits or copy.publisher.settings.congestion is Congestion.SPILL
        is_durable = copy.publisher.durable.within(copy.position, copy.position + 1)
        if Fate.TAKEN in copy.fates.values() and not (may_err or is_durable):
            self.report("taken, but not counted", copy)
