"""A full batch of announces fits a gRPC client with default limits."""

import pytest

from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.pb.announcer.v1.announcer_pb2_grpc import AnnouncerServiceStub
from support.common.direct import insecure_channel

pytestmark = pytest.mark.slow


async def test_peer_lists_are_truncated_to_fit_the_grpc_message_limit(make_announcer):
    announcer = make_announcer()
    await announcer.start()
    announces = [
        pb.ClientAnnounce(info_hash=b"h" * 20, peer_id=b"%020d" % port, port=port, left=1, numwant=200)
        for port in range(10_000, 11_000)
    ]
    async with insecure_channel(announcer.address) as channel:
        response = await AnnouncerServiceStub(channel).Announce(pb.AnnounceRequest(announces=announces))
    assert len(response.answers) == 1000
    assert 40 <= len(response.answers[-1].peers) < 200
