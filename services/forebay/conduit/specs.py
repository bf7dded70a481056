"""Converts a ConduitNode spec into core, transport and client settings."""

import time
from collections.abc import Mapping, Sequence
from hashlib import blake2b
from math import inf
from typing import Any

from forebay.api.v1alpha1 import ConduitNode
from forebay.api.v1alpha1.conduitnode import ConduitNodeSpec, DeclaredResource
from forebay.api.v1alpha1.conduits import Conduit, SequenceNumberWidth
from forebay.api.v1alpha1.conduits import Extras as ExtrasSpec
from forebay.common.errors import FieldError
from forebay.conduit.settings import ClientSettings
from forebay.protocols.conduit.authenticator import Authentication, max_senders
from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.transport.endpoints import Endpoint, parse_endpoint
from forebay.protocols.conduit.transport.incarnation_counter import INCARNATIONS
from forebay.protocols.conduit.transport.local_network import confines_multicast
from forebay.protocols.conduit.transport.settings import ANY_INTERFACE, TransportSettings
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extra, Extras
from forebay.protocols.conduit.wire.properties import DEFAULT_NUMBER_BITS, Durability

DERIVED_ID_BYTES = 15
"""Number of bytes of a default peer ID that are a hash of the ConduitNode's Kubernetes UID.

One more byte follows, with the pod's ordinal. The default applies if `spec.peerId` is not set.
"""
ANY = "::"
"""The dual-stack wildcard address."""


def derive_peer_id(node: ConduitNode, ordinal: int) -> bytes:
    """Return the peer ID of a pod. It is stable across restarts."""
    spec = node.spec
    if spec.peer_id:
        return bytes.fromhex(spec.peer_id) + (bytes([ordinal]) if ordinal else b"")
    return blake2b(node.metadata.uid.encode(), digest_size=DERIVED_ID_BYTES).digest() + bytes([ordinal])


def node_settings(spec: ConduitNodeSpec, peer_id: bytes, keys: Mapping[int, bytes]) -> NodeSettings:
    """Convert a ConduitNode spec to the settings of the conduit protocol. Raises `FieldError`."""
    bits = LONG_NUMBER_BITS if spec.numbers is SequenceNumberWidth.LONG else DEFAULT_NUMBER_BITS
    multicast = spec.listeners.multicast
    conduits = tuple(
        conduit_settings(spec_entry, bits, f"spec.conduits[{at}]") for at, spec_entry in enumerate(spec.conduits)
    )
    try:
        return NodeSettings(
            session=_session_settings(spec, peer_id),
            multicast=conduits,
            unicast=conduit_settings(spec.unicast, bits, "spec.unicast"),
            unicast_by_peer={
                bytes.fromhex(entry.peer_id): conduit_settings(entry, bits, f"spec.unicastByPeer[{at}]")
                for at, entry in enumerate(spec.unicast_by_peer)
            },
            authentication=_authentication(spec, keys),
            reassembly_bytes=spec.extras.fragments.buffer,
            reassembly_seconds=spec.extras.fragments.timeout.total_seconds(),
            conduits_in=spec.limits.conduits,
            group=(multicast.group, multicast.port) if multicast else None,
            declarations=_declaration_settings(spec),
            offload_replies=spec.offload_replies,
        )
    except SettingError as error:
        raise FieldError("spec", str(error)) from error


def conduit_settings(conduit: Conduit, number_bits: int, field: str) -> ConduitSettings:
    """Convert the spec of one conduit (a channel that carries samples to peers) to protocol settings.

    The settings include its transmit window and packet size. Raises `FieldError` for the field path `field`.
    """
    window, synch = conduit.window, conduit.synch
    try:
        return ConduitSettings(
            window_bytes=window.size,
            window_samples=window.samples,
            max_window_bytes=window.max_size,
            drain_to=window.drain_to,
            latency_budget=conduit.latency_budget.total_seconds(),
            mtu=conduit.packet_size,
            fill_bytes=conduit.fill_size,
            number_bits=number_bits,
            synch_interval=synch.interval.total_seconds(),
            max_synch_interval=synch.longest.total_seconds(),
            round_trip=conduit.round_trip.total_seconds(),
            reorder_samples=conduit.reorder_samples,
        )
    except SettingError as error:
        raise FieldError(field, str(error)) from error


def build_extras(spec: ExtrasSpec) -> Extras:
    """Return the extensions to offer to other Forebay nodes."""
    chosen = {
        Extra.FRAGMENTS: spec.fragments.enabled,
        Extra.HISTORY: spec.history,
        Extra.LIVELINESS: spec.liveliness,
        Extra.QUERIES: spec.queries,
        Extra.SELECTIVE_ACKS: True,
        Extra.DISCARDS: True,
        Extra.FRAGMENT_RUNS: True,
        Extra.LOSSES: True,
    }
    offered = Extra(sum(extra for extra, wanted in chosen.items() if wanted))
    bits = LONG_NUMBER_BITS if spec.long_numbers else DEFAULT_NUMBER_BITS
    return Extras(offered, bits, spec.fragments.max_sample if spec.fragments.enabled else 0)


def transport_settings(spec: ConduitNodeSpec, address: str, others: Sequence[str]) -> TransportSettings:
    """Build the transport settings. `address` is the default listen address. Raises `FieldError`."""
    listeners = spec.listeners
    udp, tcp, group = listeners.udp, listeners.tcp, listeners.multicast
    host = udp.address or address
    if group and ":" in host:
        if udp.address or host != ANY:
            raise FieldError("spec.listeners.udp.address", f"is {host}: multicast requires an IPv4 address")
        host = "0.0.0.0"  # noqa: S104 the IPv4 wildcard
    return TransportSettings(
        listen=Endpoint("udp", host, udp.port),
        group=Endpoint("udp", group.group, group.port) if group else None,
        interface=(group and group.interface) or ANY_INTERFACE,
        streams=Endpoint("tcp", tcp.address or address, tcp.port) if tcp else None,
        max_streams=spec.limits.peers,
        socket_bytes=spec.limits.socket_buffer,
        peers=tuple(parse_endpoint(peer, "spec.peers") for peer in dict.fromkeys([*others, *spec.peers])),
        resolve_interval=spec.scouting.resolve_interval.total_seconds(),
    )


def multicast_warnings(spec: ConduitNodeSpec, address: str) -> list[str]:
    """Return a warning if multicast cannot leave the machine. `address` is the default listen address."""
    udp, group = spec.listeners.udp, spec.listeners.multicast
    host = udp.address or address
    if group is None or not confines_multicast(host, group.interface or ANY_INTERFACE):
        return []
    value = f"is {host}" if udp.address else f"defaults to {host} outside Kubernetes"
    problem = f"{value}, and multicast from a loopback address reaches no other machine"
    remedy = "set it to 0.0.0.0, or set spec.listeners.multicast.interface to 127.0.0.1 to stay on one machine"
    return [f"spec.listeners.udp.address: {problem}; {remedy}"]


def client_settings(spec: ConduitNodeSpec) -> ClientSettings:
    """Build the client defaults and quotas."""
    congestion, limits = spec.congestion, spec.limits
    return ClientSettings(
        congestion=Congestion(congestion.policy.value),
        deadline=congestion.deadline.total_seconds() or inf,
        resources=limits.resources,
        publishers=limits.publishers,
        subscribers=limits.subscribers,
        queued_samples=limits.queued_samples,
        queued_bytes=limits.queued_size,
        spill_buffer_bytes=limits.aside,
        durable_subscriptions=limits.durable_subscriptions,
        discovery_timeout=spec.scouting.timeout.total_seconds(),
    )


def declared_qos(resource: DeclaredResource) -> DeclaredQos:
    """Return the QoS of a resource that is declared in the spec."""
    return DeclaredQos(resource.reliable, Durability[resource.durability.name] if resource.durability else None)


def restart_only_fields(spec: ConduitNodeSpec) -> dict[str, Any]:
    """Return the values that can only change with a restart, by field path."""
    listeners, scouting, limits = spec.listeners, spec.scouting, spec.limits
    secret = spec.authentication
    return {
        "spec.peerId": spec.peer_id,
        "spec.listeners.udp": listeners.udp,
        "spec.listeners.multicast": listeners.multicast,
        "spec.listeners.tcp": listeners.tcp,
        "spec.scouting": (scouting.enabled, scouting.interval, scouting.count, scouting.timeout),
        "spec.lease": spec.lease,
        "spec.resumePeriod": spec.resume_period,
        "spec.opening": spec.opening,
        "spec.numbers": spec.numbers,
        "spec.conduits": spec.conduits,
        "spec.unicast": spec.unicast,
        "spec.unicastByPeer": spec.unicast_by_peer,
        "spec.extras": spec.extras,
        "spec.authentication": (secret is not None, secret.tolerance if secret else None),
        "spec.allowAnonymous": bool(spec.allow_anonymous),
        "spec.offloadReplies": spec.offload_replies,
        "spec.limits": (limits.peers, limits.conduits, limits.socket_buffer, _declaration_settings(spec)),
    }


def _session_settings(spec: ConduitNodeSpec, peer_id: bytes) -> SessionSettings:
    return SessionSettings(
        peer_id,
        incarnation=INCARNATIONS.begin(),
        lease=spec.lease.total_seconds(),
        resume_period=spec.resume_period.total_seconds(),
        scout_interval=spec.scouting.interval.total_seconds() if spec.scouting.enabled else inf,
        scout_count=spec.scouting.count,
        open_interval=spec.opening.interval.total_seconds(),
        open_tries=spec.opening.tries,
        max_peers=spec.limits.peers,
        extras=build_extras(spec.extras),
    )


def _declaration_settings(spec: ConduitNodeSpec) -> DeclarationSettings:
    limits = spec.limits
    return DeclarationSettings(
        max_uri=limits.uri_length,
        max_declarations=limits.declarations,
        max_pending=limits.pending_declarations,
        kept_samples=limits.pulled_samples,
        history_bytes=limits.history,
        retained_samples=limits.retained_samples,
        retained_bytes=limits.retained,
        max_queries=limits.queries,
    )


def _authentication(spec: ConduitNodeSpec, keys: Mapping[int, bytes]) -> Authentication | None:
    if spec.authentication is None:
        return None
    tolerance = spec.authentication.tolerance.total_seconds()
    return Authentication(keys, spec.authentication.keys[0].id, time.time, tolerance, max_senders(spec.limits.peers))
