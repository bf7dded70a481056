"""Distinguishes the cancellation of an asyncio task from the cancellation or failure of its gRPC call."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import grpc
from grpc.aio import AioRpcError, Metadata

from forebay.common.cancellation import cancellation


def failed(problem: str, code: grpc.StatusCode = grpc.StatusCode.UNAVAILABLE) -> AioRpcError:
    """Create an `AioRpcError` with the given description and status code, as if gRPC had reported it."""
    return AioRpcError(code, Metadata(), Metadata(), problem)


def cancel_requests() -> int:
    """Return the number of pending cancellation requests for the current asyncio task, or 0 outside a task."""
    task = asyncio.current_task()
    return 0 if task is None else task.cancelling()


def is_cancelled() -> bool:
    """Return whether the current task is being cancelled."""
    return cancel_requests() > 0


@contextmanager
def cancellable(earlier_requests: int = 0) -> Iterator[None]:
    """Make sure that cancelling the current task during a gRPC call in the block raises `CancelledError`.

    If the call fails just as the task is cancelled, gRPC raises only the call's error. A retry loop would then miss the
    cancellation and never end.

    For a cancelled unary call, gRPC raises a `CancelledError` of its own, which anyio does not recognize. This is
    corrected too.

    `earlier_requests` is the number of times that the task was asked to cancel before the block. Those are ignored.
    """
    try:
        yield
    except (AioRpcError, asyncio.InvalidStateError) as failure:
        if cancel_requests() > earlier_requests:
            raise cancellation() from failure
        raise
    except asyncio.CancelledError as error:
        if not error.args and is_cancelled():
            error.args = cancellation().args
        raise


@contextmanager
def raise_if_interrupted(error: Callable[[], Exception]) -> Iterator[None]:
    """Raise `error()` if the call was cancelled locally or its channel was closed.

    gRPC raises `CancelledError` for both, which looks like a cancelled task. Real task cancellation still propagates.
    """
    try:
        with cancellable():
            yield
    except asyncio.CancelledError:
        if is_cancelled():
            raise
        raise error() from None
