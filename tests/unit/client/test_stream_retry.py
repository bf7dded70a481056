import asyncio
from contextlib import suppress

import anyio
import grpc
import pytest
from grpc.aio import AioRpcError, Metadata

from forebay.client.channels import open_channel
from forebay.client.retrying import StreamRetry
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import InvalidArgumentError, NotFoundError, ServiceError, UnavailableError
from support.client.grpc_errors import failed
from support.common.fake_clock import FakeClock


class AutoAdvancingClock(FakeClock):
    """A clock on which sleeping advances the time immediately."""

    def __init__(self):
        super().__init__()
        self.slept = []

    async def sleep(self, seconds):
        self.slept.append(seconds)
        self.advance(seconds)


@pytest.fixture
def clock():
    return AutoAdvancingClock()


@pytest.fixture
def retrying(clock):
    return StreamRetry("publishing", BackoffSettings(1.0, 8.0, jitter=0), 20.0, clock)


UNAVAILABLE_ERROR = failed(grpc.StatusCode.UNAVAILABLE)


async def test_retry_delay_doubles_after_each_failure(retrying, clock):
    for _ in range(4):
        await retrying.wait_after(UNAVAILABLE_ERROR)
    assert clock.slept == [1, 2, 4, 8]


async def test_retry_timeout_is_measured_from_the_first_consecutive_failure(retrying, clock):
    clock.advance(1000)
    for _ in range(4):
        await retrying.wait_after(UNAVAILABLE_ERROR)
    with pytest.raises(ServiceError):
        await retrying.wait_after(UNAVAILABLE_ERROR)


async def test_response_resets_the_retry_backoff(retrying, clock):
    for _ in range(4):
        await retrying.wait_after(UNAVAILABLE_ERROR)
    retrying.heard()
    await retrying.wait_after(UNAVAILABLE_ERROR)
    assert clock.slept[-1] == 1


async def test_retry_after_from_the_service_lengthens_the_delay(retrying, clock):
    await retrying.wait_after(failed(grpc.StatusCode.UNAVAILABLE, UnavailableError("crashed", retry_after=5)))
    assert clock.slept == [5]


@pytest.mark.parametrize("error", [NotFoundError("no queue"), InvalidArgumentError("wrong number")])
async def test_permanent_error_is_raised_without_retrying(retrying, clock, error):
    with pytest.raises(type(error)):
        await retrying.wait_after(failed(error.code, error))
    assert clock.slept == []


async def test_grpc_internal_error_is_retried(retrying, clock):
    await retrying.wait_after(failed(grpc.StatusCode.INTERNAL))
    assert clock.slept == [1]


async def test_redirect_is_followed_without_delay_but_not_twice_in_a_row(retrying, clock):
    for _ in range(4):
        await retrying.wait_after(UNAVAILABLE_ERROR, led=True)
    assert clock.slept == [1, 2]


async def test_failure_that_masks_task_cancellation_stops_retrying(retrying, clock):
    async def call():
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            # As gRPC does when the call fails at that moment.
            await retrying.wait_after(UNAVAILABLE_ERROR)

    task = asyncio.ensure_future(call())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert clock.slept == []


async def test_anyio_scope_recognizes_a_cancellation_that_a_failure_has_masked(retrying):
    with anyio.CancelScope() as scope:
        scope.cancel()
        with suppress(asyncio.CancelledError):  # as gRPC does
            await asyncio.Event().wait()
        await retrying.wait_after(UNAVAILABLE_ERROR)
    assert scope.cancelled_caught


async def test_an_internal_error_of_grpc_does_not_hide_the_known_cause(retrying, clock):
    await retrying.wait_after(failed(grpc.StatusCode.UNAVAILABLE, UnavailableError("the certificate has expired")))
    clock.advance(60)
    with pytest.raises(UnavailableError, match="the certificate has expired"):
        await retrying.wait_after(failed(grpc.StatusCode.INTERNAL))


@pytest.mark.parametrize(
    ("ages", "is_named"),
    [([3, 60, 59.5, 60.2], True), ([60, 60], False), ([60, 60, 45], False), ([0.2, 0.2, 0.2], False)],
)
async def test_warning_names_a_stream_that_keeps_ending_at_the_same_age(retrying, clock, caplog, ages, is_named):
    for age in ages:
        retrying.heard()
        clock.advance(age)
        await retrying.wait_after(UNAVAILABLE_ERROR)
    assert ("keeps ending after 60 s" in caplog.messages[-1], "keeps ending" in caplog.text) == (is_named, is_named)


async def test_attempts_that_time_out_during_one_outage_are_not_taken_for_streams(retrying, clock, caplog):
    for _ in range(4):
        clock.advance(1.5)
        await retrying.wait_after(UNAVAILABLE_ERROR)
    assert "keeps ending" not in caplog.text


def answered_by_proxy(status, code=grpc.StatusCode.UNKNOWN):
    """Return the error with which gRPC reports an HTTP status."""
    return AioRpcError(code, Metadata(), Metadata(), f"Received http2 header with status: {status}")


FOREIGN_ANSWERS = [
    answered_by_proxy(404, grpc.StatusCode.UNIMPLEMENTED),
    answered_by_proxy(500),
    failed(grpc.StatusCode.NOT_FOUND),
]


@pytest.mark.parametrize("error", FOREIGN_ANSWERS)
async def test_foreign_answer_is_temporary_only_after_the_client_has_worked(retrying, clock, error):
    with pytest.raises(ServiceError):
        await retrying.wait_after(error)
    retrying.heard()
    await retrying.wait_after(error)
    assert clock.slept == [1]


@pytest.mark.parametrize(
    "error",
    [
        answered_by_proxy(401, grpc.StatusCode.UNAUTHENTICATED),
        answered_by_proxy(403, grpc.StatusCode.PERMISSION_DENIED),
        answered_by_proxy(413),
        AioRpcError(grpc.StatusCode.UNIMPLEMENTED, Metadata(), Metadata(), "Method not found!"),
        failed(grpc.StatusCode.NOT_FOUND, NotFoundError("no queue")),
    ],
)
async def test_refusal_is_final_although_the_client_has_worked(retrying, clock, error):
    retrying.heard()
    with pytest.raises(ServiceError):
        await retrying.wait_after(error)
    assert clock.slept == []


async def test_new_stream_of_a_client_that_has_worked_reports_a_missing_route_as_unavailable(clock):
    channel = open_channel("ingress:443")
    earlier, later = (StreamRetry("consuming", BackoffSettings(1, 1, jitter=0), 1.5, clock, channel) for _ in range(2))
    earlier.heard()
    await later.wait_after(FOREIGN_ANSWERS[0], channel)
    with pytest.raises(UnavailableError, match="no route to the service") as caught:
        await later.wait_after(FOREIGN_ANSWERS[0], channel)
    assert caught.value.facts["cause"] == "PROXY_NO_ROUTE"
