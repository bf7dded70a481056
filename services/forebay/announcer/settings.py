"""Converts Announcer and Forwarder specs to the settings of the announcer's components."""

from datetime import timedelta
from ipaddress import ip_network
from typing import TYPE_CHECKING

from forebay.announcer.access import AccessList, AccessMode
from forebay.announcer.forwarding.failure_policy import PolicyOverrides
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.settings import ForwardingSettings
from forebay.announcer.frontends.announce_handler import DEFAULT_MIN_INTERVAL, AnnounceSettings
from forebay.announcer.frontends.http_server import HttpLimits
from forebay.announcer.frontends.proxies import TrustedNetworks, TrustedProxies
from forebay.announcer.swarms.swarm_table import SwarmLimits

if TYPE_CHECKING:
    from forebay.api.v1alpha1 import AnnouncerSpec, ClientSettings, Forwarder, Forwarding, SwarmSettings, TorrentList


def announce_settings(clients: ClientSettings) -> AnnounceSettings:
    """Return the settings for responses to clients."""
    interval = round(clients.interval.total_seconds())
    if clients.min_interval is not None:
        min_interval = round(clients.min_interval.total_seconds())
    else:
        min_interval = DEFAULT_MIN_INTERVAL if interval >= DEFAULT_MIN_INTERVAL else interval // 2
    return AnnounceSettings(
        interval=interval,
        min_interval=min_interval,
        upstream_wait=clients.upstream_wait.total_seconds(),
        numwant=clients.numwant,
        max_numwant=clients.max_numwant,
        tracker_id=clients.tracker_id.encode(),
    )


def http_limits(clients: ClientSettings) -> HttpLimits:
    """Return the limits of the HTTP server."""
    return HttpLimits(max_connections=clients.max_connections)


def trusted_proxies(clients: ClientSettings) -> TrustedProxies:
    """Return the proxies whose X-Forwarded-For is trusted. Raises `ValueError` for an invalid network."""
    return TrustedProxies(ip_network(network, strict=False) for network in clients.trusted_proxies)


def trusted_clients(clients: ClientSettings) -> TrustedNetworks | None:
    """Return the networks whose clients may state their address, or None if there are none."""
    networks = [ip_network(network, strict=False) for network in clients.trusted_clients]
    return TrustedNetworks(networks) if networks else None


def swarm_limits(swarms: SwarmSettings) -> SwarmLimits:
    """Return the size and age limits of the swarm table."""
    return SwarmLimits(swarms.peer_age.total_seconds(), swarms.max_peers, swarms.max_swarms)


def access_list(torrents: TorrentList) -> AccessList:
    """Return the torrent allow or deny list."""
    return AccessList(AccessMode(torrents.mode.value), map(bytes.fromhex, torrents.info_hashes))


def forwarding_settings(spec: AnnouncerSpec) -> ForwardingSettings:
    """Return the settings of the job queue and workers."""
    forwarding: Forwarding = spec.forwarding
    return ForwardingSettings(
        queue_size=forwarding.queue_size,
        workers=forwarding.workers,
        max_workers=forwarding.max_workers,
        scale_threshold=forwarding.scale_threshold,
        rate_limit_threshold=forwarding.rate_limit_threshold,
        rate_limit_per_second=forwarding.rate_limit_per_second,
        rate_limit_burst=forwarding.rate_limit_burst,
        throttle_threshold=forwarding.throttle_threshold,
        throttle_top=forwarding.throttle_top,
        max_forwarders=forwarding.max_forwarders,
        retry_period=forwarding.retry_period.total_seconds(),
        suspension=forwarding.suspension.total_seconds(),
        attempts=forwarding.attempts,
        retry_base=forwarding.retry_base.total_seconds(),
        fail_threshold=forwarding.fail_threshold,
    )


def forwarder_spec(forwarder: Forwarder) -> ForwarderSpec:
    """Return the settings of one upstream tracker."""
    spec, policy = forwarder.spec, forwarder.spec.failure_policy
    return ForwarderSpec(
        name=forwarder.metadata.name,
        url=spec.url,
        host=spec.host_header or "",
        ip=spec.external_ip or "",
        timeout=spec.timeout.total_seconds(),
        own=PolicyOverrides(
            suspension=_seconds(policy.suspension),
            attempts=policy.attempts,
            retry_base=_seconds(policy.retry_base),
            fail_threshold=policy.fail_threshold,
        ),
    )


def _seconds(span: timedelta | None) -> float | None:
    return None if span is None else span.total_seconds()
