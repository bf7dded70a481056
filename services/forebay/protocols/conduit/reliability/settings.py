"""Settings of a single conduit: window, packing and retransmission."""

from dataclasses import dataclass, fields
from typing import Any

from forebay.protocols.conduit.errors import SettingError

HEADER_BYTES = 12
"""Maximum size of a sample header."""
DEFAULT_LATENCY_BUDGET = 0.010
DEFAULT_MTU = 1472
SAFE_DATAGRAM_BYTES = 1200
"""A datagram size that, with all headers, fits into the minimum MTU of IPv6, and so into common tunnels."""
MIN_FILL_BYTES = 128
DEFAULT_WINDOW_BYTES = 16384
DEFAULT_WINDOW_SAMPLES = 1600
DEFAULT_REORDER_SAMPLES = 256
GROWN_WINDOW_BYTES = 4 << 20
"""Default maximum size, in bytes, to which a transmit window can grow.

Recovering from a lost datagram can take several round trips, during which the window keeps filling. This size is enough
for that on a link with 10 Mbit/s and a round-trip time of 600 ms.
"""
GROWN_WINDOW_SAMPLES = 1 << 16


def convert_durations(settings: Any) -> None:
    """Replace each `timedelta` in a frozen dataclass with its seconds."""
    for setting in fields(settings):
        if total_seconds := getattr(getattr(settings, setting.name), "total_seconds", None):
            object.__setattr__(settings, setting.name, total_seconds())


@dataclass(frozen=True)
class ConduitSettings:
    """Send and receive settings of one conduit. Times are in seconds."""

    window_bytes: int = DEFAULT_WINDOW_BYTES
    """Size of the transmit window: the maximum unacknowledged bytes, including sample headers.

    If the window can grow (see `max_window_bytes`), this limits only the bytes that have not been sent yet.
    """
    window_samples: int = DEFAULT_WINDOW_SAMPLES
    """Maximum number of unacknowledged samples in a transmit window that does not grow.

    It must be less than half the range of sequence numbers.
    """
    drain_to: float = 0.0
    """How far a full transmit window must empty before it accepts samples again.

    The value is a fraction of `window_bytes`.

    With 0, it must become completely empty. A window that can grow counts only its unsent bytes, and uses at least 0.5.
    """
    latency_budget: float = DEFAULT_LATENCY_BUDGET
    """Maximum seconds that a sample is delayed so that it can share a datagram with later samples.

    With 0, samples are sent at once. With infinity, a partly filled datagram waits for an explicit flush. With a value
    of at most the default, a sample is delayed only while earlier samples are still in flight.
    """
    mtu: int = DEFAULT_MTU
    """Maximum datagram size in bytes.

    Datagrams are normally filled only up to `fill_bytes`. A larger one is sent for a message that cannot be split into
    fragments, or that would otherwise need too many fragments.
    """
    number_bits: int = 14
    """Number of bits in a sequence number: 7, 14 or 28.

    Sequence numbers wrap around, so a long-delayed datagram could be mistaken for a new one. A datagram must therefore
    arrive before the sender has sent a further N samples, where N is half the number range minus the window size. At
    200,000 samples per second, that allows 32 ms with 14 bits and ten minutes with 28 bits.
    """
    synch_interval: float = 0.010
    """Minimum time before the sender asks again for a missing acknowledgement. It rises with the round-trip time."""
    max_synch_interval: float = 1.0
    """Limit on the backoff between the sender's requests for a missing acknowledgement.

    The interval is longer only if `synch_interval` or the round-trip time requires it.
    """
    round_trip: float = 0.001
    """Minimum seconds before a retransmission request is repeated, or a repeated one is answered.

    If the measured round-trip time is longer, the receiver waits for that long between its requests. These limits do
    not apply to selective acknowledgements.
    """
    reorder_samples: int = DEFAULT_REORDER_SAMPLES
    """Number of samples that a receiver buffers while it waits for an earlier, missing sample.

    With 0, such samples are dropped and requested again. If the value is at least the default and the peer uses
    selective acknowledgements, the buffer is enlarged to hold that peer's whole transmit window.
    """
    max_window_bytes: int | None = None
    """Maximum size to which the transmit window may grow, for a peer with selective acknowledgements.

    None means 4 MiB, or `window_bytes` if that is larger. However, if `window_bytes` or `window_samples` is below its
    default, None means that the window does not grow.
    """
    fill_bytes: int | None = None
    """Target size of a datagram in bytes: samples are packed together up to this size, at most `mtu`.

    None means 1200 if `mtu` has its default value, and otherwise `mtu`.
    """

    @property
    def preferred_size(self) -> int:
        """Size to which datagrams are filled."""
        if self.fill_bytes is not None:
            return min(self.fill_bytes, self.mtu)
        # The API server stores the default in every resource, so that value says nothing about the path.
        return SAFE_DATAGRAM_BYTES if self.mtu == DEFAULT_MTU else self.mtu

    @property
    def waits_when_idle(self) -> bool:
        """Whether a sample waits for others to fill its datagram even when nothing is in flight.

        That is the case if `latency_budget` is above its default.
        """
        return self.latency_budget > DEFAULT_LATENCY_BUDGET

    @property
    def growth_limit(self) -> int:
        """Maximum size in bytes of the transmit window: `max_window_bytes`, or its default if that is None."""
        if self.max_window_bytes is not None:
            return self.max_window_bytes
        small = self.window_bytes < DEFAULT_WINDOW_BYTES or self.window_samples < DEFAULT_WINDOW_SAMPLES
        return self.window_bytes if small else max(self.window_bytes, GROWN_WINDOW_BYTES)

    def __post_init__(self) -> None:
        convert_durations(self)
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
        if self.window_bytes < 1:
            raise SettingError(f"window_bytes is {self.window_bytes}: must be at least 1")
        if self.growth_limit < self.window_bytes:
            raise SettingError(
                f"max_window_bytes is {self.max_window_bytes}: must be at least window_bytes ({self.window_bytes})"
            )
        if self.mtu <= HEADER_BYTES:
            raise SettingError(f"mtu is {self.mtu}: must be greater than {HEADER_BYTES} bytes")
        if self.fill_bytes is not None and self.fill_bytes < MIN_FILL_BYTES:
            raise SettingError(f"fill_bytes is {self.fill_bytes}: must be at least {MIN_FILL_BYTES}")
        if not 0.0 <= self.drain_to <= 1.0:
            raise SettingError(f"drain_to is {self.drain_to}: must be between 0 and 1")
