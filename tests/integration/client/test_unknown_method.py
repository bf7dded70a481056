"""A call to a server that lacks the method fails with the remedies."""

import grpc
import pytest

from forebay.client import Store, UnimplementedError

pytestmark = pytest.mark.slow


async def test_error_names_the_address_and_the_remedies():
    server = grpc.aio.server()
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    try:
        async with Store.connect(address) as store:
            with pytest.raises(UnimplementedError, match=f"{address} does not have this method.*upgrade the service"):
                await store.purge("orders")
    finally:
        await server.stop(0)
