"""Applies all policies and defaults of a Store to single queues and exchanges."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from datetime import timedelta
from typing import Any, NamedTuple

from forebay.api.queue_settings import POLICY_SETTINGS, Settings, complete, to_definition
from forebay.api.v1alpha1 import PolicyTarget, StoreSpec
from forebay.api.v1alpha1.store import QueueDefaults, QueueType
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.policies.claimed import claimed_settings
from forebay.store.policies.matching import Policy, PolicyMatcher
from forebay.store.policies.precedence import Source, is_unlimited, resolve
from forebay.store.queueing.publishing.topology import ExchangeSpec
from forebay.store.queueing.spec import QueueSpec, default_overflow

ARGUMENT = "argument"
RESOURCE = "resource"
DEFAULT = "Store default"
CLAIM = "claim"
_UNSET = {item.attribute: getattr(QueueSpec, item.attribute) for item in POLICY_SETTINGS}


class _Defaults(NamedTuple):
    """The defaults of the queues of one virtual host."""

    classic: Source
    quorum: Source
    """The defaults of the quorum queues that clients declare."""
    quorum_priorities: bool
    quorum_uncounted_nacks: bool

    @classmethod
    def of(cls, host: QueueDefaults, store: QueueDefaults) -> _Defaults:
        """Combine the defaults of a virtual host with those of its Store."""
        timeout = host.ack_timeout or store.ack_timeout
        limit = host.quorum_delivery_limit or store.quorum_delivery_limit
        classic = {"ack_timeout_ms": timeout // timedelta(milliseconds=1)} if timeout else {}
        quorum = classic | ({"delivery_limit": limit} if limit else {})
        return cls(
            Source(DEFAULT, classic),
            Source(DEFAULT, quorum),
            host.quorum_priorities or store.quorum_priorities,
            host.quorum_uncounted_nacks or store.quorum_uncounted_nacks,
        )


class PolicySet:
    """The policies and queue defaults of a Store. It is immutable: a change of the configuration creates another."""

    def __init__(self, policies: Iterable[Policy] = (), store: StoreSpec | None = None) -> None:
        self.policies = list(policies)
        defaults = store.queue_defaults if store else QueueDefaults()
        hosts = store.virtual_hosts if store else ()
        self._store_defaults = _Defaults.of(QueueDefaults(), defaults)
        self._host_defaults = {
            host.name: _Defaults.of(host.queue_defaults, defaults) for host in hosts if host.queue_defaults
        }
        self.quorum_hosts = {host.name for host in hosts if host.default_queue_type is QueueType.QUORUM}
        by_host = defaultdict(list)
        for policy in self.policies:
            by_host[policy.spec.virtual_host].append(policy)
        self._matchers = {host: PolicyMatcher(group) for host, group in by_host.items()}
        self._has_alternates = any(policy.spec.alternate_exchange is not None for policy in self.policies)

    def is_like(self, other: PolicySet) -> bool:
        """Return whether another policy set has the same policies, in the same order, and the same defaults."""
        return self._inputs == other._inputs

    @property
    def _inputs(self) -> tuple[object, ...]:
        return self.policies, self._store_defaults, self._host_defaults, self.quorum_hosts

    # Queues
    def has_quorum_priorities(self, queue: str) -> bool:
        """Return whether a new quorum queue with this qualified name gets two priority levels."""
        return self._defaults_for(queue).quorum_priorities

    def counts_nacks(self, queue: QueueSpec) -> bool:
        """Return whether a requeue with AMQP's `basic.nack` counts as a failed delivery in this queue."""
        return not (queue.delivery_limit and queue.is_quorum and self._defaults_for(queue.name).quorum_uncounted_nacks)

    def _defaults_for(self, queue: str) -> _Defaults:
        return self._host_defaults.get(split(queue)[0], self._store_defaults)

    def _default_source(self, queue: QueueSpec) -> Source:
        defaults = self._defaults_for(queue.name)
        return defaults.quorum if queue.declared and _is_quorum(queue) else defaults.classic

    def of_queue(self, queue: QueueSpec) -> list[Policy]:
        """Return the policies that apply to a queue: its ordinary policy, then its operator policy.

        Either may be absent.
        """
        kind = PolicyTarget.QUORUM_QUEUES if _is_quorum(queue) else PolicyTarget.CLASSIC_QUEUES
        return [] if queue.serves_protocol else self._find(queue.name, kind)

    def apply(self, queue: QueueSpec) -> QueueSpec:
        """Return a queue's settings with the current policies and defaults applied.

        Any values from earlier policies are replaced.
        """
        policies = self.of_queue(queue)
        if not (policies or queue.inherits or self._default_source(queue).settings):
            return queue
        values = _values(self._resolve(queue, policies))
        settings: dict[str, Any] = (
            _UNSET | {"overflow": default_overflow(queue.stated, rabbitmq=queue.has_rabbitmq_rules)} | values
        )
        if "delivery_limit" not in queue.stated:
            settings["lifts_delivery_limit"] = values.get("delivery_limit") == 0
        if (exchange := settings["dead_letter_exchange"]) is not None:
            settings["dead_letter_exchange"] = qualify(split(queue.name)[0], exchange)
        if queue.declared:
            settings["delete_after_ms"] = settings.pop("expires_ms")
        operator_settings = next((policy.settings for policy in policies if policy.spec.operator), {})
        settings["while_claimed"] = claimed_settings(settings, queue.stated, operator_settings)
        names = {policy.spec.operator: policy.name for policy in policies}
        inherits = bool(policies or self._default_source(queue).settings)
        return replace(
            queue, policy=names.get(False, ""), operator_policy=names.get(True, ""), inherits=inherits, **settings
        )

    def describe_queue(self, queue: QueueSpec, *, claimed: bool = False) -> list[pb.EffectiveSetting]:
        """Return a queue's effective settings, each with where it comes from, such as a policy or a default."""
        sources = self._resolve(queue, self.of_queue(queue))
        if claimed:
            sources |= dict.fromkeys(queue.while_claimed, Source(CLAIM, queue.while_claimed))
        values = _values(sources)
        found = []
        for setting in POLICY_SETTINGS:
            if setting.attribute in sources and setting.attribute in values:
                value = values[setting.attribute]
                text = "no limit" if is_unlimited(setting.attribute, value) else str(setting.value.to_field(value))
                found.append(_setting(setting.field, text, sources[setting.attribute].name))
        return found

    def effective_definition(self, queue: QueueSpec) -> dict[str, object]:
        """Return the combined settings of a queue's policy and operator policy, under RabbitMQ's key names."""
        nothing = Source("", {})
        policies = [Source(policy.source, policy.settings) for policy in self.of_queue(queue)]
        sources = resolve(nothing, policies, nothing, declared=False, quorum=False)
        return to_definition({attribute: source.settings[attribute] for attribute, source in sources.items()})

    def _resolve(self, queue: QueueSpec, policies: list[Policy]) -> dict[str, Source]:
        own = Source(ARGUMENT if queue.declared else RESOURCE, queue.stated)
        defaults = Source(DEFAULT, {}) if queue.serves_protocol else self._default_source(queue)
        sources = [Source(policy.source, policy.settings) for policy in policies]
        return resolve(own, sources, defaults, declared=queue.declared, quorum=_is_quorum(queue))

    # Exchanges
    def of_exchange(self, name: str) -> list[Policy]:
        """Return an exchange's ordinary policy and then its operator policy, if any. The default exchange has none."""
        return self._find(name, PolicyTarget.EXCHANGES) if split(name)[1] else []

    def alternate(self, exchange: str) -> str | None:
        """Return the alternate exchange that a policy sets for `exchange`, or None if no policy sets one.

        Both `exchange` and the result are qualified with the virtual host.
        """
        policy = self._with_alternate(exchange)
        return qualify(policy.spec.virtual_host, policy.spec.alternate_exchange or "") if policy else None

    def describe_exchange(self, exchange: ExchangeSpec, *, configured: bool) -> list[pb.EffectiveSetting]:
        """Return the effective settings of an exchange, with their sources."""
        if exchange.alternate is not None:
            return [_setting("alternateExchange", split(exchange.alternate)[1], RESOURCE if configured else ARGUMENT)]
        policy = self._with_alternate(exchange.name)
        return [_setting("alternateExchange", policy.spec.alternate_exchange, policy.source)] if policy else []

    def _with_alternate(self, exchange: str) -> Policy | None:
        policies = self.of_exchange(exchange) if self._has_alternates else []
        return next((policy for policy in reversed(policies) if policy.spec.alternate_exchange is not None), None)

    def _find(self, qualified_name: str, kind: PolicyTarget) -> list[Policy]:
        host, name = split(qualified_name)
        return self._matchers[host].find(name, kind) if host in self._matchers else []


def _is_quorum(queue: QueueSpec) -> bool:
    return bool(queue.stated.get("always_persistent"))


def _values(sources: dict[str, Source]) -> Settings:
    return complete({attribute: source.settings[attribute] for attribute, source in sources.items()})


def _setting(name: str, value: str | None, source: str) -> pb.EffectiveSetting:
    return pb.EffectiveSetting(name=name, value=value or '""', source=source)
