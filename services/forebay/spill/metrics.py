"""Counters of a spill client."""

from dataclasses import dataclass


@dataclass(slots=True)
class SpillMetrics:
    """Totals since the client started. The service exports them as metrics."""

    appended: int = 0
    """Entries appended to the backlog, the deferred queue or the dead letters."""
    appended_bytes: int = 0
    read: int = 0
    """Entries read from the resend stream, including rereads."""
    acked: int = 0
    """Entries that the checkpoint has passed."""
    deferred: int = 0
    """Entries moved from the resend stream to the deferred queue."""
    dead_lettered: int = 0
    """Entries moved from the resend stream to the dead letters."""
    replayed: int = 0
    """Dead letters moved back into a backlog."""
    dropped_bytes: int = 0
    """Entries dropped because of the size limit."""
    dropped_age: int = 0
    """Entries dropped because of the age limit."""
    batches: int = 0
    """Pipelines sent."""
    script_seconds: float = 0.0
    """Time spent waiting for the replies to those pipelines."""
    reconnects: int = 0
    """Connections made after the first."""
    leases_lost: int = 0
