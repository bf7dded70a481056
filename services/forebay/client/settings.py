"""Batching, flow control and retry settings of the outfeed and store clients."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from forebay.runtime import BackoffSettings
from forebay.runtime.arguments import MAX_UINT64, as_integer, as_seconds, check_fields
from forebay.runtime.grpc.limits import MESSAGE_LIMIT
from forebay.util.aliases import renamed
from forebay.util.sizes import KIBIBYTE, MEBIBYTE


@renamed(
    batch_octets="batch_bytes", window_octets="window_bytes", article_octets="article_bytes", patience="retry_timeout"
)
@dataclass(frozen=True)
class OfferSettings:
    """Settings for offering articles."""

    batch_articles: int = 256
    """Maximum articles per batch. A smaller batch is sent at once if no more are ready."""
    batch_bytes: int = MEBIBYTE
    """Size in bytes at which a batch is sent."""
    window_bytes: int = 16 * MEBIBYTE
    """Maximum bytes of articles without a verdict. They are kept for resending after a lost connection."""
    article_bytes: int = 16 * MEBIBYTE - 64 * KIBIBYTE
    """Maximum article size in bytes, which must fit in a gRPC message."""
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(0.2, 10.0))
    """Delays between retries. The service can ask for longer ones."""
    retry_timeout: float = 300.0
    """Seconds that the service may stay unavailable or full before the offer fails."""

    if TYPE_CHECKING:
        batch_octets: int = field(default=0, kw_only=True)
        window_octets: int = field(default=0, kw_only=True)
        article_octets: int = field(default=0, kw_only=True)
        patience: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_integer, "batch_articles", "batch_bytes", low=1)
        check_fields(self, as_integer, "article_bytes", low=1, high=MESSAGE_LIMIT)
        check_fields(self, as_integer, "window_bytes")
        check_fields(self, as_seconds, "retry_timeout")


@renamed(batch_octets="batch_bytes", window_octets="window_bytes", patience="retry_timeout")
@dataclass(frozen=True)
class PublishSettings:
    """Settings for publishing messages."""

    batch_messages: int = 256
    """Maximum messages per request. A smaller batch is sent at once if no more are ready."""
    batch_bytes: int = MEBIBYTE
    """Size in bytes at which a request is sent. A single message may be larger."""
    window_messages: int = 8192
    """Maximum unconfirmed messages. They are kept for resending after a lost connection."""
    window_bytes: int = 16 * MEBIBYTE
    """Maximum bytes of unconfirmed messages. A single message may be larger."""
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(0.2, 2.0))
    """Delays between retries. They are short because a failover takes only seconds."""
    retry_timeout: float = 300.0
    """Seconds that the store may stay unavailable before publishing fails."""
    forwarding: bool = False
    """Whether the messages are moved from a source that keeps them until they are confirmed. A connected MQTT
    subscriber then counts as a destination if it is their addressee, and gets none that have to be sent again."""

    if TYPE_CHECKING:
        batch_octets: int = field(default=0, kw_only=True)
        window_octets: int = field(default=0, kw_only=True)
        patience: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_integer, "batch_messages", "batch_bytes", "window_messages", "window_bytes", low=1)
        check_fields(self, as_seconds, "retry_timeout")


@renamed(patience="retry_timeout")
@dataclass(frozen=True)
class ConsumeSettings:
    """Settings for consuming messages."""

    settle_seconds: float = 0.005
    """Maximum time that an acknowledgement waits to be batched with others."""
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(0.2, 2.0))
    """Delays between retries. They are short because a failover takes only seconds."""
    retry_timeout: float = 300.0
    """Seconds that the store may stay unavailable before consuming fails."""
    buffer_bytes: int = 0
    """Size of the waiting deliveries at which the consumer stops receiving until the application has taken them all.

    Until then, `Consumer.flush` waits too. With 0, it never stops. Prefer `prefetch_bytes`, which needs no pause.
    """
    prefetch_bytes: int = 32 * MEBIBYTE
    """Maximum bytes of deliveries that the application has not taken yet, plus one message. 0 means no limit."""

    if TYPE_CHECKING:
        patience: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_integer, "buffer_bytes", "prefetch_bytes", high=MAX_UINT64)
        check_fields(self, as_seconds, "settle_seconds", "retry_timeout")
