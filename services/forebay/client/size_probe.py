"""Makes test calls to find out whether a proxy refuses requests of a given size as too large."""

from typing import Any

from google.protobuf.wrappers_pb2 import BytesValue
from grpc.aio import AioRpcError

from forebay.client.failures import is_proxy_refusal
from forebay.client.handshake import handshake
from forebay.client.retrying import RETRYABLE_CODES
from forebay.common.grpc.cancellation import failed, raise_if_interrupted
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.status import is_from_service
from forebay.common.sizes import KIBIBYTE
from forebay.protocols.router.liveness import transfer_seconds

OPENING_BYTES = KIBIBYTE
"""Bytes added to a test call's size, to allow for a real stream's opening request and for gRPC framing."""
_UNKNOWN_FIELD = b"\xfa\xff\xff\xff\x0f"
"""The protobuf tag under which a size test sends its padding bytes.

It has the highest possible field number, which no real request uses.
"""


async def probe_size(channel: ClientChannel, method: str, size: int) -> AioRpcError | None:
    """Make a test call with `size` bytes of padding, and return the error if a proxy refuses it as too large.

    Otherwise return None. This is for clients that cannot test the limit by sending the real message in a separate
    call.
    """
    return await confirm_refusal(channel, method, await _send_padding(channel, method, size))


async def confirm_refusal(channel: ClientChannel, method: str, error: AioRpcError | None) -> AioRpcError | None:
    """Return `error` if a proxy has really refused a call as too large, and otherwise None.

    A proxy that cannot reach the service also ends a call during the upload, and gRPC reports both cases in the same
    way. To tell them apart, this makes a small test call. If that call reaches the service, the size was the cause.
    """
    if error is None or not is_proxy_refusal(error):
        return None
    small = await _send_padding(channel, method, 0)
    is_served = small is None or (is_from_service(small) and small.code() not in RETRYABLE_CODES)
    return error if is_served else None


async def _send_padding(channel: ClientChannel, method: str, size: int) -> AioRpcError | None:
    """Send about `size` bytes of padding to a streaming gRPC method, to test a proxy's size limit.

    Returns the call's error, or None. The call has no effect, because the service treats the padding as an empty or
    invalid first request.
    """
    padding = bytes(min(size + OPENING_BYTES, channel.send_limit - OPENING_BYTES))
    request = _UNKNOWN_FIELD + BytesValue(value=padding).SerializeToString()[1:]
    create: Any = channel.get().unary_stream(method)
    call = create(request)
    try:
        with raise_if_interrupted(lambda: failed("the call was cancelled")):
            async with handshake(transfer_seconds(size)):
                await call.read()
    except AioRpcError as error:
        return error
    finally:
        call.cancel()
    return None
