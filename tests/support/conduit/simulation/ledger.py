"""Records what the subscriptions got and what the publishers were told, and compares the two."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import count
from math import inf

STEADY_SECONDS = 2
"""A publisher has recovered once its calls have succeeded for this long."""


@dataclass
class Call:
    publisher: object
    samples: list[bytes]
    began: float
    durable: bool
    skip_suspended: bool
    has_succeeded: bool | None = None
    """None while it runs."""
    max_copies: float = inf

    def end(self):
        self.has_succeeded = bool(self.has_succeeded)

    def __str__(self):
        return f"the call of {self.publisher.name} at {self.began:.3f} s"


class Ledger:
    def __init__(self, clock):
        self.violations = []
        self.calls = []
        self.deleting_nodes = set()
        """The nodes whose durable subscription was deleted. What still reaches them counts as deleted with it."""
        self._clock = clock
        self._sample_numbers = count(1)
        self._copies = defaultdict(Counter)
        """How often each subscription has got each sample."""
        self._calls_by_sample = {}
        self._receivers = defaultdict(set)
        """The machines that have got each sample."""
        self._first_arrivals = {}
        """When a machine first got a sample, by the publisher and that machine."""
        self._arrivals = []
        """For each copy since the last call of `has_progressed`, when its call began."""
        self._stored = set()
        self._buffered = defaultdict(set)

    def begin(self, publisher):
        """Return a new call with unique samples."""
        load, choose = publisher.load, self._clock.random.choice
        numbers = [next(self._sample_numbers) for _ in range(choose(load.samples_per_call))]
        samples = [(b"%d" % number).ljust(choose(load.sample_bytes)) for number in numbers]
        self.calls.append(Call(publisher, samples, self._clock.now, choose(load.durable), choose(load.skip_suspended)))
        self._calls_by_sample.update(dict.fromkeys(samples, self.calls[-1]))
        return self.calls[-1]

    def abandon_calls(self, publisher):
        """Record that a publisher's process has ended."""
        for call in self.calls:
            if call.publisher is publisher:
                call.end()

    def record_taken(self, subscription, samples, machine=None):
        if machine in self.deleting_nodes:
            self._stored.update(samples)
        for sample in samples:
            if call := self._calls_by_sample.get(sample):
                self._copies[sample][subscription] += 1
                self._receivers[sample].add(machine)
                self._first_arrivals.setdefault((call.publisher, machine), self._clock.now)
                self._arrivals.append(call.began)

    def record_stored(self, subscription, samples):
        self.record_taken(subscription, samples)
        self._stored.update(samples)

    def record_buffered(self, subscription, samples):
        """Record the samples that a durable subscription has accepted, but not stored yet."""
        self._buffered[subscription].update(samples)

    def excuse(self, subscription):
        """Count a durable subscription's samples as stored, because its user has deleted it or lets it drop them."""
        samples = self._buffered.pop(subscription, ())
        self._stored.update(samples)

    def check_confirmed(self, call, samples):
        """Check samples at the moment of their confirmation."""
        for sample in samples:
            if call.durable and sample not in self._stored:
                self.report("confirmed, but not stored", f"sample {int(sample)} in {call}")
            elif not self._copies[sample] and sample not in self._stored:
                self.report("confirmed, but not taken", f"sample {int(sample)} in {call}")

    def check_copies(self):
        """Check the copies of all samples. Some can arrive after their call has returned."""
        for call in self.calls:
            for sample in call.samples:
                copies = max(self._copies[sample].values(), default=0)
                if copies > call.max_copies:
                    self.report("more copies than attempts", f"{copies} of sample {int(sample)} in {call}")

    def check_awaited(self, call, machines):
        """Check that a confirmed call has waited for those of the machines that its publisher had reached before."""
        for machine in machines:
            is_known = self._first_arrivals.get((call.publisher, machine), inf) < call.began
            if is_known and any(machine not in self._receivers[sample] for sample in call.samples):
                self.report("confirmed, but not awaited", f"{machine.name} in {call}")

    def has_progressed(self, *, before):
        """Return whether a sample whose call began before a time has arrived since this was last asked."""
        arrivals, self._arrivals = self._arrivals, []
        return min(arrivals, default=inf) < before

    def has_recovered(self, publisher, since):
        """Return whether a publisher's earlier calls have ended, and the later ones include a run of successes."""
        first_success = None
        for call in self.calls:
            if call.publisher is not publisher:
                continue
            if call.began < since:
                if call.has_succeeded is None:
                    return False
                continue
            if not call.has_succeeded:
                first_success = None
            elif first_success is None:
                first_success = call.began
            elif call.began - first_success >= STEADY_SECONDS:
                return True
        return False

    def report(self, rule, detail):
        self.violations.append(f"{rule}: {detail}, seen at {self._clock.now:.3f} s")
