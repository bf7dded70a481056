"""Names of the router's alarms, and the codes (notices) that tell a sender why a message was dropped.

The `skal-` prefix comes from SKAL, the message-passing framework whose routing design the router follows.
"""

from forebay.pb.router.v1 import router_pb2 as pb

DROP_NO_RECIPIENT = "skal-drop-no-recipient"
DROP_NO_NETWORK = "skal-drop-no-network"
DROP_SHUTDOWN = "skal-msg-drop-shutdown"
DROP_TTL = "skal-drop-ttl"
DROP_FULL = "skal-drop-full"
"""The drop reason for messages that a router refused because a queue for their recipient was full.

The sender is notified of this reason only for a broadcast.
"""
DROP_NO_MEMBERS = "skal-drop-no-members"
DROP_GROUP_FULL = "skal-drop-group-full"
"""The drop reason for a broadcast that a group member missed because its queue was full.

It also covers broadcasts that the router had buffered for a slow member and could not deliver. Such drops are only
counted, and the sender is not told.
"""
DROP_DISCONNECTED = "skal-drop-disconnected"
"""The drop reason for group messages that a process missed while it was disconnected from its router.

It appears only in counters, and the senders are not notified.
"""
DROP_TOO_LARGE = "skal-drop-too-large"
DROP_UNREADABLE = "skal-drop-unreadable"
DROP_REJECTED = "skal-drop-rejected"
DROP_DENIED = "skal-drop-denied"
"""The drop reason for a message that access rules forbid.

Either the sender's role does not allow sending, or the recipient's role does not allow receiving.
"""
DROP_EXPIRED = "skal-drop-expired"
"""The drop reason for a request that was not handled because its sender had stopped waiting for the reply."""
BUSY = "skal-busy"
"""The notice with which a busy group member declines a load-balanced message, so another gets it.

The message does not count as dropped.
"""
OUTCOME_UNKNOWN = "skal-outcome-unknown"
"""The code that tells a sender that its message may or may not have been handled. It does not count as a drop."""

DROP_NAMES: dict[int, str] = {
    pb.OUTCOME_NO_RECIPIENT: DROP_NO_RECIPIENT,
    pb.OUTCOME_NO_NETWORK: DROP_NO_NETWORK,
    pb.OUTCOME_SHUTDOWN: DROP_SHUTDOWN,
    pb.OUTCOME_TTL: DROP_TTL,
}
"""Maps a failure outcome in a delivery receipt to the drop reason that applies if the receipt names none."""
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
"""All codes for message failures, such as drop reasons, for which a router keeps a count."""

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
"""Number of characters to which an alarm's comment is truncated."""

DEFAULT_TTL = 4
"""The default hop limit: the maximum number of routers that a message may pass through."""
CONTROL_TTL = 16
"""The hop limit for flow control signals and acknowledgements.

It is higher than the default for messages, because the response to a message must be able to reach its sender.
"""
