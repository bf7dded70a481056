"""Decides for each destination whether to use UDP segmentation offload (`UDP_SEGMENT`).

That option sends many datagrams with one system call. Some drivers and tunnels silently drop datagrams that are sent
this way.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from math import inf

PROVEN_DATAGRAMS = 4096
"""Number of datagrams after which UDP segmentation offload is trusted to work for a destination.

If this many were sent with offload since the last loss, a new loss does not pause offload. The number is larger than a
default transmit window, so it is not reached if all of the datagrams are dropped.
"""
FIRST_PAUSE = 1.0
"""Seconds for which segmentation offload is paused after a loss. The pause grows if the path fails again."""
PAUSE_FACTOR = 10
MAX_PAUSE = 600.0
MAX_ADDRESSES = 10_000


@dataclass(slots=True)
class _Path:
    segments: int = 0
    """Number of datagrams that were sent with segmentation offload since the last loss."""
    pause: float = 0.0
    paused_until: float = -inf


class SegmentBackoff:
    """Pauses UDP segmentation offload for a destination if datagrams are lost soon after it is used.

    The loss may have another cause. An unnecessary pause is harmless, because it only costs some CPU time.
    """

    def __init__(self) -> None:
        self._paths: dict[Hashable, _Path] = {}

    def allows(self, address: Hashable, now: float) -> bool:
        """Return whether datagrams for an address may be sent with UDP segmentation offload."""
        path = self._paths.get(address)
        return path is None or now >= path.paused_until

    def record_segments(self, address: Hashable, count: int) -> None:
        """Count datagrams that were sent with UDP segmentation offload."""
        if address not in self._paths:
            if len(self._paths) >= MAX_ADDRESSES:
                del self._paths[next(iter(self._paths))]
            self._paths[address] = _Path()
        self._paths[address].segments += count

    def record_loss(self, address: Hashable, now: float) -> None:
        """Record that a datagram to `address` was lost, and pause segmentation offload if that may be the cause.

        Offload is paused if it was used for this address since the previous loss, but for fewer than `PROVEN_DATAGRAMS`
        datagrams.
        """
        path = self._paths.get(address)
        if path is None or not path.segments:
            return
        if path.segments >= PROVEN_DATAGRAMS:
            path.pause = 0.0
        else:
            path.pause = min(path.pause * PAUSE_FACTOR or FIRST_PAUSE, MAX_PAUSE)
        path.paused_until = now + path.pause
        path.segments = 0
