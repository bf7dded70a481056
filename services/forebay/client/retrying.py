"""Decides whether and when the clients of all services reopen a broken gRPC stream.

- The service has answered. It knows best, so only `RETRYABLE_CODES` are temporary.
- Something else has answered with HTTP status 401, 403 or 413. That is a decision, which waiting does not change.
- The connection has failed, or a proxy cannot reach the service. That is temporary.
- Anything else, such as status 404, is temporary once the client has worked. Before that, the address is probably
  wrong, and the user should learn it at once.

A stream that fails is no reason to give up a message. `resending.py` decides that.
"""

from random import Random

import grpc
from grpc.aio import AioRpcError

from forebay.client.failures import explain, is_outage
from forebay.client.stream_ages import StreamAges
from forebay.runtime import Backoff, BackoffSettings, ClientChannel, Clock, ServiceError, from_rpc_error
from forebay.runtime.grpc.cancellation import is_cancelled
from forebay.runtime.grpc.status import is_from_service
from forebay.util.cancellation import cancellation
from forebay.util.library_log import LibraryLogger

RETRYABLE_CODES = frozenset(
    {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.CANCELLED}
)
"""Status codes of a service that is unavailable, full or shutting down."""

log = LibraryLogger(__name__)


class StreamRetry:
    """Backoff state of one stream."""

    def __init__(
        self,
        operation: str,
        backoff: BackoffSettings,
        timeout: float,
        clock: Clock,
        client: ClientChannel | None = None,
    ) -> None:
        """`operation` is for the log. `timeout` is in seconds from the first of consecutive failures.

        `client` is the channel through which a client's calls tell each other that it has worked.
        """
        self._client = client
        self._has_worked = False
        self._operation = operation
        self._timeout = timeout
        self._clock = clock
        self._backoff = Backoff(backoff, clock, Random())  # noqa: S311 spreads clients
        self._failing_since = 0.0
        self._waited = True
        self.ages = StreamAges()
        self._opened_at = clock.monotonic()
        self._failure: ServiceError | None = None
        """The latest failure since the last response."""
        self._channel: ClientChannel | None = None
        """The channel whose `problem` this stream has set."""

    @property
    def failures(self) -> int:
        """Number of failed attempts since the last response."""
        return self._backoff.failures

    def note_answer(self) -> None:
        """Note that the client has reached its service."""
        self._has_worked = True
        if self._client is not None:
            self._client.has_worked = True

    def heard(self) -> None:
        """Reset the backoff and the timeout. Call it after progress, not for every stream that opens."""
        if not self._has_worked:
            self.note_answer()
        self._backoff.reset()
        self._failure = None
        if self._channel is not None:
            self._channel.problem, self._channel = "", None

    async def wait_after(
        self, error: AioRpcError, channel: ClientChannel | None = None, *, led: bool = False, retry: bool = False
    ) -> None:
        """Wait before the next attempt, or raise `ServiceError` if the error is final or the timeout has passed.

        After a redirect there is no wait, unless the previous attempt was redirected too. With `retry`, no error is
        final.
        """
        if is_cancelled():  # as with `cancellable`
            raise cancellation() from error
        failure = explain(error, channel)
        has_worked = self._has_worked or (self._client is not None and self._client.has_worked)
        if not retry and not is_temporary(error, has_worked=has_worked):
            raise failure from error
        if is_from_service(error):
            self.note_answer()
        if led and self._waited:
            self._waited = False
            self._opened_at = self._clock.monotonic()
            return
        self._waited = True
        if self._failure is not None and is_transport_error(error.code(), failure):
            failure = self._failure  # "Internal error from Core" has replaced the service's status.
        self._failure = failure
        now = self._clock.monotonic()
        if not self.failures:
            self._failing_since = now
            self.ages.add(now - self._opened_at)
        delay = max(self._backoff.fail(), failure.retry_after or 0.0)
        if channel is not None:
            channel.problem, self._channel = str(failure), channel
        if now + delay - self._failing_since > self._timeout:
            raise failure from error
        if self.failures.bit_count() == 1:  # ever more rarely during one outage
            hint = self.ages.hint()
            log.warning(f"{self._operation} will be retried", seconds=round(delay, 1), problem=str(failure), **hint)
        await self._clock.sleep(delay)
        self._opened_at = self._clock.monotonic()


def is_temporary(error: AioRpcError, *, has_worked: bool) -> bool:
    """Return whether a failed call may succeed later, given whether its client has ever reached the service."""
    if error.code() in RETRYABLE_CODES or is_transport_error(error.code(), from_rpc_error(error)):
        return True
    return has_worked and is_outage(error)


def is_transport_error(code: grpc.StatusCode, failure: ServiceError) -> bool:
    """Return whether an INTERNAL error comes from gRPC itself. A service's own always has an error ID.

    gRPC also reports INTERNAL in place of the service's status if that arrives during a write.
    """
    return code is grpc.StatusCode.INTERNAL and "error_id" not in failure.facts
