"""Names of the router's drop notices and alarms.

The `skal-` prefix comes from SKAL, the message-passing framework whose routing design the router follows.
"""

from forebay.pb.router.v1 import router_pb2 as pb

DROP_NO_RECIPIENT = "skal-drop-no-recipient"
DROP_NO_NETWORK = "skal-drop-no-network"
DROP_SHUTDOWN = "skal-msg-drop-shutdown"
DROP_TTL = "skal-drop-ttl"
DROP_FULL = "skal-drop-full"
"""Counts messages refused because an outlet is at its limit. A notice only if no member gets a broadcast."""
DROP_NO_MEMBERS = "skal-drop-no-members"
DROP_GROUP_FULL = "skal-drop-group-full"
"""Counts group messages that a member missed because its queue was at its limit. The sender gets no notice."""
DROP_DISCONNECTED = "skal-drop-disconnected"
"""Counts group messages that a process missed because it lost its router. The sender gets no notice."""
DROP_TOO_LARGE = "skal-drop-too-large"
DROP_UNREADABLE = "skal-drop-unreadable"
DROP_REJECTED = "skal-drop-rejected"
DROP_DENIED = "skal-drop-denied"
"""The role of the sender does not allow sending, or that of the recipient does not allow receiving."""
DROP_EXPIRED = "skal-drop-expired"
"""Counts requests that were not handled because their senders had stopped waiting."""
BUSY = "skal-busy"
"""Not a drop: a member of a group leaves a message to an idle one."""
OUTCOME_UNKNOWN = "skal-outcome-unknown"
"""Not a drop: the message may or may not have been handled."""

DROP_NAMES: dict[int, str] = {
    pb.OUTCOME_NO_RECIPIENT: DROP_NO_RECIPIENT,
    pb.OUTCOME_NO_NETWORK: DROP_NO_NETWORK,
    pb.OUTCOME_SHUTDOWN: DROP_SHUTDOWN,
    pb.OUTCOME_TTL: DROP_TTL,
}
"""The drop notice for each receipt outcome."""
NOTICES = (
    *DROP_NAMES.values(),
    DROP_FULL,
    DROP_NO_MEMBERS,
    DROP_GROUP_FULL,
    DROP_DISCONNECTED,
    DROP_TOO_LARGE,
    DROP_UNREADABLE,
    DROP_REJECTED,
    DROP_DENIED,
    DROP_EXPIRED,
    OUTCOME_UNKNOWN,
)
"""Everything that a router counts."""

ALARM_DUPLICATE_THREAD = "skal-conflict-duplicate-thread"
ALARM_BAD_GROUP = "skal-protocol-bad-group"
ALARM_BAD_PARCEL = "skal-protocol-bad-parcel"
ALARM_WRONG_SENDER = "skal-protocol-wrong-sender"
ALARM_NO_HEARTBEAT = "skal-process-no-heartbeat"
ALARM_PROCESS_CRASHED = "skal-process-crashed"
ALARM_THREAD_CRASHED = "skal-thread-crashed"
ALARM_BLOCK_LIMIT = "skal-block-limit"
ALARM_RECIPIENT_STALLED = "skal-recipient-stalled"
ALARM_GROUP_OVERFLOW = "skal-group-overflow"
ALARM_DROP_TTL = "skal-drop-ttl"
ALARM_STALLED = "skal-process-stalled"
ALARM_LINK_DOWN = "skal-link-down"
MAX_COMMENT_LENGTH = 1000
"""Characters to which an alarm's comment is truncated."""

DEFAULT_TTL = 4
"""Number of routers that a message may pass."""
CONTROL_TTL = 16
"""TTL of signals and receipts. It is higher because they must get back to the sender."""
