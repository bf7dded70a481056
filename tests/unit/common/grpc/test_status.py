import grpc
import pytest
from grpc.aio import AioRpcError, Metadata

from forebay.common import errors
from forebay.common.errors import FieldViolation, Resource, ServiceError
from forebay.common.grpc.status import DETAILS_KEY, describe, from_rpc_error, to_status


def received(error, request_id=""):
    """Return the error as gRPC raises it in a client."""
    status = to_status(error, request_id)
    return AioRpcError(error.code, Metadata(), Metadata((DETAILS_KEY, status.SerializeToString())), status.message)


def test_every_service_error_class_has_a_distinct_status_code():
    codes = [kind.code for kind in ServiceError.__subclasses__()]
    assert len(set(codes)) == len(codes)


@pytest.mark.parametrize("kind", ServiceError.__subclasses__(), ids=lambda kind: kind.__name__)
def test_service_error_round_trips_through_a_grpc_status(kind):
    sent = kind(
        "what, and what to do",
        reason="SOME_REASON",
        retry_after=2.5,
        violations=[FieldViolation("spec.x", "too large")],
        resource=Resource("Peerfeed", "a"),
        facts={"limit": "3"},
    )
    back = from_rpc_error(received(sent, "id-1"))
    assert type(back) is kind
    assert vars(back) == vars(sent)


def test_error_reason_defaults_to_the_status_code_name():
    assert errors.UnavailableError("no").reason == "UNAVAILABLE"


def test_an_error_without_details_keeps_code_and_text():
    back = from_rpc_error(AioRpcError(grpc.StatusCode.UNAVAILABLE, Metadata(), None, "connection refused"))
    assert isinstance(back, errors.UnavailableError)
    assert back.message == "connection refused"


def test_rpc_error_without_text_is_described_by_its_status_code():
    assert from_rpc_error(AioRpcError(grpc.StatusCode.OUT_OF_RANGE, Metadata(), Metadata())).message == "out of range"


def test_call_canceled_by_server_shutdown_maps_to_unavailable():
    back = from_rpc_error(AioRpcError(grpc.StatusCode.CANCELLED, Metadata(), Metadata(), "CANCELLED"))
    assert isinstance(back, errors.UnavailableError)
    assert back.message == "the service shut down during the call"


def test_malformed_status_details_are_ignored():
    garbled = AioRpcError(grpc.StatusCode.NOT_FOUND, Metadata(), Metadata((DETAILS_KEY, b"\xff\xff")), "gone")
    assert from_rpc_error(garbled).message == "gone"


def test_oversized_error_status_is_truncated():
    violations = [FieldViolation(f"spec.peers[{n}]", "x" * 200) for n in range(1000)]
    status = to_status(errors.InvalidArgumentError("y" * 5000, violations=violations))
    assert status.ByteSize() < 4096
    assert status.message.endswith("… (and 991 more fields)")


def test_describe_shows_code_message_violations_and_retry_delay():
    error = errors.InvalidArgumentError("bad", violations=[FieldViolation("a.b", "is odd")], retry_after=1.0)
    assert describe(received(error)) == "INVALID_ARGUMENT: bad\n  a.b: is odd\n  try again in 1 s"
