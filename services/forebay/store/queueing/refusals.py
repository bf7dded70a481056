"""Tells a queue that keeps refusing messages from one that has met its length limit in a single burst. No I/O."""

from collections.abc import Callable
from dataclasses import dataclass

from forebay.store.queueing import limits
from forebay.store.queueing.queue_core import QueueCore

LASTING_SECONDS = 10.0
"""Minimum time between the first and the last refusal of a series for the queue to count as full."""
QUIET_SECONDS = 60.0
"""Time without a refusal that ends a series, if the queue has room but is still more than half full."""

_HOLDS_UP = "MQTT 3 publishers wait for it, which holds up their messages to all other queues and subscribers"
_ALONE = "It holds up no other queue, unless a publisher chooses to wait for room"


@dataclass(slots=True)
class _Series:
    first: float
    last: float = 0.0
    size: int = 0
    """The size of the latest refused message."""
    published: int = 0
    """The number of messages that the queue had accepted by the latest refusal."""
    held_up_at: float = -QUIET_SECONDS


class Refusals:
    """The current series of a queue's refusals for lack of room."""

    __slots__ = ("_core", "_depth", "_series")

    def __init__(self, core: QueueCore, depth: Callable[[], limits.QueueDepth]) -> None:
        self._core = core
        self._depth = depth
        self._series: _Series | None = None

    def note(self, size: int, *, holds_up: bool) -> None:
        """Record that a message of this size is refused. `holds_up` says that an MQTT 3 publisher waits with it."""
        now = self._core.clock.monotonic()
        series = self._series = self._series or _Series(now)
        series.last = now
        series.size = size
        series.published = self._core.counters.published
        if holds_up:
            series.held_up_at = now

    def problem(self) -> str:
        """End the series if the queue has recovered. Return the problem and its remedies if it lasts, or else ""."""
        if not (series := self._series):
            return ""
        spec = self._core.spec
        depth = self._depth()
        now = self._core.clock.monotonic()
        has_room = self._core.counters.published > series.published or limits.count_fitting(spec, depth, [series.size])
        has_recovered = has_room and (now - series.last >= QUIET_SECONDS or not limits.is_half_full(spec, depth))
        if has_recovered or spec.overflow == "drop-head":
            self._series = None
        if not self._series or series.last - series.first < LASTING_SECONDS:
            return ""
        effect = _HOLDS_UP if now - series.held_up_at < QUIET_SECONDS else _ALONE
        setting = (
            "`overflow: DropHead` in a policy or `x-overflow: drop-head`" if spec.declared else "`overflow: DropHead`"
        )
        return (
            f"the queue is full, and keeps refusing messages. {effect}. Make room: consume from it, purge it or raise "
            f"its limit. If it may lose its oldest messages, write {setting}"
        )
