"""The errors of the clients can be pickled, and name the address and the cause."""

import inspect
import pickle
import threading
from importlib import import_module

import pytest

from forebay.client import NotFoundError, UnavailableError
from forebay.client.channels import open_channel
from forebay.client.failures import explain
from forebay.client.router import Dropped, Marker, OutcomeUnknown
from forebay.common.grpc.cancellation import failed
from forebay.pb.router.v1.router_pb2 import Registration
from forebay.pb.store.v1.store_pb2 import OUTCOME_UNROUTED, Confirm
from support.client.grpc_errors import failed as failed_with_status

PACKAGES = ("", ".router", ".conduit", ".conduitservice", ".bridge")
ERRORS = {
    getattr(module, name)
    for module in (import_module(f"forebay.client{package}") for package in PACKAGES)
    for name in module.__all__
    if name.endswith("Error")
}
ARGUMENTS = {
    "count": 2,
    "held": 1,
    "confirm": Confirm(first=3, count=2, outcome=OUTCOME_UNROUTED),
    "registration": Registration(name="alice", problem="taken"),
    "dropped": Dropped("unknown", Marker("alice", 1, 2), "bob", "extra"),
    "event": OutcomeUnknown(Marker("alice", 1, 2), "bob", "extra"),
    "value": threading.Lock(),
}


@pytest.mark.parametrize("kind", sorted(ERRORS, key=str), ids=lambda kind: kind.__name__)
def test_an_error_survives_pickling(kind):
    names = list(inspect.signature(kind.__init__).parameters.values())[1:]
    error = kind(*(ARGUMENTS.get(each.name, each.name) for each in names if each.kind is each.POSITIONAL_OR_KEYWORD))
    copy = pickle.loads(pickle.dumps(error))  # noqa: S301
    assert (type(copy), str(copy), copy.args) == (kind, str(error), error.args)
    assert vars(copy) | {"value": None} == vars(error) | {"value": None}


def test_dns_failure_is_explained_as_an_unknown_host():
    details = "errors resolving absent:7672: [field:hostname lookup error:address lookup failed: Domain name not found]"
    error = explain(failed(details), open_channel("absent:7672"))
    assert str(error) == "cannot connect to absent:7672: the host name is unknown: check its spelling"
    assert error.facts == {"cause": "UNKNOWN_HOST", "details": details}


@pytest.mark.parametrize("sent", [NotFoundError("no queue jobs"), UnavailableError("Redis: Connection refused")])
def test_a_services_own_error_keeps_its_message_and_gains_the_address(sent):
    error = explain(failed_with_status(sent.code, sent), open_channel("store:7672"))
    assert (type(error), error.message, error.address) == (type(sent), sent.message, "store:7672")
    assert str(error) == f"{sent.message} (service at store:7672)"


NOT_HTTP2 = "Failed parsing HTTP/2 (Expected SETTINGS frame as the first frame, got frame type 80)"


@pytest.mark.parametrize(
    ("port", "details", "cause", "explanation"),
    [
        (5672, "Socket closed", "CONNECTION_CLOSED", "port 5672 is normally for AMQP"),
        (1883, "Socket closed", "CONNECTION_CLOSED", "port 1883 is normally for MQTT"),
        (5672, "WRONG_VERSION_NUMBER", "TLS_NOT_OFFERED", "port 5672 is normally for AMQP"),
        (119, NOT_HTTP2, "NOT_GRPC", "port 119 is normally for NNTP"),
        (4000, "Socket closed", "CONNECTION_CLOSED", "check that this is its gRPC port"),
        (4000, NOT_HTTP2, "NOT_GRPC", "the port answers in another protocol"),
        (4000, f"{NOT_HTTP2} (Trying to connect an http1.x server)", "NOT_GRPC", "the port answers in HTTP/1"),
        (5672, "Connection refused", "CONNECTION_REFUSED", "connection refused"),
    ],
)
def test_port_of_another_protocol_is_explained(port, details, cause, explanation):
    error = explain(failed(f"last error: {details}"), open_channel(f"store:{port}"))
    assert explanation in str(error)
    assert error.facts["cause"] == cause


@pytest.mark.parametrize(
    "details", ["Failed to connect to remote host: connect() timed out", "tcp handshaker shutdown"]
)
def test_dropped_connection_attempt_points_to_network_policies(details):
    error = explain(failed(f"last error: UNKNOWN: ipv4:127.0.0.1:7672: {details}"), open_channel("store:7672"))
    assert "NetworkPolicy" in str(error)
    assert error.facts["cause"] == "CONNECTION_TIMED_OUT"
