"""Distinguishes the cancellation of an asyncio task from the cancellation or failure of its gRPC call."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import grpc
from grpc.aio import AioRpcError, Metadata

from forebay.util.cancellation import cancellation


def failed(problem: str, code: grpc.StatusCode = grpc.StatusCode.UNAVAILABLE) -> AioRpcError:
    """Create an RPC error for a call that ended unexpectedly without one."""
    return AioRpcError(code, Metadata(), Metadata(), problem)


def cancel_requests() -> int:
    """Return how often the current task has been asked to cancel."""
    task = asyncio.current_task()
    return 0 if task is None else task.cancelling()


def is_cancelled() -> bool:
    """Return whether the current task is being cancelled."""
    return cancel_requests() > 0


@contextmanager
def cancellable(earlier_requests: int = 0) -> Iterator[None]:
    """Raise `CancelledError` if the task is cancelled at the moment that its call fails.

    gRPC reports only the failure in that case, so a retry loop would otherwise never end. It also replaces the
    cancellation of a unary call with one that anyio does not recognize. The first `earlier_requests` do not count.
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
