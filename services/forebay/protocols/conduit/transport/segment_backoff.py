"""Decides for each address whether to use `UDP_SEGMENT`, whose bursts some drivers and tunnels drop silently."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Hashable

PROVEN_DATAGRAMS = 4096
"""After this many segments without a loss, a path is known to carry them. A default window holds fewer."""
FIRST_PAUSE = 1.0
"""Seconds without segments after a loss. The pause grows while the path fails again."""
PAUSE_FACTOR = 10
MAX_PAUSE = 600.0
MAX_ADDRESSES = 10_000


@dataclass(slots=True)
class _Path:
    segments: int = 0
    """Datagrams that were sent as segments since the last loss."""
    pause: float = 0.0
    paused_until: float = -inf


class SegmentBackoff:
    """Suspects the segments whenever losses follow them closely. A false suspicion costs only CPU time."""

    def __init__(self) -> None:
        self._paths: dict[Hashable, _Path] = {}

    def allows(self, address: Hashable, now: float) -> bool:
        """Return whether datagrams for an address may be sent as segments."""
        path = self._paths.get(address)
        return path is None or now >= path.paused_until

    def record_segments(self, address: Hashable, count: int) -> None:
        """Count datagrams that were sent as segments."""
        if address not in self._paths:
            if len(self._paths) >= MAX_ADDRESSES:
                del self._paths[next(iter(self._paths))]
            self._paths[address] = _Path()
        self._paths[address].segments += count

    def record_loss(self, address: Hashable, now: float) -> None:
        """Note that a datagram for an address has to be sent again."""
        path = self._paths.get(address)
        if path is None or not path.segments:
            return
        if path.segments >= PROVEN_DATAGRAMS:
            path.pause = 0.0
        else:
            path.pause = min(path.pause * PAUSE_FACTOR or FIRST_PAUSE, MAX_PAUSE)
        path.paused_until = now + path.pause
        path.segments = 0
