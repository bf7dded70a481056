"""Distinguishing a locally canceled gRPC call from a canceled task."""

import asyncio
from contextlib import suppress

import grpc
import pytest
from grpc.aio import AioRpcError

from forebay.common.grpc.cancellation import cancellable, failed, raise_if_interrupted


async def test_locally_canceled_call_raises_the_given_error():
    with pytest.raises(LookupError), raise_if_interrupted(LookupError):
        raise asyncio.CancelledError


async def test_task_cancellation_propagates_through_raise_if_interrupted():
    async def call():
        with raise_if_interrupted(LookupError):
            await asyncio.Event().wait()

    task = asyncio.create_task(call())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


@pytest.mark.parametrize("guard", [cancellable, lambda: raise_if_interrupted(LookupError)])
@pytest.mark.parametrize("failure", [failed("the service ends"), asyncio.InvalidStateError("the call is over")])
async def test_call_failure_does_not_mask_the_cancellation_of_its_task(guard, failure):
    async def call():
        while True:
            with suppress(AioRpcError), guard():
                try:
                    await asyncio.Event().wait()
                except asyncio.CancelledError:
                    # As gRPC does when the call fails at that moment.
                    raise failure from None

    task = asyncio.create_task(call())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await asyncio.wait_for(task, 5)


@pytest.mark.parametrize("guard", [cancellable, lambda: raise_if_interrupted(LookupError)])
async def test_call_failure_propagates_when_the_task_is_not_canceled(guard):
    with pytest.raises(AioRpcError), guard():
        raise failed("gone")


async def test_raise_if_interrupted_ignores_success_and_other_exceptions():
    with raise_if_interrupted(LookupError):
        pass
    with pytest.raises(KeyError), raise_if_interrupted(LookupError):
        raise KeyError


def test_synthetic_rpc_error_has_the_given_code_and_details():
    error = failed("gone", grpc.StatusCode.CANCELLED)
    assert (error.code(), error.details()) == (grpc.StatusCode.CANCELLED, "gone")
    assert failed("gone").code() is grpc.StatusCode.UNAVAILABLE
