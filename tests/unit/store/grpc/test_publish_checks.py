"""The checks of gRPC publishes."""

from types import SimpleNamespace

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.common.grpc.proto_wire import repeated
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.session import Session
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.queueing.publishing.messages import Messages, PublishBatch, read_batch
from support.common.large_maps import map_entries
from support.store.calls import once
from support.store.socketless import SocketlessStore


@pytest.mark.parametrize(("restricted", "expected"), [(False, "orders"), (True, "a%2Fb/orders")])
async def test_only_a_restricted_user_has_publisher_names_of_its_own(restricted, expected):
    async def batches():
        yield PublishBatch("orders", 1, Messages.of([]))

    fake_user = SimpleNamespace(name="a/b", restricted=restricted)
    checked = CheckedBatches(batches(), Session(None, fake_user))
    assert [batch.publisher async for batch in checked] == [expected]


async def test_message_with_too_many_headers_is_refused_and_the_others_are_stored(tmp_path):
    plain = pb.Message(exchange="", address="jobs", body=b"x").SerializeToString()
    request = repeated(3, [plain, plain + map_entries(65_536), plain])
    problem = "messages.headers has 65536 entries: send at most 65535"
    async with SocketlessStore(tmp_path).running() as store:
        await store.call("DeclareQueue", queue={"name": "jobs"})
        with pytest.raises(InvalidArgumentError, match=problem):
            await CheckedBatches(once(read_batch(request)), store.session()).check()
        response = await store.handle("Send", once(read_batch(request)))
        assert [result.reason for result in response.results] == ["", problem, ""]
        assert await store.bodies("jobs") == [b"x", b"x"]


def test_migrated_message_with_too_many_headers_is_not_parsed():
    with pytest.raises(InvalidArgumentError, match=r"migration\.messages\[0\]\.headers has 65536 entries"):
        read_batch(repeated(15, [repeated(2, [map_entries(65_536)])]))
