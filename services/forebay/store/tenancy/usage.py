"""Reports how much of the Store's resources each virtual host and user consumes, along with their limits."""

from collections import Counter
from collections.abc import Iterator

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED, Principal
from forebay.store.listeners.connections import Connections


def list_usage(connections: Connections, principal: Principal) -> list[pb.Usage]:
    """Return the resource usage of the virtual hosts and users that the caller may see.

    A user is listed only for the resources on which it has a limit.
    """
    connections.forget_idle()
    return [*_of_hosts(connections, principal), *_of_users(connections, principal)]


def _of_hosts(connections: Connections, principal: Principal) -> Iterator[pb.Usage]:
    divided = [(quota, quota.reserves()) for quota in connections.quotas]
    for host in sorted(filter(principal.may_enter, connections.authenticator.users.hosts)):
        tightest: dict[str, pb.Usage] = {}
        for quota, reserves in divided:
            usage = pb.Usage(virtual_host=host, resource=quota.subject, used=quota.counts[host])
            usage.limit = quota.capacity(host, reserves)
            if (limit := quota.limit(host)) is not None and limit <= usage.limit:
                usage.limit = limit
                usage.configured = True
            if usage.limit < tightest.setdefault(quota.subject, usage).limit:
                tightest[quota.subject] = usage
        yield from tightest.values()


def _of_users(connections: Connections, principal: Principal) -> Iterator[pb.Usage]:
    for name, user in connections.authenticator.users.by_name.items():
        limits = user.login.limits
        for resource, used, limit in (
            ("connections", connections.usage.connections, limits.max_connections),
            ("channels", connections.usage.channels, limits.max_channels),
        ):
            if limit is not None and (name == principal.name or not principal.restricted):
                yield pb.Usage(user=name, resource=resource, used=used[name], limit=limit, configured=True)


def collect_usage(connections: Connections) -> Iterator[Metric]:
    """Yield Prometheus metrics of the quota usage and limits of virtual hosts and users, and of refusals."""
    labels = ["virtual_host", "user", "resource"]
    used = GaugeMetricFamily("forebay_store_quota_used", "What a virtual host or user takes.", labels=labels)
    limit = GaugeMetricFamily("forebay_store_quota_limit", "What a virtual host or user may take now.", labels=labels)
    for usage in list_usage(connections, UNRESTRICTED):
        used.add_metric([usage.virtual_host, usage.user, usage.resource], usage.used)
        limit.add_metric([usage.virtual_host, usage.user, usage.resource], usage.limit)
    documentation = "Times that a virtual host was refused or blocked."
    refused = CounterMetricFamily("forebay_store_quota_refusals", documentation, labels=["virtual_host", "resource"])
    counts = Counter[tuple[str, str]]()
    for quota in connections.quotas:
        counts.update({(host, quota.subject): count for host, count in quota.refusals.items()})
    for key, count in counts.items():
        refused.add_metric(key, count)
    yield from (used, limit, refused)
