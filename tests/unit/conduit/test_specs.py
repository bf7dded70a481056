"""Conversion of a ConduitNode spec into settings."""

from math import inf

import pytest

from forebay.api.v1alpha1 import ConduitNode, ConduitNodeSpec
from forebay.common.errors import FieldError
from forebay.conduit.specs import (
    client_settings,
    derive_peer_id,
    node_settings,
    restart_only_fields,
    transport_settings,
)
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.transport.endpoints import Endpoint
from forebay.protocols.conduit.wire.extras import Extra

ALWAYS_OFFERED = Extra.SELECTIVE_ACKS | Extra.DISCARDS | Extra.FRAGMENT_RUNS | Extra.LOSSES


def spec_of(**given):
    return ConduitNodeSpec.model_validate(given)


def settings_of(**given):
    return node_settings(spec_of(**given), b"1", {})


def resource(uid="0f", **spec):
    return ConduitNode.model_validate({"metadata": {"name": "press", "uid": uid}, "spec": spec})


def test_omitted_spec_fields_yield_the_default_settings():
    settings = settings_of()
    assert [each.window_bytes for each in settings.multicast] == [16384, 16384]
    assert settings.unicast.window_bytes == 65536
    assert settings.session.scout_interval == 3
    optional = Extra.FRAGMENTS | Extra.HISTORY | Extra.LIVELINESS | Extra.QUERIES
    assert settings.session.extras.offered == optional | ALWAYS_OFFERED
    assert settings.session.resume_period == 60
    assert settings.session.extras.number_bits == 28
    assert settings.authentication is None
    assert client_settings(spec_of()).deadline == inf


def test_explicit_spec_fields_are_mapped_to_node_settings():
    conduit = {"window": {"size": "1KiB", "samples": 7, "drainTo": 0.5}, "packetSize": 500, "latencyBudget": "0s"}
    conduit["fillSize"] = 400
    settings = settings_of(
        conduits=[conduit],
        unicastByPeer=[{"peerId": "0a", "window": {"samples": 9}}],
        extras={"fragments": {"enabled": False}, "queries": False, "longNumbers": False},
        lease="9s",
        listeners={"multicast": {}},
        limits={"peers": 3, "declarations": 50, "pendingDeclarations": 20, "queries": 5},
    )
    [first] = settings.multicast
    assert (first.window_bytes, first.window_samples, first.drain_to) == (1024, 7, 0.5)
    assert (first.mtu, first.preferred_size, first.latency_budget) == (500, 400, 0)
    assert settings.unicast_by_peer[b"\x0a"].window_samples == 9
    assert settings.session.extras.offered == Extra.HISTORY | Extra.LIVELINESS | ALWAYS_OFFERED
    assert (settings.session.extras.number_bits, settings.session.extras.largest_sample) == (14, 0)
    assert (settings.session.lease, settings.session.max_peers) == (9, 3)
    assert settings.group == ("239.255.0.1", 7447)
    assert (settings.declarations.max_declarations, settings.declarations.max_queries) == (50, 5)
    assert settings_of(scouting={"enabled": False}).session.scout_interval == inf
    assert settings_of(numbers="long").number_bits == 28


@pytest.mark.parametrize(
    ("given", "field"),
    [
        pytest.param({"conduits": [{}, {"window": {"samples": 8192}}]}, "spec.conduits[1]", id="conduit"),
        pytest.param({"unicast": {"window": {"samples": 8192}}}, "spec.unicast", id="unicast"),
        pytest.param(
            {"unicastByPeer": [{"peerId": "0a", "window": {"samples": 8192}}]}, "spec.unicastByPeer[0]", id="by-peer"
        ),
    ],
)
def test_oversized_window_error_names_the_spec_field(given, field):
    with pytest.raises(FieldError, match="must be between 1 and 8191") as raised:
        settings_of(**given)
    assert raised.value.violation.field == field


def test_derived_peer_ids_are_stable_and_differ_between_pods():
    assert derive_peer_id(resource(), 0) == derive_peer_id(resource(), 0)
    peer_ids = {derive_peer_id(resource(uid), pod) for uid in ("0f", "1f") for pod in range(3)}
    assert len(peer_ids) == 6
    assert {len(each) for each in peer_ids} == {16}
    assert derive_peer_id(resource(peerId="0a1b"), 0) == b"\x0a\x1b"
    assert derive_peer_id(resource(peerId="0a1b"), 2) == b"\x0a\x1b\x02"


@pytest.mark.parametrize(
    ("given", "default_host", "host"),
    [
        pytest.param({}, "127.0.0.1", "127.0.0.1", id="around"),
        pytest.param({}, "::", "::", id="everywhere"),
        pytest.param({"udp": {"address": "192.0.2.7"}}, "::", "192.0.2.7", id="given"),
        pytest.param({"multicast": {}}, "::", "0.0.0.0", id="group"),
    ],
)
def test_listen_address_comes_from_the_spec_or_the_default_host(given, default_host, host):
    assert transport_settings(spec_of(listeners=given), default_host, []).listen == Endpoint("udp", host, 7448)


def test_multicast_requires_an_ipv4_listen_address():
    spec = spec_of(listeners={"multicast": {}, "udp": {"address": "2001:db8::7"}})
    with pytest.raises(FieldError, match="multicast requires an IPv4 address"):
        transport_settings(spec, "::", [])


def test_sibling_pods_and_configured_peers_are_merged_without_duplicates():
    spec = spec_of(peers=["udp/a:1", "tcp/b:2"])
    endpoints = transport_settings(spec, "127.0.0.1", ["udp/pod-1:7448", "udp/a:1"]).peers
    assert [f"{each.transport}/{each.host}:{each.port}" for each in endpoints] == [
        "udp/pod-1:7448",
        "udp/a:1",
        "tcp/b:2",
    ]


def test_congestion_and_limits_are_mapped_to_client_settings():
    settings = client_settings(
        spec_of(congestion={"policy": "drop", "deadline": "2s"}, limits={"publishers": 3, "aside": "1MiB"})
    )
    assert (settings.congestion, settings.deadline) == (Congestion.DROP, 2)
    assert (settings.publishers, settings.spill_buffer_bytes) == (3, 1 << 20)


@pytest.mark.parametrize(
    ("given", "changed"),
    [
        pytest.param({"lease": "9s"}, {"spec.lease"}, id="lease"),
        pytest.param({"limits": {"peers": 9}}, {"spec.limits"}, id="peers"),
        pytest.param({"limits": {"publishers": 9}}, set(), id="publishers"),
        pytest.param({"peers": ["udp/a:1"], "resources": [{"uri": "/a"}]}, set(), id="live"),
    ],
)
def test_restart_only_fields_exclude_settings_that_apply_at_runtime(given, changed):
    before, after = restart_only_fields(spec_of()), restart_only_fields(spec_of(**given))
    assert {name for name, value in after.items() if value != before[name]} == changed


def test_authentication_tracks_enough_senders_for_all_peers():
    keys = [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "key"}}}]
    settings = node_settings(spec_of(limits={"peers": 2000}, authentication={"keys": keys}), b"1", {1: bytes(16)})
    assert settings.authentication.max_senders >= 2 * 2000
