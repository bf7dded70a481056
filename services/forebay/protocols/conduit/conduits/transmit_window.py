"""The transmit window: the reliable samples that are written but not yet acknowledged."""

from __future__ import annotations

from bisect import bisect_right
from itertools import accumulate
from math import inf
from typing import TYPE_CHECKING, cast

from forebay.protocols.conduit.conduits.deferred_fragments import DeferredFragment

if TYPE_CHECKING:
    from collections.abc import Sequence


class TransmitWindow:
    """Encoded samples by unwrapped sequence number: in flight from `base`, and waiting from `sent` to `next`.

    A fixed window limits all of them to `nbytes`. A growing window applies that limit to the waiting samples only, so
    that a long link can be filled while a slow one still makes writers wait.
    """

    __slots__ = (
        "_deferred_end",
        "_limit",
        "_messages",
        "_nbytes",
        "_offsets",
        "_resume_at",
        "_samples",
        "base",
        "draining",
        "grows",
        "next",
        "sent",
        "stretched",
        "used",
        "waiting",
    )

    def __init__(self, nbytes: int, samples: int, first: int, drain_to: float = 0.0, grow_to: int = 0) -> None:
        """`first` is the sequence number of the first sample. The window grows if `grow_to` exceeds `nbytes`."""
        self.base = first
        """First unacknowledged sequence number."""
        self.sent = first
        """First sequence number that was never sent."""
        self.next = first
        """Sequence number of the next sample to be written."""
        self.used = 0
        """Number of unacknowledged bytes."""
        self.waiting = 0
        """Number of bytes that were never sent."""
        self.draining = False
        """Whether the window filled up and accepts nothing until it has drained."""
        self.grows = grow_to > nbytes
        self.stretched = False
        """Whether waiting samples may use the whole of a growing window."""
        self._nbytes = nbytes
        self._limit = max(nbytes, grow_to)
        self._samples = samples
        # If a growing window had to empty, the link would be idle until the writer refills it.
        self._resume_at = nbytes - int(nbytes * (max(drain_to, 0.5) if self.grows else drain_to))
        """Free bytes at which draining ends."""
        self._messages: list[bytes | DeferredFragment] = []
        self._deferred_end = first
        """No message from this sequence number on is deferred."""
        self._offsets = [0]
        """Start of each message in the stream of all messages, and the end of the last."""

    @property
    def unacknowledged(self) -> int:
        """Number of unacknowledged samples."""
        return self.next - self.base

    @property
    def free_samples(self) -> int:
        """Number of samples that may be added; 0 while draining."""
        return 0 if self.draining and self.drains() else self._samples - (self.next - self.base)

    @property
    def free_bytes(self) -> int:
        """Number of bytes that may be added; 0 while draining."""
        return 0 if self.draining and self.drains() else self._free()

    def can_double(self, overhead: int) -> bool:
        """Return whether it could stretch to hold a copy of its samples, each with `overhead` more bytes."""
        count = self.unacknowledged
        return 2 * count < self._samples and 2 * self.used + count * overhead < self._limit

    def drains(self) -> bool:
        """Return whether the window is still draining."""
        if self.draining and self._free() >= self._resume_at and self.unacknowledged < self._samples:
            self.draining = False
        return self.draining

    def freed_by(self, nbytes: int) -> int:
        """Return how many more than `free_bytes` may be added, if up to `nbytes` are sent meanwhile."""
        return 0 if self.drains() else min(nbytes, self._limit - self.used - self._free())

    def append(self, samples: Sequence[bytes | DeferredFragment], nbytes: float = inf) -> int:
        """Add the leading samples that fit into `nbytes`, and return their number."""
        offsets = self._offsets
        start, before = offsets.pop(), len(offsets)
        offsets += accumulate(map(len, samples), initial=start)
        del offsets[bisect_right(offsets, start + nbytes, before) :]
        count = len(offsets) - 1 - before
        self._messages += samples[:count]
        self.used += offsets[-1] - start
        self.waiting += offsets[-1] - start
        self.next += count
        if count and type(samples[0]) is DeferredFragment:
            self._deferred_end = self.next
        return count

    def fitting(self, nbytes: int, first: int | None = None) -> int:
        """Return the end of the samples from `first`, by default the waiting ones, that fit `nbytes`: at least one."""
        at = (self.sent if first is None else first) - self.base
        return self.base + max(bisect_right(self._offsets, self._offsets[at] + nbytes, at) - 1, at + 1)

    def mark_sent(self, stop: int) -> None:
        """Record that the samples before `stop` were sent."""
        self.sent = stop
        self.waiting = self._offsets[-1] - self._offsets[stop - self.base]

    def release(self, number: int) -> None:
        """Discard the samples before `number`, which must be between `base` and `next`."""
        if number > self.sent:
            self.mark_sent(number)
        count = number - self.base
        del self._messages[:count], self._offsets[:count]
        self.used = self._offsets[-1] - self._offsets[0]
        self.base = number

    def samples(self, first: int, stop: int) -> list[bytes]:
        """Return the encoded samples from `first` up to but excluding `stop`, both within the window."""
        found = self._messages[first - self.base : stop - self.base]
        if first >= self._deferred_end:
            return cast("list[bytes]", found)
        return [
            each.encode(number, number + 1) if isinstance(each, DeferredFragment) else each
            for number, each in enumerate(found, first)
        ]

    def deferred(self, number: int) -> DeferredFragment | None:
        """Return the message with this sequence number, if it is a deferred fragment."""
        message = self._messages[number - self.base]
        return message if isinstance(message, DeferredFragment) else None

    def _free(self) -> int:
        free = self._limit - self.used
        return free if self.stretched else max(0, min(free, self._nbytes - self.waiting))
