import pytest
from grpc import StatusCode
from grpc.aio import AioRpcError, Metadata

from forebay.common.errors import UnavailableError
from forebay.common.grpc.status import DETAILS_KEY, to_status
from forebay_operator.pods.pod_client import describe_failure

TARGET = "ipv4:192.0.2.1:7119"


def failed(code, text="no", **trailing):
    return AioRpcError(code, Metadata(), Metadata(*trailing.items()), text)


@pytest.mark.parametrize(
    ("code", "remedy"),
    [
        (StatusCode.UNAVAILABLE, "check the pod's log, and whether a NetworkPolicy blocks the operator"),
        (StatusCode.DEADLINE_EXCEEDED, "check the pod's log, and whether it has enough CPU"),
        (StatusCode.UNAUTHENTICATED, "check the certificates in the pod's Secret"),
        (StatusCode.PERMISSION_DENIED, "delete the pod to restart it"),
        (StatusCode.INTERNAL, "check the pod's log"),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_pod_call_failure_message_has_the_address_code_and_a_hint(code, remedy):
    problem = describe_failure(failed(code), TARGET)
    assert problem.startswith(f"the service at 192.0.2.1:7119 answered {code.name} (no); ")
    assert problem.endswith(remedy)


def test_starting_error_is_described_as_service_startup():
    details = to_status(UnavailableError("outfeed is starting", reason="STARTING")).SerializeToString()
    error = failed(StatusCode.UNAVAILABLE, **{DETAILS_KEY: details})
    assert describe_failure(error, TARGET) == "the service is starting"
