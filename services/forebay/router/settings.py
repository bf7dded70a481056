"""Settings of a router: its identity, heartbeats, limits and thread name rules."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from forebay.common.sizes import MEBIBYTE
from forebay.protocols.router.address import DEFAULT_DOMAIN
from forebay.protocols.router.liveness import HeartbeatTerms


@dataclass(frozen=True)
class NameRule:
    """A rule for which Router thread names a client may register, based on its certificate."""

    principal: str
    """Glob for the names in a certificate. `*` also matches callers without one."""
    names: Sequence[str]
    """Globs of the Router thread names that the matching clients may register."""


@dataclass(frozen=True)
class OutputQueueLimits:
    """Limits of the output queue to one process or link, in bytes of messages."""

    high: int = 8 * MEBIBYTE
    """Size in bytes of the queued messages at which their senders are paused."""
    low: int = 4 * MEBIBYTE
    """Size in bytes of the queued messages below which paused senders resume."""
    limit: int = 64 * MEBIBYTE
    """The memory limit of the output queue, in bytes.

    Above this limit, messages are spilled to Redis. If no Spill is configured, they are refused, and are lost unless
    their sender retransmits them. Multicast traffic can reach this limit, because a full queue does not pause its
    senders.
    """
    stalled: float = 1.0
    """Seconds after the queue becomes full at which an alarm is raised, unless it has drained below `low` by then."""
    response: int = MEBIBYTE
    """Target size of one gRPC message. A single batch of messages may exceed it."""


@dataclass(frozen=True)
class RouterSettings:
    """Settings of one router."""

    router: str = "router-0"
    """Name of the router, unique within its domain."""
    domain: str = DEFAULT_DOMAIN
    heartbeat: float = 1.0
    """Seconds between heartbeats, in both directions."""
    missed: int = 3
    """Missed heartbeats after which the other side is considered dead."""
    grace: float = 2.0
    """The grace period: seconds for which the router buffers messages to unknown endpoints that may be reconnecting.

    After a router has stopped or restarted, the wait is `RESTART_FACTOR` times as long.
    """
    grace_bytes: int = 64 * MEBIBYTE
    """The maximum bytes of messages that the router buffers for endpoints that may be reconnecting."""
    max_processes: int = 10_000
    """Maximum number of attached processes."""
    max_threads: int = 1_000_000
    """Maximum number of threads in the domain."""
    max_groups: int = 10_000
    """Maximum number of group memberships per process."""
    memory: int = 1024 * MEBIBYTE
    """Memory limit of the process."""
    output_queues: OutputQueueLimits = field(default_factory=OutputQueueLimits)
    names: Sequence[NameRule] = ()
    """Rules for which client may register which Router thread names. If empty, any client may use any name."""

    @property
    def heartbeat_terms(self) -> HeartbeatTerms:
        """The heartbeat interval and the limit on missed heartbeats for the connections of client processes."""
        return HeartbeatTerms(self.heartbeat, self.missed)

    def may_use(self, principals: Sequence[str], name: str) -> bool:
        """Return whether a process with these certificate names may register a thread name."""
        return not self.names or any(
            any(fnmatchcase(principal, rule.principal) for principal in principals or ("",))
            and any(fnmatchcase(name, pattern) for pattern in rule.names)
            for rule in self.names
        )
