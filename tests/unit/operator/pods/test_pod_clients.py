"""Caching of pod channels. Calls over them are tested with real services."""

from datetime import UTC, datetime
from unittest.mock import patch

import grpc
import pytest

from forebay_operator.certificates import Authority
from forebay_operator.pods import PodClients
from forebay_operator.pods.pod_clients import grpc_target
from forebay_operator.principals import OPERATOR

NOW = datetime(2026, 1, 1, tzinfo=UTC)
SERVICE, NAME = "news/hub-outfeed", "hub-outfeed.news.svc"
CERTIFICATES = Authority.make("news", NOW).issue([OPERATOR], NOW)


def pod(number=0, *, address="192.0.2.1", uid="uid-1"):
    return {"metadata": {"name": f"hub-outfeed-{number}", "uid": uid}, "status": {"podIP": address}}


@pytest.fixture
async def clients(tmp_path):
    clients = PodClients(tmp_path)
    await clients.trust(SERVICE, CERTIFICATES)
    yield clients
    await clients.close()


def client(clients, body, port=7119):
    return clients.client(SERVICE, body, port, NAME)


async def test_channel_to_a_pod_uses_no_proxy(clients):
    with patch.object(grpc.aio, "secure_channel", wraps=grpc.aio.secure_channel) as create:
        client(clients, pod()).channel.get()  # connects only for a call
    assert ("grpc.enable_http_proxy", 0) in create.call_args.args[2]


async def test_client_for_the_same_pod_is_reused(clients):
    assert client(clients, pod()) is client(clients, pod())


@pytest.mark.parametrize(
    "other", [pod(address="192.0.2.2"), pod(uid="uid-2"), pod(1, uid="uid-3")], ids=["moved", "made-anew", "another"]
)
async def test_pod_with_a_different_address_or_uid_gets_a_new_client(clients, other):
    assert client(clients, other) is not client(clients, pod())


async def test_pod_client_is_reused_when_only_the_configured_port_changes(clients):
    assert client(clients, pod(), 7120) is client(clients, pod())


async def test_channels_to_pods_that_are_gone_are_closed(clients):
    stays, goes = client(clients, pod()), client(clients, pod(1, uid="uid-2"))
    await clients.retain(SERVICE, [pod(), {"metadata": {"name": "new", "uid": "uid-3"}}])
    assert client(clients, pod()) is stays
    assert client(clients, pod(1, uid="uid-2")) is not goes


async def test_certificates_are_deleted_when_a_service_has_no_pods(clients, tmp_path):
    client(clients, pod())
    await clients.retain(SERVICE, [])
    assert clients.certificates(SERVICE) is None
    assert not (tmp_path / SERVICE).exists()


async def test_releasing_the_clients_of_an_unknown_service_does_not_raise(clients):
    await clients.retain("news/other-outfeed", [])


async def test_operator_certificate_files_are_readable_only_by_their_owner(clients, tmp_path):
    assert clients.certificates(SERVICE) == CERTIFICATES
    directory = tmp_path / SERVICE
    assert directory.stat().st_mode & 0o077 == 0
    assert (directory / "tls.key").stat().st_mode & 0o077 == 0


async def test_new_client_certificates_replace_the_previous_ones(clients):
    other = Authority.make("news", NOW).issue([OPERATOR], NOW)
    await clients.trust(SERVICE, other)
    assert clients.certificates(SERVICE) == other


async def test_the_same_certificates_are_not_written_again(clients, tmp_path):
    before = (tmp_path / SERVICE / "tls.crt").stat().st_mtime_ns
    await clients.trust(SERVICE, CERTIFICATES)
    assert (tmp_path / SERVICE / "tls.crt").stat().st_mtime_ns == before


@pytest.mark.parametrize(
    ("address", "target"), [("192.0.2.1", "ipv4:192.0.2.1:7119"), ("2001:db8::7", "ipv6:[2001:db8::7]:7119")]
)
def test_grpc_target_formats_ipv4_and_ipv6_addresses(address, target):
    assert grpc_target(address, 7119) == target
