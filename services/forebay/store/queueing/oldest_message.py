"""Finds when a queue's oldest message was received, whatever its state.

Only the message itself has that time. If it is paged out, it is read in the background, and only after the queue's
status has been asked for.
"""

from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.positions import get_levels
from forebay.store.backing.variable_queue import VariableQueue
from forebay.store.queueing.queue_core import QueueCore

STALE_SECONDS = 150.0
"""Seconds for which the time of a former oldest message stands in for that of its successor, while that is being read.

Without this, a queue that is draining a backlog from disk would never have a time.
"""


class _Known(NamedTuple):
    seq: int
    taken_ms: int
    seen_at: float
    """The monotonic time at which this message was last seen to be the oldest."""


class OldestMessage:
    """Knows the oldest message of each priority level of one queue."""

    __slots__ = ("_core", "_known", "needs_reading")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._known: dict[int, _Known] = {}
        self.needs_reading = False
        """Whether `read` should be called."""

    def taken_ms(self) -> int:
        """Return when the oldest message was received, in Unix milliseconds; 0 if there is none, or it is unknown."""
        core = self._core
        if not (len(core.backing) or core.backing.unacked):
            self._known.clear()
            return 0
        now = core.clock.monotonic()
        times = []
        for number, _, seq in self._refresh():
            known = self._known.get(number)
            if known is None or known.seq != seq:
                self.needs_reading = True
                core.wake()
            times.append(known.taken_ms if known and now < known.seen_at + STALE_SECONDS else 0)
        return min(times, default=0)

    async def read(self) -> None:
        """Read the oldest messages that are only on disk."""
        self.needs_reading = False
        core = self._core
        for number, level, seq in self._refresh():
            if (known := self._known.get(number)) and known.seq == seq:
                continue
            with core.deliveries.holder() as holder:
                await core.deliveries.acquire(holder, core.message_bytes // max(core.messages, 1))
                for run in (await level.browse(seq, 1, 0)).runs:
                    self._remember(number, seq, next(iter(run.contents or ()), b""))

    def _refresh(self) -> list[tuple[int, VariableQueue, int]]:
        """Note the times that need no reading. Return the number, queue and oldest message of each level in use."""
        found = []
        for number, level in enumerate(get_levels(self._core.backing)):
            if not (isinstance(level, VariableQueue) and (len(level) or level.unacked) and (oldest := level.oldest())):
                self._known.pop(number, None)
                continue
            seq, content = oldest
            if (known := self._known.get(number)) and known.seq == seq:
                self._known[number] = known._replace(seen_at=self._core.clock.monotonic())
            elif content is not None:
                self._remember(number, seq, content)
            found.append((number, level, seq))
        return found

    def _remember(self, level: int, seq: int, content: bytes) -> None:
        self._known[level] = _Known(seq, pb.Message.FromString(content).taken_ms, self._core.clock.monotonic())
