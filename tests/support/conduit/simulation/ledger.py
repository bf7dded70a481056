"""Records what the subscriptions got and what the publishers were told, and compares the two."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import count
from math import inf
from typing import NamedTuple

from support.conduit.simulation.model import Wait

STEADY_SECONDS = 2
"""A publisher has recovered once its calls have succeeded for this long."""
NOTICE_SECONDS = 0.5
"""Time in which a publisher learns that a subscription has ended. Until then, its successor can get the samples."""


@dataclass
class Call:
    publisher: object
    samples: list[bytes]
    began: float
    durable: bool
    skip_suspended: bool
    sender: object
    """The process that had the publisher's conduit sessions when the call began."""
    had_clear_links: bool
    """Whether no fault had delayed the announcements of subscriptions at that time."""
    has_succeeded: bool | None = None
    """None while it runs."""
    max_copies: float = inf

    def end(self):
        self.has_succeeded = bool(self.has_succeeded)

    def __str__(self):
        return f"the call of {self.publisher.name} at {self.began:.3f} s"


class Debt(NamedTuple):
    """A confirmed call with samples that a subscription lacks. That is right if the subscription has ended."""

    call: Call
    had_to_wait: bool
    """Whether the call had to wait for the subscription if that lasts. Otherwise, its session may have ended."""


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
        self._first_arrivals = {}
        self._proofs = defaultdict(lambda: defaultdict(list))
        """By a publisher and its sender, the arrivals that show that they know a subscription and its machine."""
        self._debts = defaultdict(list)
        self._arrivals = []
        """For each copy since the last call of `has_progressed`, when its call began."""
        self._stored = set()
        self._taken = defaultdict(set)
        self._buffered = defaultdict(set)

    def begin(self, publisher, sender, has_clear_links):
        """Return a new call with unique samples."""
        load, choose = publisher.load, self._clock.random.choice
        numbers = [next(self._sample_numbers) for _ in range(choose(load.samples_per_call))]
        samples = [(b"%d" % number).ljust(choose(load.sample_bytes)) for number in numbers]
        options = choose(load.durable), choose(load.skip_suspended)
        self.calls.append(Call(publisher, samples, self._clock.now, *options, sender, has_clear_links))
        self._calls_by_sample.update(dict.fromkeys(samples, self.calls[-1]))
        return self.calls[-1]

    def make_noise(self, count):
        """Return unique samples that belong to no call."""
        return [b"-%d" % next(self._sample_numbers) for _ in range(count)]

    def call_of(self, sample):
        return self._calls_by_sample[sample]

    def is_stored(self, sample):
        return sample in self._stored

    def abandon_calls(self, publisher):
        """Record that a publisher's process has ended."""
        for call in self.calls:
            if call.publisher is publisher:
                call.end()

    def record_taken(self, subscription, samples, machine):
        (self._stored if machine in self.deleting_nodes else self._taken[machine]).update(samples)
        for sample in samples:
            if call := self._calls_by_sample.get(sample):
                self._copies[sample][subscription] += 1
                first_arrival = self._first_arrivals.setdefault(subscription, self._clock.now)
                if call.had_clear_links and call.began > first_arrival + NOTICE_SECONDS:
                    self._proofs[call.publisher, call.sender][subscription, machine].append((self._clock.now, call))
                self._arrivals.append(call.began)
                self._check_debts(subscription, call, machine)
            else:  # Other samples delay the calls too, and are only published until the last fault ends.
                self._arrivals.append(0)

    def begin_deletion(self, node):
        """Count the samples that have reached a node as deleted with its durable subscription."""
        self.deleting_nodes.add(node)
        self._stored.update(self._taken.pop(node, ()))

    def record_stored(self, subscription, samples, machine):
        self.record_taken(subscription, samples, machine)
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

    def record_debts(self, call, awaits):
        """Note the subscriptions that a publisher knew before, and that lack samples of its confirmed call.

        `awaits` returns how long the call has to wait. It takes a subscription, its machine, and the latest time at
        which the publisher is known to have had a session with that.
        """
        for (subscription, machine), proofs in self._proofs[call.publisher, call.sender].items():
            if all(self._copies[sample][subscription] for sample in call.samples):
                continue
            if earlier := [proof.began for arrival, proof in proofs if arrival < call.began]:
                wait = awaits(subscription, machine, max(earlier))
                if wait is Wait.ALWAYS or (wait is Wait.DURING_SESSION and call.max_copies == 1):
                    self._debts[subscription].append(Debt(call, wait is Wait.ALWAYS))

    def _check_debts(self, subscription, arrived, machine):
        """A sample that arrives later shows that the subscription has lasted.

        If it is from a call that needed one attempt, it also shows that the session has lasted for that call.
        """
        debts = self._debts[subscription]
        if broken := next((debt for debt in debts if debt.had_to_wait or debt.call is arrived), None):
            self.report("confirmed, but not awaited", f"{machine.name} in {broken.call}")
            debts.clear()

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
