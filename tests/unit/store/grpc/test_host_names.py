"""The names in the calls of a client that has chosen a virtual host."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.grpc.host_names import qualify_batch, qualify_request, shorten_response
from forebay.store.queueing.publishing.messages import read_batch
from support.store.calls import once
from support.store.socketless import EVERYTHING, SocketlessStore


@pytest.mark.parametrize(
    ("kind", "given", "meant"),
    [
        (pb.GetRequest, {"queue": "jobs"}, {"queue": "shop::jobs"}),
        (pb.GetRequest, {"queue": "other::jobs"}, {"queue": "other::jobs"}),
        (pb.GetRequest, {"queue": "/::jobs"}, {"queue": "jobs"}),
        (pb.ListBindingsRequest, {}, {}),
        (pb.ConsumeRequest, {"start": {"queue": "jobs"}}, {"start": {"queue": "shop::jobs"}}),
        (pb.DeclareQueueRequest, {"queue": {}}, {"queue": {"name": "shop::"}}),
        (pb.DeclareQueueRequest, {}, {"queue": {"name": "shop::"}}),
        (pb.DeclareExchangeRequest, {"exchange": {"name": "a"}}, {"exchange": {"name": "shop::a"}}),
        (
            pb.BindRequest,
            {"binding": {"exchange": "a", "destination": "b", "routing_key": "c"}},
            {"binding": {"exchange": "shop::a", "destination": "shop::b", "routing_key": "c"}},
        ),
        (
            pb.PublishRequest,
            {"messages": [{"headers": {"queue": "a"}}, {"exchange": ""}]},
            {"messages": [{"headers": {"queue": "a"}, "exchange": "shop::amq.topic"}, {"exchange": "shop::"}]},
        ),
        (pb.DeleteRetainedRequest, {}, {"virtual_host": "shop"}),
    ],
)
def test_plain_names_of_a_request_are_in_the_chosen_host(kind, given, meant):
    request = kind(**given)
    qualify_request("shop", request)
    assert request == kind(**meant)


def test_each_name_of_a_response_works_in_a_request():
    qualified = ["shop::jobs", "jobs", "other::jobs", "shop::a::b", "/::a::b"]
    response = pb.ListQueuesResponse(queues=[{"name": name} for name in qualified])
    shorten_response("shop", response)
    requests = [pb.GetRequest(queue=each.name) for each in response.queues]
    assert [each.queue for each in requests[:2]] == ["jobs", "/::jobs"]
    for request in requests:
        qualify_request("shop", request)
    assert [each.queue for each in requests] == qualified


PLAIN = [{"address": "jobs", "body": b"%d" % number} for number in range(3)]


def qualified_batch(host, **fields):
    return qualify_batch(host, read_batch(pb.PublishRequest(**fields).SerializeToString()))


@pytest.mark.parametrize("host", ["shop", "/"])
@pytest.mark.parametrize(
    "messages",
    [[], PLAIN, PLAIN[:1], [*PLAIN, {"exchange": "a"}, {"exchange": "other::a"}, {"exchange": "", "only_queue": "q"}]],
)
def test_batch_gets_the_same_names_as_a_parsed_request(host, messages):
    request = pb.PublishRequest(messages=messages, migration={"queue": "q", "messages": messages})
    batch = qualified_batch(host, messages=request.messages, migration=request.migration)
    qualify_request(host, request)
    assert batch.messages.read == list(request.messages)
    assert batch.messages.contents == [each.SerializeToString() for each in request.messages]
    assert pb.Migration.FromString(batch.migration.SerializeToString()) == request.migration


async def test_plain_batch_stays_unparsed_and_in_its_host(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    store.add("StoreQueue", "jobs")
    store.add("StoreQueue", "shop-jobs", virtualHost="shop", bindings=["jobs"])
    store.user("outsider", EVERYTHING)

    async def send(host, user=None):
        batch = qualified_batch(host, messages=PLAIN)
        assert "read" not in vars(batch.messages)
        return {each.outcome for each in (await store.handle("Send", once(batch), user)).results}

    async with store.running():
        assert await send("shop", "outsider") == await send("missing") == {pb.OUTCOME_REFUSED}
        assert await send("shop") == {pb.OUTCOME_CONFIRMED}
        assert await store.bodies("jobs") == []
        stored = (await store.call("Browse", queue="shop::shop-jobs")).deliveries
        assert [each.message.exchange for each in stored] == ["shop::amq.topic"] * len(PLAIN)
