"""Converts Router and RouterLink specs to the router's internal settings."""

from collections.abc import Mapping, Sequence

from forebay.api.v1alpha1 import LinkRetry, LinkTransport, RouterLink, RouterQueues, RouterSpec
from forebay.common.network.address import with_alias
from forebay.router.links.settings import DomainRule, LinkSettings
from forebay.router.links.window import RetrySettings
from forebay.router.settings import NameRule, OutputQueueLimits, RouterSettings


def router_settings(spec: RouterSpec, name: str) -> RouterSettings:
    """Return the settings of the replica `name`."""
    return RouterSettings(
        router=name,
        domain=spec.domain,
        heartbeat=spec.heartbeat.interval.total_seconds(),
        missed=spec.heartbeat.missed,
        max_processes=spec.max_processes,
        max_threads=spec.max_threads,
        memory=spec.memory,
        output_queues=output_queue_limits(spec.queues),
        names=tuple(NameRule(rule.principal, rule.names) for rule in spec.names),
    )


def output_queue_limits(queues: RouterQueues) -> OutputQueueLimits:
    """Convert `spec.queues`."""
    return OutputQueueLimits(high=queues.high, low=queues.low, limit=queues.limit)


def retry_settings(retry: LinkRetry) -> RetrySettings:
    """Convert `spec.retry`."""
    return RetrySettings(attempts=retry.attempts, interval=retry.interval.total_seconds())


def domain_rules(spec: RouterSpec, replicas: str = "") -> Sequence[DomainRule]:
    """Convert the Router's `spec.domains` to the rules for which routers may link to it.

    If there are any rules, one more is added that lets the Router's own pods link to each other. `replicas` is the name
    in their certificate; if it is empty, no rule is added.
    """
    rules = tuple(DomainRule(rule.domain, rule.principals) for rule in spec.domains)
    return (*rules, DomainRule(spec.domain, (replicas,))) if rules and replicas else rules


def link_settings(link: RouterLink, aliases: Mapping[str, str]) -> LinkSettings:
    """Convert a RouterLink, replacing host names that have an alias."""
    spec = link.spec
    return LinkSettings(
        name=link.metadata.name,
        addresses=tuple(with_alias(address, aliases) for address in spec.addresses),
        udp=spec.transport is LinkTransport.UDP,
        cost=spec.cost,
        domain=spec.domain,
        retry=retry_settings(spec.retry),
        server_name=spec.tls.server_name if spec.tls else "",
        suspended=spec.suspended,
    )
