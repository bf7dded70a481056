"""How much the backlogs may keep when the volume or the `maxStoredBytes` of their virtual host runs short. No I/O."""

from collections.abc import Callable
from math import inf

from forebay.runtime.clock import Clock
from forebay.store.queueing.dead_letters.set_aside import HostSpace

LOW, RESTORED = 0.05, 0.15
"""The free part of the space at which backlogs give way, and that which they leave. The latter clears every alarm."""
KEPT_SHARE = 0.25
"""The part of the space that backlogs keep in any case. If they are smaller, something else has filled it."""
RECLAIM_SECONDS = 5.0
"""A cap stays for this long, because the volume gets the space of dropped messages back only after a while."""
SpaceOf = Callable[[str], HostSpace]


class StorageCaps:
    """It has no caps before the first measurement."""

    def __init__(self, clock: Clock) -> None:
        self.space_of: SpaceOf = lambda _: HostSpace(0, 0)
        """Returns the latest measurement of a virtual host."""
        self._clock = clock
        self._caps: dict[str, tuple[float, float]] = {}
        """By virtual host, each with the time until which it stays."""

    def cap(self, host: str, used: int) -> float:
        """Return the bytes that the backlogs of a virtual host may keep of those that they use; inf for all."""
        total, free = self.space_of(host)
        now = self._clock.monotonic()
        cap, until = self._caps.pop(host, (inf, now))
        if free >= total * RESTORED or (now >= until and free >= total * LOW):
            return inf
        if now >= until:
            cap = max(used + free - total * RESTORED, total * KEPT_SHARE)
            until = now + RECLAIM_SECONDS
        self._caps[host] = cap, until
        return cap
