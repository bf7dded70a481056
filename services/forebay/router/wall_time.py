"""Wall time in the unit in which routers exchange it."""

from forebay.runtime.clock import Clock


def wall_ms(clock: Clock) -> int:
    """Return the Unix time in milliseconds."""
    return int(clock.wall() * 1000)
