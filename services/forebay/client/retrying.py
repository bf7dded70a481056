"""Decides whether and when a client reopens a broken gRPC stream.

- An error from the service itself is retried only if its code is in `RETRYABLE_CODES`.
- HTTP status 401, 403 or 413 from a proxy or another server is not retried, because it is a deliberate refusal.
  A caller that can get past a proxy's size limit overrides this for 413.
- A failed connection is retried, and so is an error from a proxy that cannot reach the service.
- Any other error, such as status 404, is retried only if the client has reached the service before. Otherwise the
  address is probably wrong, and the user should learn that at once.

This module does not decide when to give up on an individual message. `resending.py` does.
"""

from random import Random

import grpc
from grpc.aio import AioRpcError

from forebay.client.failures import explain, is_outage
from forebay.client.stream_ages import StreamAges
from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.cancellation import cancellation
from forebay.common.clock import Clock
from forebay.common.errors import ServiceError
from forebay.common.grpc.cancellation import is_cancelled
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.status import from_rpc_error, is_from_service
from forebay.common.library_log import LibraryLogger

RETRYABLE_CODES = frozenset(
    {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.CANCELLED}
)
"""The gRPC status codes after which a client retries, because the service is unavailable, full or shutting down."""

log = LibraryLogger(__name__)


class StreamRetry:
    """Decides whether a client retries a failed gRPC stream, and waits for the backoff delay between attempts."""

    def __init__(
        self,
        operation: str,
        backoff: BackoffSettings,
        timeout: float,
        clock: Clock,
        client: ClientChannel | None = None,
    ) -> None:
        """Create the retry state of one gRPC stream.

        `operation` names the stream in the log. `timeout` is the number of seconds to keep retrying, counted from the
        first of consecutive failures. `client` is the client's channel, on which all of its calls record that the
        service has answered.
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
        """The error that caused the latest wait before a retry. It is reset to None when the stream makes progress."""
        self._channel: ClientChannel | None = None
        """The channel on which this stream has recorded its latest error, or None.

        The error text is in the channel's `problem` attribute. The stream clears it when it makes progress again.
        """

    @property
    def failures(self) -> int:
        """Number of failed attempts since the stream last made progress."""
        return self._backoff.failures

    def note_answer(self) -> None:
        """Record that the service has answered this client, which shows that its address is correct."""
        self._has_worked = True
        if self._client is not None:
            self._client.has_worked = True

    def heard(self) -> None:
        """Record that the stream has made progress, which resets the retry backoff and timeout.

        Do not call it merely because a stream has opened.
        """
        if not self._has_worked:
            self.note_answer()
        self._backoff.reset()
        self._failure = None
        if self._channel is not None:
            self._channel.problem, self._channel = "", None

    async def wait_after(
        self, error: AioRpcError, channel: ClientChannel | None = None, *, led: bool = False, retry: bool = False
    ) -> None:
        """Wait for the backoff delay after a failed attempt to run the stream.

        Raises `ServiceError` if the error is permanent, or if the delay would end after the retry timeout. With
        `retry`, every error counts as temporary. Set `led` if the error redirected the client to another address. A
        redirect is followed without a delay, but the delay is never skipped twice in a row.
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
    """Return whether a failed gRPC call is worth retrying.

    `has_worked` says whether the client has ever reached the service. If it has, more kinds of connection failure count
    as temporary.
    """
    if error.code() in RETRYABLE_CODES or is_transport_error(error.code(), from_rpc_error(error)):
        return True
    return has_worked and is_outage(error)


def is_transport_error(code: grpc.StatusCode, failure: ServiceError) -> bool:
    """Return whether an error has the status INTERNAL and comes from gRPC itself, not from the service.

    An INTERNAL error from a service always has an error ID. gRPC also reports INTERNAL in place of the service's real
    status if that status arrives during a write.
    """
    return code is grpc.StatusCode.INTERNAL and "error_id" not in failure.facts
