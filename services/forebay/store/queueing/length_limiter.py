"""Enforces the length limits of a queue with the `drop-head` overflow policy.

- Messages that consumers can take at once do not count toward a limit, unless it includes unacknowledged messages.
  Otherwise a burst would lose messages although the consumers keep up.
- Messages that were requeued at the back of the queue are dropped first, because they are the oldest.
- Dead letters that wait for a target also have to make room for newer messages. They are not dropped, but moved to a
  queue for undeliverable dead letters.
- A size limit that counts only bodies needs an estimate of the other bytes per message. After a start, nothing is
  dropped until that estimate exists, because counting whole messages would drop too many.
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
"""Maximum number of rounds of dropping excess messages before other tasks on the event loop may run."""
SAMPLE_MESSAGES = 200
SAMPLE_BYTES = 256 << 10
"""Maximum bytes of stored messages that a started queue reads to estimate their size beyond the body.

The estimate is kept in `QueueCore.overhead`.
"""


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
        """Create the limiter.

        `demand` returns how many messages the consumers are about to take; see `DeliveryDispatcher.demand`.
        `on_overflow` receives the messages that are dropped.
        """
        self._on_overflow = on_overflow
        self._demand = demand
        self._redelivery = redelivery
        self._core = core
        self._dead_letters = dead_letters
        self.largest = 0
        """Upper bound on the size of any message in the queue."""

    def trim(self) -> None:
        """Drop the oldest messages while the queue exceeds its length limits, without reading from disk.

        If more must be dropped, wake the queue's background task to continue.
        """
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
        """Dead-letter or delete messages that a length limit has pushed out of the queue, and count them as dropped."""
        self._core.counters.dropped += total(runs)
        self._on_overflow(runs)
        self._dead_letters.discard(runs, deaths.MAXLEN)

    async def trim_deep(self) -> None:
        """Enforce the queue's length limits, reading messages from disk if that is needed to drop them.

        Dead letters without a target also count toward the limits. Excess ones move to the queue for undeliverable dead
        letters.
        """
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
        """Update the estimate of each message's bytes beyond its body (`QueueCore.overhead`) with these messages.

        As in RabbitMQ, the size limit of a client-declared queue counts only bodies.
        """
        core = self._core
        if contents:
            overhead = sum(len(content) - len(pb.Message.FromString(content).body) for content in contents)
            earlier = 0 if core.overhead is None else len(core.backing) + core.uncommitted
            core.overhead = (earlier * (core.overhead or 0) + overhead) / (earlier + len(contents))

    def exact_sizes(self, contents: Sequence[bytes]) -> list[int]:
        """Return a size for each message that leaves exactly its body, once the limits subtract the estimated rest."""
        overhead = round(self.depth.overhead)
        return [len(pb.Message.FromString(content).body) + overhead for content in contents]

    @property
    def depth(self) -> limits.QueueDepth:
        """The queue's current message counts and sizes, for checking its length limits when a message arrives.

        They include the dead letters that wait in the queue because they have no target.
        """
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
        """Return by how many messages and bytes the queue is over its limits, if it has unroutable dead letters.

        That many of these dead letters must leave the queue to make room for newer messages.
        """
        core = self._core
        if not self._dead_letters.unrouted.count or core.spec.overflow != "drop-head":
            return 0, 0
        depth = self.depth._replace(ready=core.ready, ready_bytes=core.ready_bytes)
        if max(limits.overshoot(core.spec, depth)) > 0 and depth.ready:
            depth = limits.without_demand(depth, self._demand(depth.ready, depth.ready_bytes))
        return limits.overshoot(core.spec, depth)

    @property
    def excess(self) -> int:
        """A lower bound on the number of ready messages to drop because of the queue's length limits.

        The queue may still exceed its size limit after that many are dropped.
        """
        core = self._core
        if core.spec.overflow != "drop-head" or not limits.has_limit(core.spec) or self._needs_sample:
            return 0
        ready = self.depth._replace(ready=core.ready, ready_bytes=core.ready_bytes, letters=0, letter_bytes=0)
        excess = limits.excess(core.spec, ready, self.largest)
        if excess and not core.spec.count_unacked:
            demand = self._demand(ready.ready, ready.ready_bytes)
            return limits.excess(core.spec, limits.without_demand(ready, demand), self.largest)
        return excess
