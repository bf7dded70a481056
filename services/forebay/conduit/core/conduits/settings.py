"""Settings of a single conduit: window, packing and retransmission."""

from __future__ import annotations

from dataclasses import dataclass

from forebay.conduit.core.errors import SettingError

HEADER_BYTES = 12
"""Maximum size of a sample header."""


@dataclass(frozen=True)
class ConduitSettings:
    """Send and receive settings of one conduit. Times are in seconds."""

    window_octets: int = 16384
    """Maximum unacknowledged bytes, including sample headers."""
    window_samples: int = 1600
    """Maximum unacknowledged samples. Must be less than half the sequence number range."""
    drain_to: float = 0.0
    """Fraction of `window_octets` that a full window must drain to before it accepts samples again; 0 means empty."""
    latency_budget: float = 0.010
    """Maximum time that a sample waits to share a datagram; 0 never waits, and infinity waits for a flush."""
    mtu: int = 1472
    """Maximum datagram size in bytes."""
    number_bits: int = 14
    """Sequence number width: 7, 14 or 28.

    No datagram may stay in the network while half the number range, less the window, is used up. At 200,000 samples per
    second, that is 32 ms for 14 bits and ten minutes for 28 bits.
    """
    synch_interval: float = 0.010
    """Delay before the first SYNCH when sent samples are not acknowledged."""
    synch_longest: float = 1.0
    """Maximum SYNCH interval after backoff."""
    round_trip: float = 0.001
    """Estimated round-trip time. Repeated requests and retransmissions within this time are suppressed."""
    reorder_samples: int = 256
    """Size of the receiver's reorder buffer. With 0, samples after a gap are dropped and requested again."""

    def __post_init__(self) -> None:
        half = 1 << (self.number_bits - 1)
        if self.number_bits not in {7, 14, 28}:
            raise SettingError(f"number_bits is {self.number_bits}: must be 7, 14 or 28")
        if not 0 < self.window_samples < half:
            raise SettingError(
                f"window_samples is {self.window_samples}: must be between 1 and {half - 1} with "
                f"{self.number_bits}-bit sequence numbers"
            )
        if not 0 <= self.reorder_samples < half:
            raise SettingError(
                f"reorder_samples is {self.reorder_samples}: must be between 0 and {half - 1} with "
                f"{self.number_bits}-bit sequence numbers"
            )
        if self.window_octets < 1:
            raise SettingError(f"window_octets is {self.window_octets}: must be at least 1")
        if self.mtu <= HEADER_BYTES:
            raise SettingError(f"mtu is {self.mtu}: must be greater than {HEADER_BYTES} bytes")
        if not 0.0 <= self.drain_to <= 1.0:
            raise SettingError(f"drain_to is {self.drain_to}: must be between 0 and 1")
