"""Settings of the Redis connection and of a spool."""

from dataclasses import dataclass, field
from typing import Literal

from forebay.common.backoff import BackoffSettings
from forebay.spill.errors import SpillSettingsError

RESTART = BackoffSettings()
"""Backoff for restarting a background task after an unexpected exception."""
Durability = Literal["everysec", "always"]


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """Paths of PEM files. They are read on every connect, so a renewed certificate needs no restart."""

    ca_file: str | None = None
    """CA bundle that verifies the server's certificate; defaults to the system trust store."""
    cert_file: str | None = None
    """Client certificate chain, for servers that require one."""
    key_file: str | None = None
    """The key of `cert_file`."""


@dataclass(frozen=True, slots=True)
class SpillSettings:
    """Connection settings and timeouts."""

    url: str = field(repr=False)
    """`redis://`, `rediss://`, `unix://`, `redis+sentinel://` or `redis+cluster://`, with an ACL user and password."""
    tls: TlsFiles = TlsFiles()
    """The certificate files, used only with the `rediss` schemes."""
    durability: Durability = "everysec"
    """When an append to Redis returns: `always` waits for Redis' disk, and `everysec` does not.

    `always` is fast only if Redis has `appendfsync always`. With `everysec`, the append returns a `Durable` handle that
    completes about a second later, once the data is on disk.
    """
    connect_timeout: float = 2.0
    """Seconds allowed for one connection attempt."""
    answer_timeout: float = 5.0
    """Seconds to wait for the replies to a batch before Redis counts as unavailable."""
    reconnect_max: float = 5.0
    """Maximum seconds between connection attempts."""
    lease_ttl: float = 15.0
    """Seconds until a lease expires. It is renewed after a third of this time."""
    holder: str = ""
    """A random hexadecimal ID that identifies this client as the holder of leases in Redis.

    A service keeps the same ID across restarts, so that it can take over its own leases without waiting for them to
    expire. If it is empty, a new ID is generated.
    """
    is_service: bool = False
    """Whether the client belongs to a running service.

    Such a client limits its large backlogs when it shares Redis with other services, to leave memory for them.
    """

    def __post_init__(self) -> None:
        for name in ("connect_timeout", "answer_timeout", "reconnect_max", "lease_ttl"):
            if getattr(self, name) <= 0:
                raise SpillSettingsError(f"{name} is {getattr(self, name)}: must be more than 0 seconds")


@dataclass(frozen=True, slots=True)
class SpoolSettings:
    """Settings of one Redis queue: its size and age limits, and when it starts a new Redis stream."""

    rotate_bytes: int = 10_000_000
    """Size in bytes at which a queue stops appending to its current Redis stream and starts a new one.

    The current stream must also have reached the age `rotate_age`.
    """
    rotate_age: float = 300.0
    """Minimum age in seconds at which a Redis stream that has reached `rotate_bytes` is replaced with a new one.

    Until then, the queue keeps appending to it, unless delivery or a compaction takes the stream earlier.
    """
    limit_bytes: int | None = None
    """Maximum total bytes of a queue's entries, not counting dead letters, or None for no limit.

    Above this size, the oldest entries are dropped.
    """
    limit_age: float | None = None
    """Age in seconds at which an entry is dropped; None for no limit."""
