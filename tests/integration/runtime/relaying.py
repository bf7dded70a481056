"""Client interceptors that pass a stream on unchanged."""

import grpc


class UnaryStreamInterceptor(grpc.aio.UnaryStreamClientInterceptor):
    async def intercept_unary_stream(self, continuation, details, request):
        return relay(await continuation(details, request))


class StreamStreamInterceptor(grpc.aio.StreamStreamClientInterceptor):
    async def intercept_stream_stream(self, continuation, details, requests):
        return relay(await continuation(details, requests))


async def relay(call):
    """Pass on the responses of a call, as OpenTelemetry's interceptors do."""
    async for response in call:
        yield response
