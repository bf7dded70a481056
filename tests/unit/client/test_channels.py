"""Translation of gRPC failures into service errors."""

import asyncio

import pytest

from forebay.client.channels import service_errors
from forebay.common.errors import ServiceError, UnavailableError
from forebay.common.grpc.cancellation import failed


async def test_grpc_failure_is_raised_as_the_matching_service_error():
    with pytest.raises(UnavailableError, match="gone"), service_errors():
        raise failed("gone")


async def test_retry_loop_is_canceled_even_if_grpc_masks_the_cancellation():
    tries = []

    async def ask():
        tries.append(1)
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            # As gRPC does when the call fails at that moment.
            raise failed("gone") from None

    async def keep_asking():
        while True:
            try:
                with service_errors():
                    await ask()
            except ServiceError:
                await asyncio.sleep(0)

    task = asyncio.create_task(keep_asking())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await asyncio.wait_for(task, 5)
    assert tries == [1]
