"""State of xon/xoff flow control between threads.

A push into a full queue sends xoff to the sender and registers it with the queue's owner (ntf-xon, "notify with xon").
When the queue falls below its low watermark, the owner sends xon to all waiting senders; one xon cancels all its xoffs.
A waiting sender repeats ntf-xon, so a lost signal only delays it.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from forebay.runtime.arguments import as_seconds, check_fields
from forebay.util.aliases import renamed


@renamed(longest_repeat="max_probe_interval")
@dataclass(frozen=True)
class FlowSettings:
    """Flow control timers, in seconds."""

    repeat: float = 0.05
    """Delay before a paused sender first repeats ntf-xon. The delay then doubles."""
    max_probe_interval: float = 1.0
    """Maximum delay between repeats, and the interval at which a paused sender probes its recipients."""
    block_limit: float = 30.0
    """Time after which a paused sender resumes anyway and raises an alarm, unless its recipient is working."""
    handler_limit: float = field(default=900.0, kw_only=True)
    """Time for one message after which a handler counts as stuck, so that its thread is no longer working."""

    if TYPE_CHECKING:
        longest_repeat: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_seconds, "repeat", "max_probe_interval", "block_limit", "handler_limit")


@dataclass(slots=True)
class _Block:
    since: float
    due: float
    interval: float
    retry_at: float
    """When the sender's handler may run again, although the block lasts."""


class Throttle:
    """The sender's side: the recipients that have sent xoff. Times are monotonic seconds."""

    __slots__ = ("_blocks", "_settings")

    def __init__(self, settings: FlowSettings) -> None:
        self._settings = settings
        self._blocks: dict[str, _Block] = {}

    def __len__(self) -> int:
        return len(self._blocks)

    @property
    def blockers(self) -> list[str]:
        """The addresses of the recipients that have sent xoff and no xon since."""
        return list(self._blocks)

    def xoff(self, blocker: str, now: float) -> bool:
        """Start waiting for a recipient, and return whether that wait is new. A repeated xoff changes nothing."""
        if blocker in self._blocks:
            return False
        repeat = self._settings.repeat
        self._blocks[blocker] = _Block(now, now + repeat, repeat, now + self._settings.block_limit)
        return True

    def xon(self, blocker: str) -> bool:
        """Stop waiting for a recipient, and return whether it was being waited for."""
        return self._blocks.pop(blocker, None) is not None

    def progress(self, blocker: str, now: float) -> None:
        """Restart the block limit, because a recipient is still receiving or working."""
        if block := self._blocks.get(blocker):
            block.since = now

    def take_retry(self, blocker: str, now: float) -> bool:
        """Return True once for each wait, when it has lasted for the block limit."""
        block = self._blocks.get(blocker)
        if block is None or now < block.retry_at:
            return False
        block.retry_at = float("inf")
        return True

    def next_due(self) -> float | None:
        """Return the time at which `repeats` or `overdue` next has a result, or None if nothing is blocked."""
        limit = self._settings.block_limit
        return min((min(block.due, block.since + limit) for block in self._blocks.values()), default=None)

    def repeats(self, now: float) -> list[str]:
        """Return the recipients to which ntf-xon must be repeated now."""
        found = []
        for blocker, block in self._blocks.items():
            if block.due <= now:
                block.interval = min(block.interval * 2, self._settings.max_probe_interval)
                block.due = now + block.interval
                found.append(blocker)
        return found

    def overdue(self, now: float) -> list[str]:
        """Remove and return the recipients that have reached the block limit."""
        limit = self._settings.block_limit
        found = [blocker for blocker, block in self._blocks.items() if block.since + limit <= now]
        for blocker in found:
            del self._blocks[blocker]
        return found


class Waiters:
    """The recipient's side: senders that wait for its xon."""

    __slots__ = ("_waiting",)

    def __init__(self) -> None:
        self._waiting: dict[str, None] = {}

    def __bool__(self) -> bool:
        return bool(self._waiting)

    def add(self, sender: str) -> None:
        """Register a sender for the next xon."""
        self._waiting[sender] = None

    def discard(self, sender: str) -> None:
        """Forget a sender."""
        self._waiting.pop(sender, None)

    def release(self) -> list[str]:
        """Remove and return all waiting senders."""
        waiting = list(self._waiting)
        self._waiting.clear()
        return waiting
