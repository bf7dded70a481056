"""A bidirectional stream reports its failure in the same way with and without client interceptors."""

import grpc
import pytest

from forebay.common.grpc.intercepted_channel import with_plain_streams
from forebay.common.network.proxy import GRPC_DIRECT
from integration.runtime.relaying import StreamStreamInterceptor


async def refuse(_, context):
    await context.abort(grpc.StatusCode.PERMISSION_DENIED, "refused")


@pytest.mark.parametrize("interceptors", [[], [StreamStreamInterceptor()]], ids=["plain", "intercepted"])
async def test_every_read_of_a_failed_stream_raises_its_error(interceptors):
    handlers = {"Chat": grpc.stream_stream_rpc_method_handler(refuse)}
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("Test", handlers)])
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    try:
        async with grpc.aio.insecure_channel(address, [GRPC_DIRECT], interceptors=interceptors) as channel:
            call = with_plain_streams(channel).stream_stream("/Test/Chat")()
            for _ in range(2):
                with pytest.raises(grpc.aio.AioRpcError, match="PERMISSION_DENIED"):
                    await call.read()
    finally:
        await server.stop(None)
