"""Per-feeder state of the NNTP listener: statistics, and the message IDs that were rejected. Performs no I/O."""

from collections import Counter, OrderedDict
from collections.abc import Iterator
from dataclasses import dataclass, field

MAX_DISCONNECTED = 256
"""Maximum number of disconnected feeders whose statistics are kept."""
MAX_REJECTED_IDS = 50_000
REJECTED_SECONDS = 3600.0
"""Seconds for which the listener remembers the message ID of an article that it has rejected."""
OUTCOME_CODES = {
    "accepted": (b"239", b"235"),
    "refused": (b"438", b"435"),
    "rejected": (b"439", b"437"),
    "deferred": (b"431", b"436"),
}


@dataclass(slots=True)
class FeederStats:
    """The statistics of one feeder, which is a user or, before or without a login, an IP address."""

    name: str
    connections: int = 0
    """Open connections."""
    refused_connections: int = 0
    """Number of connections refused for exceeding the limit per feeder."""
    received_bytes: int = 0
    answers: Counter[bytes] = field(default_factory=Counter)
    """Number of replies sent to this server, by NNTP reply code. The initial 200 greeting is not counted."""

    @property
    def outcomes(self) -> dict[str, int]:
        """The number of articles, by the outcome reported to the feeder."""
        return {outcome: sum(self.answers[code] for code in codes) for outcome, codes in OUTCOME_CODES.items()}


class FeederTable:
    """Statistics of the servers that feed the NNTP listener, including recently disconnected ones."""

    def __init__(self) -> None:
        self._connected: dict[str, FeederStats] = {}
        self._disconnected: OrderedDict[str, FeederStats] = OrderedDict()

    def __iter__(self) -> Iterator[FeederStats]:
        return iter(sorted((*self._connected.values(), *self._disconnected.values()), key=lambda stats: stats.name))

    def join(self, name: str, limit: int) -> FeederStats | None:
        """Count a new connection from the sending server `name`, and return that server's statistics.

        If the server already has `limit` connections, count a refusal and return None.
        """
        stats = self._connected.get(name) or self._disconnected.pop(name, None) or FeederStats(name)
        self._connected[name] = stats
        if stats.connections >= limit:
            stats.refused_connections += 1
            return None
        stats.connections += 1
        return stats

    def leave(self, stats: FeederStats) -> None:
        """Record that one of a sending server's connections has closed.

        After the last one, keep the server's statistics only if they count an article outcome or a refused connection.
        """
        stats.connections -= 1
        if stats.connections:
            return
        del self._connected[stats.name]
        # Each port scan, probe or login would otherwise leave metrics behind, and displace a real feeder's.
        if stats.refused_connections or any(stats.outcomes.values()):
            self._disconnected[stats.name] = stats
            if len(self._disconnected) > MAX_DISCONNECTED:
                self._disconnected.popitem(last=False)


class RejectedIds:
    """Remembers recently rejected message IDs, so that a sending server does not repeat their articles.

    An ID is refused only to the server whose own copy was rejected, because a damaged copy must not keep out an intact
    one. Times are in seconds.
    """

    def __init__(self) -> None:
        self._expiries: OrderedDict[tuple[bytes, str], float] = OrderedDict()

    def add(self, message_id: bytes, feeder: str, now: float) -> None:
        """Record that a feeder's copy was rejected."""
        self._expiries[message_id, feeder] = now + REJECTED_SECONDS
        self._expiries.move_to_end((message_id, feeder))
        if len(self._expiries) > MAX_REJECTED_IDS:
            self._expiries.popitem(last=False)

    def refuses(self, message_id: bytes, feeder: str, now: float) -> bool:
        """Return whether this message ID was recently rejected when the same sending server (`feeder`) sent it."""
        return self._expiries.get((message_id, feeder), now) > now

    def clear(self) -> None:
        """Forget all rejected message IDs, because the limits that rejected their articles may have changed."""
        self._expiries.clear()
