"""Settings of a `Process` and its threads."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from forebay.protocols.router.flow_control import FlowSettings
from forebay.protocols.router.outbox import OutboxSettings
from forebay.protocols.router.thread_queue import QueueLimits
from forebay.runtime import BackoffSettings
from forebay.runtime.arguments import as_integer, as_seconds, check_fields
from forebay.util.aliases import renamed
from forebay.util.sizes import MEBIBYTE

DEFAULT_PREFETCH = 64


@renamed(most_octets="max_bytes", request_octets="request_bytes", patience="retry_timeout", farewell="shutdown_timeout")
@dataclass(frozen=True)
class ProcessSettings:
    """Settings of a process. All times are in seconds."""

    queue: QueueLimits = field(default_factory=QueueLimits)
    """Default queue limits of a thread."""
    flow: FlowSettings = field(default_factory=FlowSettings)
    """Flow control timers."""
    outbox: OutboxSettings = field(default_factory=OutboxSettings)
    """Send window and retransmission timers, per recipient."""
    max_bytes: int = 64 * MEBIBYTE
    """Maximum unsent or unacknowledged bytes per recipient; `send` raises `SendBufferFullError` beyond that.

    A sender that awaits `drain` never reaches this limit.
    """
    request_bytes: int = MEBIBYTE
    """Target size in bytes of one gRPC request. A single message may exceed it."""
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(0.1, 2.0))
    """Delays between connection attempts. The router may ask for longer ones."""
    retry_timeout: float = 30.0
    """Timeout for the first connection. After that, the process reconnects indefinitely."""
    shutdown_timeout: float = 10.0
    """Shutdown timeout, applied first to queued messages and running handlers, and then to outstanding receipts."""
    idle: float = 60.0
    """Time after which the state of an idle recipient is discarded."""
    prefetch: int = DEFAULT_PREFETCH
    """Maximum unhandled messages that a thread gives to one member of a load-balanced group, and wants as a member."""
    sockets: bool = True
    """Whether to attach over a Unix or TCP socket if the router offers one, which is faster than gRPC."""

    if TYPE_CHECKING:
        most_octets: int = field(default=0, kw_only=True)
        request_octets: int = field(default=0, kw_only=True)
        patience: float = field(default=0, kw_only=True)
        farewell: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_integer, "max_bytes", "request_bytes", "prefetch", low=1)
        check_fields(self, as_seconds, "retry_timeout", "shutdown_timeout", "idle")
