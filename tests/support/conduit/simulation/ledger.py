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
    has_succeeded: bool | None = None
    """None while it runs."""
    max_copies: float = inf

    def __str__(self):
        return f"the call of {self.publisher.name} at {self.began:.3f} s"


class Ledger:
    def __init__(self, clock):
        self.violations = []
        self.calls = []
        self._clock = clock
        self._sample_numbers = count()
        self._copies = defaultdict(Counter)
        """How often each subscription has got each sample."""
        self._stored = set()

    def begin(self, publisher):
        """Return a new call with unique samples."""
        load = publisher.load
        numbers = [next(self._sample_numbers) for _ in range(load.samples_per_call)]
        samples = [(b"%d" % number).ljust(load.sample_bytes) for number in numbers]
        self.calls.append(Call(publisher, samples, self._clock.now))
        return self.calls[-1]

    def record_taken(self, subscription, samples):
        for sample in samples:
            self._copies[sample][subscription] += 1

    def record_stored(self, subscription, samples):
        self.record_taken(subscription, samples)
        self._stored.update(samples)

    def check_confirmed(self, call, samples):
        """Check samples at the moment of their confirmation."""
        for sample in samples:
            if call.publisher.load.durable and sample not in self._stored:
                self.report("confirmed, but not stored", f"sample {int(sample)} in {call}")
            elif not self._copies[sample]:
                self.report("confirmed, but not taken", f"sample {int(sample)} in {call}")

    def check_copies(self):
        """Check the copies of all samples. Some can arrive after their call has returned."""
        for call in self.calls:
            for sample in call.samples:
                copies = max(self._copies[sample].values(), default=0)
                if copies > call.max_copies:
                    self.report("more copies than attempts", f"{copies} of sample {int(sample)} in {call}")

    def count_copies(self, *, before):
        """Return how many copies have arrived of the samples whose calls began before a time."""
        return sum(
            self._copies[sample].total() for call in self.calls if call.began < before for sample in call.samples
        )

    def has_recovered(self, publisher, since):
        """Return whether a publisher's calls after a time include an uninterrupted run of successes."""
        first_success = None
        for call in self.calls:
            if call.publisher is not publisher or call.began < since:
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
