"""Enforces the length limits of a queue with the `drop-head` overflow policy.

- Messages that consumers can take at once do not count, unless the limit includes unacknowledged ones. Otherwise a
  burst would lose messages although the consumers keep up.
- Messages that were requeued to the back are the oldest, so they are dropped first.
- Dead letters without a target give way to newer messages, and are set aside rather than dropped.
- If a size limit counts only bodies, nothing is dropped after a start until the overhead of a message is known. Whole
  sizes would drop too much.
"""

from collections.abc import Callable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run, total
from forebay.store.queueing import limits
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.publisher import DeadLetterPublisher
from forebay.store.queueing.delivery.redelivery import Redelivery
from forebay.store.queueing.queue_core import QueueCore

MAX_TRIM_PASSES = 500
"""Maximum number of passes before yielding to the event loop."""
SAMPLE_MESSAGES = 200
SAMPLE_BYTES = 256 << 10
"""Stored messages from which `QueueCore.overhead` is estimated after a start."""


class LengthLimiter:
    """Drops or dead-letters the oldest messages of a queue that exceeds its limits."""

    def __init__(
        self,
        core: QueueCore,
        dead_letters: DeadLetterPublisher,
        demand: Callable[[int, int], int],
        redelivery: Callable[[], Redelivery],
        *,
        on_overflow: Callable[[Sequence[Run]], None],
    ) -> None:
        """`demand` is that of `DeliveryDispatcher`. `on_overflow` receives the messages that are dropped."""
        self._on_overflow = on_overflow
        self._demand = demand
        self._redelivery = redelivery
        self._core = core
        self._dead_letters = dead_letters
        self.largest = 0
        """Upper bound on the size of any message in the queue."""

    def trim(self) -> None:
        """Drop excess messages whose metadata is in memory, and wake the background task if more must go."""
        core = self._core
        if not limits.has_limit(core.spec):
            return
        if max(self._excess_letters()) > 0 or self._needs_sample:
            core.wake()
        if core.back.count and self.excess:
            self._redelivery().advance_back(entirely=True)  # They are the oldest, so they are dropped first.
        for _ in range(MAX_TRIM_PASSES):
            if not (count := self.excess):
                return
            runs = core.backing.drop(count)
            self.discard(runs)
            if not runs:
                break
        if self.excess:
            core.wake()

    def discard(self, runs: Sequence[Run]) -> None:
        """Count held messages as dropped, and remove or dead-letter them."""
        self._core.counters.dropped += total(runs)
        self._on_overflow(runs)
        self._dead_letters.discard(runs, deaths.MAXLEN)

    async def trim_deep(self) -> None:
        """Like `trim`, but also load messages that are only on disk, and set aside dead letters without a target."""
        core = self._core
        if self._needs_sample:
            runs, _ = await core.backing.browse(0, SAMPLE_MESSAGES, SAMPLE_BYTES)
            self.measure([content for run in runs for content in run.contents or ()] or [b""])
        self.trim()
        if self.excess:
            await self._core.backing.warm_victims()
            self.trim()
        if max(amounts := self._excess_letters()) > 0 and await self._dead_letters.evict_unrouted(*amounts):
            core.wake()

    def measure(self, contents: Sequence[bytes]) -> None:
        """Include messages in `QueueCore.overhead`: as in RabbitMQ, a declared queue's limit counts only bodies."""
        core = self._core
        if contents:
            overhead = sum(len(content) - len(pb.Message.FromString(content).body) for content in contents)
            earlier = 0 if core.overhead is None else len(core.backing) + core.uncommitted
            core.overhead = (earlier * (core.overhead or 0) + overhead) / (earlier + len(contents))

    @property
    def depth(self) -> limits.QueueDepth:
        """All that the limits apply to when a message arrives."""
        core = self._core
        letters = self._dead_letters.unrouted
        if not (letters.count or core.overhead):
            return core.depth
        overhead = (core.overhead or 0) if core.spec.rules.counts_bodies_only else 0
        return core.depth._replace(letters=letters.count, letter_bytes=letters.size_bytes, overhead=overhead)

    @property
    def _needs_sample(self) -> bool:
        core = self._core
        return (
            core.spec.max_bytes is not None
            and core.spec.rules.counts_bodies_only
            and core.overhead is None
            and len(core.backing) > 0
        )

    def _excess_letters(self) -> tuple[int, int]:
        """Return the count and size by which dead letters without a target have to give way to newer messages."""
        core = self._core
        if not self._dead_letters.unrouted.count or core.spec.overflow != "drop-head":
            return 0, 0
        depth = self.depth._replace(ready=core.ready, ready_bytes=core.ready_bytes)
        if max(limits.overshoot(core.spec, depth)) > 0 and depth.ready:
            depth = limits.without_demand(depth, self._demand(depth.ready, depth.ready_bytes))
        return limits.overshoot(core.spec, depth)

    @property
    def excess(self) -> int:
        """Lower bound on the number of ready messages to drop."""
        core = self._core
        if core.spec.overflow != "drop-head" or not limits.has_limit(core.spec) or self._needs_sample:
            return 0
        ready = self.depth._replace(ready=core.ready, ready_bytes=core.ready_bytes, letters=0, letter_bytes=0)
        excess = limits.excess(core.spec, ready, self.largest)
        if excess and not core.spec.count_unacked:
            demand = self._demand(ready.ready, ready.ready_bytes)
            return limits.excess(core.spec, limits.without_demand(ready, demand), self.largest)
        return excess
