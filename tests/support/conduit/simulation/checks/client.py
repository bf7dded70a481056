"""Checks each attempt of a `deliver` call or a Shovel, and what the gRPC client concludes from its responses.

- An attempt confirms a sample only if the copy at its position was taken, or stored, and every destination has answered
  or may be skipped. A loss, unless the call skips suspended peers, or a new attachment voids the attempt.
- A call returns only after its attempts have confirmed all its samples. Its result counts every send and repetition.
- The response of a shared `DrainPublisher` call is given only to callers whose samples it covers.
- The client's count of losses and its confirmed positions are those that the node has reported.
"""

from collections import Counter, defaultdict
from math import inf

from forebay.client.conduit.publisher import Publisher as EmbeddedPublisher
from forebay.client.conduitservice.batch_writer import BatchWriter
from forebay.client.conduitservice.drain_calls import DrainCalls
from forebay.client.conduitservice.publisher import Publisher as GrpcPublisher
from forebay.client.conduitservice.sample_counter import SampleCounter
from support.conduit.simulation.checks.facts import Fate
from support.conduit.simulation.checks.watching import Checks, watches
from support.conduit.simulation.grpc_channel import FakeCall
from support.conduit.simulation.ledger import Ledger


class _Reported:
    """What the nodes have told one gRPC publisher."""

    def __init__(self):
        self.attachments = 0
        self.lost_earlier = self.lost = 0
        self.end = 0
        """The position after the last sample that has a result."""
        self.confirmed = set()


class ClientChecks(Checks):
    def __init__(self, facts):
        super().__init__(facts)
        self._sends = Counter()
        self._positions = {}
        """The position that the node has given the latest batch with each first sample."""
        self._confirmed = set()
        self._repetitions = Counter()
        """By the first sample of each call."""
        self._drains = {}
        """The response, start and position of each `DrainPublisher` call, by the identity of the response."""
        self._reported = defaultdict(_Reported)

    @watches(FakeCall, "write")
    def _send(self, _call, request):
        self._sends.update(batch.samples[0] for batch in (request, *request.more) if batch.samples)
        yield

    @watches(BatchWriter, "_settle")
    def _settle(self, _writer, batch, result):
        if batch.request.samples:
            sample = batch.request.samples[0]
            self._positions[sample] = batch.position
            is_written = result.accepted > result.spilled
            if is_written and all(copy.position != batch.position for copy in self.facts.copies[sample]):
                self.report("wrong position", f"{batch.position} in the result of sample {int(sample)}")
        yield

    @watches(EmbeddedPublisher, "_until_outcome")
    def _await_outcome(self, _publisher, call, position):
        self._positions[call.remaining[0]] = position
        yield

    @watches(GrpcPublisher, "attempt")
    def _attempt_by_grpc(self, publisher, call):
        samples, attempts, began = call.remaining[:], call.attempts, self.facts.now
        reported = self._reported[publisher._counter]
        sends, attachments = self._sends[samples[0]], reported.attachments
        lost = reported.lost_earlier + reported.lost
        result, verdict = yield
        self._check_attempt(call, samples, began, verdict)
        resends, reconnects = self._sends[samples[0]] - sends - 1, reported.attachments - attachments
        has_lost = reported.lost_earlier + reported.lost > lost and not call.skip_suspended
        if verdict.delivered and (reconnects or has_lost):
            self.report("confirmed by a void attempt", f"sample {int(samples[0])}")
        repeats = verdict.delivered < result.accepted or result.expired > 0
        self._count(samples, call.attempts - attempts, resends + repeats, reconnects + repeats)

    @watches(EmbeddedPublisher, "_attempt")
    def _attempt_embedded(self, _publisher, call):
        samples, attempts, began = call.remaining[:], call.attempts, self.facts.now
        written = [len(self.facts.copies[sample]) for sample in samples]
        verdict = yield
        copies = self._check_attempt(call, samples, began, verdict)
        if copies and not call.skip_suspended and copies[0].publisher.lost > copies[0].lost_before:
            self.report("confirmed by a void attempt", copies[0])
        rest = zip(samples[verdict.delivered :], written[verdict.delivered :], strict=True)
        repeats = any(len(self.facts.copies[sample]) > before for sample, before in rest)
        self._count(samples, call.attempts - attempts, repeats, repeats)

    def _count(self, samples, counted, at_least, at_most):
        self._repetitions[self.facts.ledger.call_of(samples[0]).samples[0]] += at_least
        if not at_least <= counted <= at_most:
            self.report("wrong attempts", f"{counted} more instead of {at_least:d} for sample {int(samples[0])}")

    def _check_attempt(self, call, samples, began, verdict):
        """Check the samples that an attempt has confirmed, and return their copies."""
        if call.remaining != samples[verdict.delivered :]:
            self.report("wrong samples remain", f"after sample {int(samples[0])}")
        copies = []
        for index, sample in enumerate(samples[: verdict.delivered]):
            position = self._positions[samples[0]] + index
            copy = next((each for each in reversed(self.facts.copies[sample]) if each.position == position), None)
            if copy is None or copy.time < began:
                self.report("confirmed, but not written", f"sample {int(sample)} at position {position}")
                break
            if problem := self._problem(copy, self.facts.ledger.call_of(sample)):
                self.report(f"confirmed, but {problem}", copy)
            copies.append(copy)
            self._confirmed.add(sample)
        return copies

    def _problem(self, copy, call):
        for destination, fate in copy.fates.items():
            was_suspended = fate is Fate.SKIPPED or self.facts.suspended_until.get(destination, -inf) >= copy.time
            if fate in (Fate.WAITING, Fate.LOST, Fate.SKIPPED) and not (call.skip_suspended and was_suspended):
                return "not awaited" if fate is Fate.WAITING else "lost"
        if Fate.TAKEN not in copy.fates.values():
            return "not taken"
        if self.facts.awaits_local_disk(copy) or (call.durable and not self.facts.ledger.is_stored(copy.sample)):
            return "not stored"
        return None

    @watches(Ledger, "check_confirmed")
    def _return(self, _ledger, call, samples):
        if not self._confirmed.issuperset(samples):
            self.report("confirmed, but by no attempt", call)
        if call.max_copies <= self._repetitions[call.samples[0]]:
            self.report("wrong attempts", f"{call.max_copies} in {call}")
        yield

    @watches(GrpcPublisher, "_drain")
    def _drain(self, _publisher, position=None, *_):
        began = self.facts.now
        response = yield
        self._drains[id(response)] = response, began, position

    @watches(DrainCalls, "outcome")
    def _outcome(self, _drains, position, count):
        began = self.facts.now
        response = yield
        _, asked_at, first = self._drains.get(id(response), (None, began, position))
        covered = first + response.taken - position
        is_false = first > position or asked_at < began or min(response.taken, count) > max(0, covered)
        if is_false and not response.waiting:
            self.report("wrong shared response", f"{response.taken} from {first} for {count} from {position}")

    @watches(SampleCounter, "start_attachment")
    def _start_attachment(self, counter):
        reported = self._reported[counter]
        stale, reported.confirmed = reported.confirmed, set()
        reported.attachments += 1
        reported.lost_earlier += reported.lost
        reported.lost = reported.end = 0
        yield
        self._check_counter(counter, stale)

    @watches(SampleCounter, "record_response")
    def _record_response(self, counter, response):
        reported = self._reported[counter]
        reported.lost = max(reported.lost, response.lost)
        for result in response.results:
            if result.accepted:
                reported.end = result.position + result.accepted
        first = response.drained_position
        stop = min(reported.end, first + response.drained.taken)
        reported.confirmed.update(range(first, stop))
        yield
        self._check_counter(counter, (first - 1, stop - 1, stop, reported.end))

    @watches(SampleCounter, "record_drain")
    def _record_drain(self, counter, response, _accepted):
        reported = self._reported[counter]
        reported.lost = max(reported.lost, response.lost)
        yield
        self._check_counter(counter, ())

    def _check_counter(self, counter, positions):
        reported = self._reported[counter]
        if counter.lost != reported.lost_earlier + reported.lost:
            self.report(
                "wrong losses", f"{counter.lost} instead of {reported.lost_earlier + reported.lost} in a client"
            )
        for position in positions:
            for count in 1, 2:
                if counter.is_confirmed(position, count) and not {position, position + count - 1} <= reported.confirmed:
                    self.report("confirmed, but not by the node", f"{count} from position {position}")
