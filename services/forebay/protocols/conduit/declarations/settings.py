"""Limits and timeouts of the declaration layer."""

from dataclasses import dataclass

from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.uri.syntax import MAX_URI


@dataclass(frozen=True)
class DeclarationSettings:
    """Limits on declarations, and related timeouts in seconds."""

    max_uri: int = MAX_URI
    """Maximum URI length in characters."""
    max_declarations: int = 16384
    """Maximum number of declarations per peer. Further ones are refused with the status NO_SPACE."""
    max_pending: int = 1024
    """Maximum number of declarations in one transaction of a peer. A larger one is refused."""
    batch: int = 64
    """Number of this node's declarations, such as subscribers, that are sent to a peer in one step."""
    retry_first: float = 0.02
    """Approximate first delay before retrying a resource definition that conflicted with a concurrent one."""
    retry_max: float = 1.0
    """Approximate maximum delay before retrying a resource definition."""
    answer_timeout: float = 30.0
    """Seconds that this node waits for a peer to reply to a resource definition.

    After that, a definition that needs the peer's approval fails, unless the session with the peer is one that can
    resume after an outage. For a definition that was sent to the peer on demand, publishers just stop waiting.
    """
    tentative_for: float = 5.0
    """Seconds for which a resource ID that a peer has proposed, but not confirmed, counts as provisional.

    During that time, a conflicting definition is retried instead of refused. Programs that use the zhe C library never
    send a confirmation.
    """
    kept_samples: int = 64
    """Maximum samples buffered per pull or periodic subscription. The oldest are dropped."""
    history_bytes: int = 1 << 20
    """Maximum total bytes of one resource's recent samples that are kept for subscribers that join later."""
    retained_samples: int = 100
    """Number of recent samples retained for each transient or persistent resource."""
    retained_bytes: int = 64 << 20
    """Maximum size of the retained samples of all persistent resources."""
    max_retained: int = 4096
    """Maximum number of persistent resources with retained samples."""
    kept_bytes: int = 1 << 20
    """Maximum bytes buffered per pull or periodic subscription."""
    max_queries: int = 1024
    """Maximum open queries of this node, and of each peer."""
    max_unsent: int = 16384
    """Maximum number of writes that may be queued on a peer's unicast channel for lack of window space.

    At this limit, the session is closed, because the peer is not acknowledging messages.
    """
    max_implicit: int = 1024
    """Number of resource IDs to cache that were defined automatically for samples written by URI.

    Above this number, the least recently written IDs that have no buffered samples are withdrawn.
    """

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if value <= 0:
                raise SettingError(f"{name} is {value}: must be greater than 0")
