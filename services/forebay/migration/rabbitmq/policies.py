"""Converts RabbitMQ's policies and operator policies to StorePolicies."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import combinations

from forebay.api.queue_settings import DELAYED_RETRY_KEYS, POLICY_SETTINGS, Settings, delayed_retry, to_fields
from forebay.api.v1alpha1 import PolicyTarget, StorePolicy
from forebay.common.command_errors import InputError
from forebay.common.errors import FieldError
from forebay.migration.rabbitmq.applicable import candidates, covers, lowest
from forebay.migration.rabbitmq.definitions import Declaration, Definitions, Policy, whole_numbers
from forebay.migration.rabbitmq.patterns import split_lookahead
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject
from forebay.migration.rabbitmq.versions import VERSION_DEPENDENT_KEYS, Version
from forebay.store.policies import matching

QUEUE_TARGETS = {"classic": PolicyTarget.CLASSIC_QUEUES, "quorum": PolicyTarget.QUORUM_QUEUES}
ALTERNATE = "alternate-exchange"
QUEUE_KEYS = {*DELAYED_RETRY_KEYS, *(setting.policy_key for setting in POLICY_SETTINGS)}
KNOWN_KEYS = {ALTERNATE, *QUEUE_KEYS}
QUORUM_DELIVERY_LIMIT = 21
"""The default limit of a quorum queue in RabbitMQ 4. It allows 20 redeliveries, and a Store also counts the first."""


def convert_policies(definitions: Definitions, resources: Resources) -> None:
    """Add a StorePolicy for each RabbitMQ policy and operator policy.

    A policy without any supported key is kept too, because it overrides policies of lower priority. Raises
    `InputError` if a queue might get other settings than it had in RabbitMQ.
    """
    for kind, policies in (("policy", definitions.policies), ("operator policy", definitions.operator_policies)):
        for policy in policies:
            subject = Subject(kind, policy.name, policy.vhost)
            _check_version(subject, policy, definitions)
            parts = _parts(policy, definitions.version)
            if not parts:
                resources.skip(subject, "it applies to no classic queue, quorum queue or exchange")
            for number, (target, definition) in enumerate(parts.items()):
                prefix = "exchange" if target is PolicyTarget.EXCHANGES else "quorum"
                part = subject._replace(kind=f"{prefix} {kind}") if number else subject
                if problem := _add(part, policy, target, definition, resources):
                    _skip_if_harmless(part, policy, policies, problem, resources)
            for key in sorted(policy.definition.keys() - KNOWN_KEYS) if parts else ():
                resources.note(subject, key, "dropped: a StorePolicy has no such setting")
    for queue in definitions.queues:
        _check_choice(queue, definitions)


def _check_version(subject: Subject, policy: Policy, definitions: Definitions) -> None:
    if not definitions.stated_version and (keys := VERSION_DEPENDENT_KEYS & policy.definition.keys()):
        problem = f"the effect of {min(keys)} in the {subject} depends on RabbitMQ's version, and the file states none"
        raise InputError(problem, 'Add your version to the file, as in "rabbitmq_version": "3.13.7".')


def _add(subject: Subject, policy: Policy, target: PolicyTarget, definition: Manifest, resources: Resources) -> str:
    """Add a StorePolicy for one kind of object. Return why the Store could not apply it, or an empty string."""
    try:
        spec = _spec(policy, target, definition) | {"operator": subject.kind.endswith("operator policy") or None}
        if problem := resources.problem("StorePolicy", spec):
            return problem
        matching.Policy.of(StorePolicy.model_validate(resources.manifest("StorePolicy", resources.store, spec)))
    except (ValueError, FieldError) as error:
        return str(error)
    resources.add(subject, "StorePolicy", spec)
    return ""


def _skip_if_harmless(
    subject: Subject, policy: Policy, policies: Sequence[Policy], problem: str, resources: Resources
) -> None:
    """Skip a policy that cannot be converted, unless it has settings, or may override a policy that has some."""
    affected = (other for other in policies if other.vhost == policy.vhost and other.priority <= policy.priority)
    if any(KNOWN_KEYS & other.definition.keys() for other in affected):
        remedy = "Its queues would get other settings without it. Rewrite or remove it in RabbitMQ or in the export."
        raise InputError(f"the {subject} cannot be converted: {problem}", remedy)
    resources.skip(subject, problem)


def _check_choice(queue: Declaration, definitions: Definitions) -> None:
    """Raise `InputError` if a Store might choose other settings for a queue than RabbitMQ did."""
    version = definitions.version
    subject = Subject("queue", queue.name, queue.vhost)
    queue_type = str(definitions.queue_arguments(queue).get("x-queue-type", "classic"))
    if queue_type not in QUEUE_TARGETS:
        return
    applied = []
    for policies in (definitions.policies, definitions.operator_policies):
        found = candidates(policies, queue.vhost, queue.name, queue_type, version)
        applied += found
        for first, other in combinations(found, 2):
            differs = _effective(other, queue_type, version) != _effective(first, queue_type, version)
            if differs and other.priority == first.priority:
                problem = f"the policies {first.name!r} and {other.name!r} both match the {subject}"
                remedy = (
                    "Raise the priority of the one that `rabbitmqctl list_queues name policy operator_policy` shows."
                )
                raise InputError(f"{problem} with the priority {first.priority}, so either may apply", remedy)
    own = lowest(queue.arguments.get("x-expires"))
    by_policy = lowest(*(policy.definition.get("expires") for policy in applied))
    if queue_type == "quorum" and version.prefers_policy_expiry and own and by_policy and own < by_policy:
        problem = f"RabbitMQ {version} lets a policy extend the x-expires of the {subject} from {own} to {by_policy}"
        raise InputError(f"{problem}, and a Store would delete it sooner", "Declare the queue without x-expires.")


def with_overflow(settings: Settings) -> Settings:
    """Add RabbitMQ's default, `drop-head`, to settings that have a length limit. A resource would refuse instead."""
    return {"overflow": "drop-head"} | settings if "max_length" in settings or "max_bytes" in settings else settings


def policy_matchers(resources: Resources) -> dict[str, matching.PolicyMatcher]:
    """Return a matcher of the converted policies for each virtual host that has any."""
    by_host = defaultdict(list)
    for manifest in resources.manifests.values():
        if manifest["kind"] == "StorePolicy":
            policy = matching.Policy.of(StorePolicy.model_validate(manifest))
            by_host[policy.spec.virtual_host].append(policy)
    return {host: matching.PolicyMatcher(policies) for host, policies in by_host.items()}


def _effective(policy: Policy, queue_type: str, version: Version) -> Manifest:
    """Return the keys of a policy that a Store supports, and that have an effect on a type of queue in RabbitMQ."""
    stated = whole_numbers(policy.definition).items()
    return {key: value for key, value in stated if key in QUEUE_KEYS and not version.ignores(key, queue_type)}


def _parts(policy: Policy, version: Version) -> dict[PolicyTarget, Manifest]:
    """Return the queue settings of a RabbitMQ policy for each kind of object on which it has an effect.

    A policy has several parts unless it treats everything that its `apply-to` names alike.
    """
    parts = {
        target: _effective(policy, queue_type, version)
        for queue_type, target in QUEUE_TARGETS.items()
        if covers(policy, queue_type, version)
    }
    classic, quorum = map(parts.get, QUEUE_TARGETS.values())
    if classic is not None and classic == quorum:
        return {PolicyTarget.ALL if policy.apply_to == "all" else PolicyTarget.QUEUES: classic}
    return parts | ({PolicyTarget.EXCHANGES: {}} if policy.apply_to in ("all", "exchanges") else {})


def _spec(policy: Policy, target: PolicyTarget, definition: Manifest) -> Manifest:
    pattern, excluded = split_lookahead(policy.pattern)
    return {
        "policyName": policy.name,
        "virtualHost": policy.vhost,
        "pattern": pattern,
        "exclude": f"^(?:{'|'.join(excluded)})" if excluded else None,
        "applyTo": target.value,
        "priority": policy.priority,
        **({} if target is PolicyTarget.EXCHANGES else _queue_fields(definition)),
        "alternateExchange": policy.definition.get(ALTERNATE) if target.includes(PolicyTarget.EXCHANGES) else None,
    }


def _queue_fields(definition: Manifest) -> Manifest:
    settings = delayed_retry(definition) | {
        setting.attribute: setting.value.from_argument(setting.policy_key, definition[setting.policy_key])
        for setting in POLICY_SETTINGS
        if setting.policy_key in definition
    }
    key = None if "dead_letter_exchange" in settings else settings.pop("dead_letter_key", None)
    return to_fields(with_overflow(settings)) | {"deadLetterKey": key, "deliveryLimit": settings.get("delivery_limit")}
