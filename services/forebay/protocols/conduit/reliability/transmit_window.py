"""The transmit window: the reliable samples that are written but not yet acknowledged."""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from math import inf
from typing import cast

from forebay.protocols.conduit.reliability.deferred_fragments import DeferredFragment


class TransmitWindow:
    """A channel's send buffer, which holds encoded reliable samples until they are acknowledged.

    Samples are indexed by sequence numbers that do not wrap around. Samples from `base` up to `sent` are in flight.
    Samples from `sent` up to `next` have not been sent yet.

    A fixed window holds at most `nbytes` in total. In a growing window, `nbytes` limits only the unsent samples. That
    allows enough data in flight for a link with high latency, while a link with low bandwidth still blocks writers.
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
        """Create an empty transmit window for `nbytes` bytes and `samples` samples.

        Its first sequence number is `first`. If `grow_to` is larger than `nbytes`, the window may grow up to that many
        bytes.
        """
        self.base = first
        """First unacknowledged sequence number."""
        self.sent = first
        """The sequence number of the first sample that has not been sent yet.

        All earlier ones were sent at least once.
        """
        self.next = first
        """Sequence number of the next sample to be written."""
        self.used = 0
        """Number of unacknowledged bytes."""
        self.waiting = 0
        """Total size in bytes of the samples in the window that have not been sent yet."""
        self.draining = False
        """Whether the window has become full.

        It then refuses samples until enough space is free again.
        """
        self.grows = grow_to > nbytes
        self.stretched = False
        """Whether the limit on unsent bytes is lifted, so that unsent samples may fill the whole window.

        It is set when the peer is unreachable and its full window blocks samples for other subscribers.
        """
        self._nbytes = nbytes
        self._limit = max(nbytes, grow_to)
        self._samples = samples
        # If a growing window had to empty, the link would be idle until the writer refills it.
        self._resume_at = nbytes - int(nbytes * (max(drain_to, 0.5) if self.grows else drain_to))
        """Number of free bytes at which a full window accepts samples again."""
        self._messages: list[bytes | DeferredFragment] = []
        self._deferred_end = first
        """The sequence number after the last fragment that is stored as a placeholder and encoded only when sent."""
        self._offsets = [0]
        """The cumulative byte offset at which each message starts, followed by the end of the last one."""

    @property
    def unacknowledged(self) -> int:
        """Number of unacknowledged samples."""
        return self.next - self.base

    @property
    def free_samples(self) -> int:
        """How many more samples the window accepts.

        After the window has become full, this is 0 until enough space is free.
        """
        return 0 if self.draining and self.drains() else self._samples - (self.next - self.base)

    @property
    def free_bytes(self) -> int:
        """How many more bytes the window accepts.

        After the window has become full, this is 0 until enough space is free.
        """
        return 0 if self.draining and self.drains() else self._free()

    def can_double(self, overhead: int) -> bool:
        """Return whether the window, at its maximum size, has room to write all of its samples a second time.

        Each repeated sample is assumed to need `overhead` more bytes than the original.
        """
        count = self.unacknowledged
        return 2 * count < self._samples and 2 * self.used + count * overhead < self._limit

    def drains(self) -> bool:
        """Return whether the window still refuses samples after having been full.

        This also clears `draining` once enough space is free.
        """
        if self.draining and self._free() >= self._resume_at and self.unacknowledged < self._samples:
            self.draining = False
        return self.draining

    def freed_by(self, nbytes: int) -> int:
        """Return how much space for new samples would be gained by sending up to `nbytes` of unsent samples."""
        return 0 if self.drains() else min(nbytes, self._limit - self.used - self._free())

    def append(self, samples: Sequence[bytes | DeferredFragment], nbytes: float = inf) -> int:
        """Append samples in order while their total size is at most `nbytes`, and return how many were added."""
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
        """Return the sequence number of the first sample that does not fit into `nbytes`.

        Sizes are added up from the sample `first`, by default the first unsent one. That sample always counts as
        fitting, whatever its size.
        """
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
            message.encode(number, number + 1) if isinstance(message, DeferredFragment) else message
            for number, message in enumerate(found, first)
        ]

    def deferred(self, number: int) -> DeferredFragment | None:
        """Return the message with this sequence number if it is a fragment that is not encoded yet, or else None."""
        message = self._messages[number - self.base]
        return message if isinstance(message, DeferredFragment) else None

    def _free(self) -> int:
        free = self._limit - self.used
        return free if self.stretched else max(0, min(free, self._nbytes - self.waiting))
