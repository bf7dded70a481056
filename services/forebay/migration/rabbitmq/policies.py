"""Converts RabbitMQ's policies and operator policies to StorePolicies."""

from collections import defaultdict
from contextlib import suppress

from forebay.api.queue_settings import POLICY_SETTINGS, Settings, to_fields
from forebay.api.v1alpha1 import PolicyTarget, StorePolicy
from forebay.migration.rabbitmq.definitions import Definitions, Policy, whole_numbers
from forebay.migration.rabbitmq.patterns import split_lookahead
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject
from forebay.runtime.errors import FieldError
from forebay.store.policies import matching

TARGETS = {
    "all": PolicyTarget.ALL,
    "queues": PolicyTarget.QUEUES,
    "classic_queues": PolicyTarget.CLASSIC_QUEUES,
    "quorum_queues": PolicyTarget.QUORUM_QUEUES,
    "exchanges": PolicyTarget.EXCHANGES,
}
ALTERNATE = "alternate-exchange"
KNOWN_KEYS = {ALTERNATE, *(setting.policy_key for setting in POLICY_SETTINGS)}
STREAM_KEYS = ("max-age", "stream-", "initial-cluster-size")
"""Prefixes of the policy keys that apply only to streams."""
QUORUM_KEYS = ("delivery-limit", "dead-letter-strategy", "target-group-size")
CLASSIC_KEYS = ("ha-", "queue-mode", "queue-master-locator", "max-priority")
QUORUM_DELIVERY_LIMIT = 21
"""The default limit of a quorum queue in RabbitMQ 4. It allows 20 redeliveries, and a Store also counts the first."""


def convert_policies(definitions: Definitions, resources: Resources) -> None:
    """Add a StorePolicy for each RabbitMQ policy and operator policy that can be converted.

    A policy without any supported key is kept too, because it overrides policies of lower priority.
    """
    for operator, policies in ((False, definitions.policies), (True, definitions.operator_policies)):
        for policy in policies:
            subject = Subject("operator policy" if operator else "policy", policy.name, policy.vhost)
            targets = _targets(policy, version_4=definitions.is_version_4)
            if not targets:
                resources.skip(subject, "it applies to no classic queue, quorum queue or exchange")
            for number, target in enumerate(targets):
                part = subject._replace(kind=f"exchange {subject.kind}") if number else subject
                try:
                    resources.add(part, "StorePolicy", _spec(policy, target) | {"operator": operator or None})
                except ValueError as error:
                    resources.skip(part, str(error))
            for key in sorted(policy.definition.keys() - KNOWN_KEYS) if targets else ():
                resources.note(subject, key, "dropped: a StorePolicy has no such setting")


def with_overflow(settings: Settings) -> Settings:
    """Add RabbitMQ's default, `drop-head`, to settings that have a length limit. A resource would refuse instead."""
    return {"overflow": "drop-head"} | settings if "max_length" in settings or "max_bytes" in settings else settings


def policy_matchers(resources: Resources) -> dict[str, matching.PolicyMatcher]:
    """Return a matcher of the converted policies for each virtual host that has any."""
    by_host = defaultdict(list)
    for manifest in resources.manifests.values():
        if manifest["kind"] == "StorePolicy":
            with suppress(FieldError):  # The Store does not apply it either.
                policy = matching.Policy.of(StorePolicy.model_validate(manifest))
                by_host[policy.spec.virtual_host].append(policy)
    return {host: matching.PolicyMatcher(policies) for host, policies in by_host.items()}


def _targets(policy: Policy, *, version_4: bool) -> list[PolicyTarget]:
    """Return the kinds of objects (queue types or exchanges) on which a RabbitMQ policy has an effect.

    These can be fewer than the policy's `apply-to` names. If a queue type does not support one of the policy's keys,
    RabbitMQ ignores the whole policy for that type.
    """
    stated = TARGETS.get(policy.apply_to)
    if stated is None:
        return []
    quorum_keys = (*QUORUM_KEYS, "max-in-memory-" if version_4 else "queue-leader-locator")
    lacking = {
        PolicyTarget.CLASSIC_QUEUES: (*STREAM_KEYS, *quorum_keys),
        PolicyTarget.QUORUM_QUEUES: (*STREAM_KEYS, *CLASSIC_KEYS),
        PolicyTarget.EXCHANGES: (),
    }
    covered = [target for target in lacking if stated.includes(target)]
    remaining = [kind for kind in covered if not any(key.startswith(lacking[kind]) for key in policy.definition)]
    return [stated] if remaining == covered else remaining


def _spec(policy: Policy, target: PolicyTarget) -> Manifest:
    pattern, excluded = split_lookahead(policy.pattern)
    return {
        "policyName": policy.name,
        "virtualHost": policy.vhost,
        "pattern": pattern,
        "exclude": f"^(?:{'|'.join(excluded)})" if excluded else None,
        "applyTo": target.value,
        "priority": policy.priority,
        **({} if target is PolicyTarget.EXCHANGES else _queue_fields(policy)),
        "alternateExchange": policy.definition.get(ALTERNATE) if target.includes(PolicyTarget.EXCHANGES) else None,
    }


def _queue_fields(policy: Policy) -> Manifest:
    definition = whole_numbers(policy.definition)
    settings = {
        setting.attribute: setting.value.from_argument(setting.policy_key, definition[setting.policy_key])
        for setting in POLICY_SETTINGS
        if setting.policy_key in definition
    }
    key = None if "dead_letter_exchange" in settings else settings.pop("dead_letter_key", None)
    return to_fields(with_overflow(settings)) | {"deadLetterKey": key, "deliveryLimit": settings.get("delivery_limit")}
