"""A client can tell a request that is too large from a full Outfeed, as the proto says."""

import grpc
import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

pytestmark = pytest.mark.slow


async def test_request_above_the_limit_fails_without_error_details(redis, make_outfeed):
    outfeed = make_outfeed(redis, watch=False)
    await outfeed.start()
    request = pb.OfferRequest(articles=[pb.Article(content=bytes(750_000))] * 24)
    async with outfeed.open_channel() as channel:
        # The call has no separate write, whose failure grpc.aio could report instead of the status.
        with pytest.raises(grpc.aio.AioRpcError) as raised:
            await channel.unary_stream("/forebay.outfeed.v1.OutfeedService/Offer")(request.SerializeToString()).read()
    assert raised.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    assert "grpc-status-details-bin" not in raised.value.trailing_metadata()
