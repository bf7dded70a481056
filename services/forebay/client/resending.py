"""Decides how to resend unconfirmed messages after a stream breaks, and when to give up on a message.

A stream that breaks during a write may have hit a bad link or a proxy's size limit. gRPC reports both in the same way.
nginx limits the total size of a call's requests, by default to 1 MiB, so resending a large backlog in one call would
never succeed. The backlog is therefore resent in several small calls.

A call that carries a single large message counts as refused if it ends with HTTP status 413 or a reset. The message
fails after several refusals in a row, and any other outcome resets the count. `size_probe.confirm_refusal`
distinguishes a refusal from an outage. This module does no I/O.
"""

from collections.abc import Hashable

from grpc.aio import AioRpcError

from forebay.client.failures import PROXY_SIZE_REMEDY, is_proxy_refusal
from forebay.client.retrying import is_transport_error
from forebay.common.grpc.status import from_rpc_error
from forebay.common.sizes import KIBIBYTE

SAFE_CALL_BYTES = 512 * KIBIBYTE
"""Bytes of messages that safely fit into one call through a proxy with nginx's default size limit."""
MAX_REFUSALS = 3
"""Number of times in a row that a proxy must refuse a message before the client fails it as too large.

A single refusal proves nothing, because a proxy resets the stream in the same way when the service dies.
"""


class Resending:
    """Tracks whether a publisher must resend its unconfirmed messages in small, separate gRPC calls.

    That is needed after a proxy may have closed its stream because of a size limit, and lasts until few messages
    remain. A separate call also reveals the real error status, which gRPC hides if it arrives while a stream is
    writing.
    """

    def __init__(self) -> None:
        self._backlog_end = 0
        """The sequence number that follows the last message that may need resending in small, separate calls.

        It is set when a stream fails with an error that a proxy's size limit may have caused.
        """
        self._refused: Hashable = None
        """A key that identifies the message that a proxy refused most recently, to count repeated refusals."""
        self._refusals = 0

    def needs_single_calls(self, oldest: int, size: int) -> bool:
        """Return whether the next request needs a gRPC call of its own, to stay below a proxy's size limit.

        `oldest` is the sequence number of the first unanswered message. `size` is the total size in bytes of the
        unanswered messages.
        """
        return oldest < self._backlog_end and size > SAFE_CALL_BYTES

    def note_failure(self, error: AioRpcError, backlog_end: int) -> None:
        """Record that a gRPC call has failed, and whether a proxy's size limit may be the cause.

        `backlog_end` is the sequence number that follows the last unanswered message.
        """
        if may_be_cut(error):
            self._backlog_end = backlog_end
        if not is_proxy_refusal(error):
            self._refusals = 0

    def refusal(self, error: AioRpcError | None, message: Hashable, size: int) -> str:
        """Count a proxy's consecutive refusals of `message`, and return an error text once there are too many.

        `error` comes from a gRPC call that carried only this message, or padding of its size. If this method returns an
        empty string, the caller should send the message again. Otherwise the caller should fail the message.
        """
        if error is None or not may_be_too_large(size) or not is_proxy_refusal(error):
            self._refusals = 0
            return ""
        self._refusals = self._refusals + 1 if message == self._refused else 1
        self._refused = message
        if self._refusals < MAX_REFUSALS:
            return ""
        return f"a proxy refuses its {size} bytes, probably as too large: {PROXY_SIZE_REMEDY}"


def may_be_too_large(size: int) -> bool:
    """Return whether a gRPC call of `size` bytes is large enough that a proxy's size limit might refuse it."""
    return size > SAFE_CALL_BYTES


def may_be_cut(error: AioRpcError) -> bool:
    """Return whether a stream's error may have been caused by a proxy's limit on the size of requests."""
    return is_proxy_refusal(error) or is_transport_error(error.code(), from_rpc_error(error))
