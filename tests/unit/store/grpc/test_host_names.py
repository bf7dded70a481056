"""The names in the calls of a client that has chosen a virtual host."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.grpc.host_names import qualify_request, shorten_response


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
