"""Notices to a thread that a message it sent was dropped, or that a process has crashed."""

from dataclasses import dataclass

from forebay.router.core.message import Marker


@dataclass(frozen=True)
class Dropped:
    """A message that this thread sent was dropped."""

    name: str
    """The reason: skal-drop-no-recipient, skal-drop-no-network, skal-msg-drop-shutdown or skal-drop-ttl."""
    original_marker: Marker
    """Identifies the dropped message."""
    recipient: str
    """The intended recipient, as `name@domain`."""
    extra: str
    """Human-readable location and cause of the drop."""


@dataclass(frozen=True)
class Crashed:
    """A process in this or any linked domain has crashed."""

    process: str
    """Name of the process."""
    threads: tuple[str, ...]
    """The crashed threads, as `name@domain`."""
    reason: str
    """The way the crash was detected: `link closed` or `no heartbeat`."""
    name: str = "skal-process-crashed"


Event = Dropped | Crashed
