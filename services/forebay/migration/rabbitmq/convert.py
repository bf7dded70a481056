"""Converts RabbitMQ's exported definitions (definitions.json) to the manifests of a Store and its resources."""

from forebay.common.command_errors import InputError
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.migration.rabbitmq.definitions import (
    Binding,
    Declaration,
    Definitions,
    Permission,
    Policy,
    read_definitions,
)
from forebay.migration.rabbitmq.policies import QUORUM_DELIVERY_LIMIT, convert_policies
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject, make_manifest
from forebay.migration.rabbitmq.topology import TopologyConverter
from forebay.migration.rabbitmq.users import convert_users

HOST_LIMITS = {"max-connections": "maxConnections", "max-queues": "maxQueues"}
QUORUM_DEFAULTS = {"quorumDeliveryLimit": QUORUM_DELIVERY_LIMIT, "quorumPriorities": True}
"""The Store `queueDefaults` that reproduce RabbitMQ 4's default behavior for declared quorum queues."""
LARGEST_MESSAGE = "64MiB"
"""The highest `messages.maxSize` that a Store accepts."""
SHOVEL = "to move messages between Stores, create a resource of the kind Shovel"


def convert_definitions(text: str, store: str, *, protect: bool = False) -> Resources:
    """Convert the text of RabbitMQ's definitions.json to the manifests of the Store `store` and its resources.

    Raises `InputError`.
    """
    definitions, resources = read_definitions(text), Resources(store)
    if problem := resources.problem("Store", {}):
        raise InputError(f"invalid --name {store!r}: {problem}")
    spec: Manifest = {
        "listeners": {"amqp": {}, "management": {}},
        "virtualHosts": _virtual_hosts(definitions, resources),
        "queueDefaults": _queue_defaults(definitions, resources),
        "messages": {"maxSize": LARGEST_MESSAGE} if definitions.version.accepts_large_messages else None,
    }
    if not definitions.stated_version:
        resources.note("file", "rabbitmq_version", f"missing, so the rules of {definitions.version} apply")
    elif not definitions.version.is_known:
        reason = f"the rules of {definitions.version} are unknown, so those of the nearest of 3.10 to 4.3 apply"
        resources.note("file", "rabbitmq_version", reason)
    if any("quorum" in (queue.type, queue.arguments.get("x-queue-type")) for queue in definitions.queues):
        resources.note(f"store {store}", "mirrors", "set it to 2 to replicate the quorum queues")
    resources.manifests[Subject("store", store)] = make_manifest("Store", store, spec)
    convert_users(definitions, resources)
    convert_policies(definitions, resources)
    TopologyConverter(definitions, resources, protect=protect).convert()
    for parameter in (*definitions.parameters, *definitions.global_parameters):
        if parameter.value:
            reason = SHOVEL if parameter.component == "shovel" else "the Store has no runtime parameters"
            resources.skip(Subject(parameter.component, parameter.name, parameter.vhost), reason)
    for section, content in (definitions.model_extra or {}).items():
        if content and isinstance(content, list | dict):
            resources.skip(f"section {section}", "the Store has no equivalent")
    return resources


def _queue_defaults(definitions: Definitions, resources: Resources) -> Manifest:
    version, subject = definitions.version, f"store {resources.store}"
    defaults: Manifest = {}
    if version.has_consumer_timeout("classic"):
        defaults["ackTimeout"] = "30m"
        reason = "30m by default: copy any consumer_timeout of rabbitmq.conf"
    else:
        reason = "not set, since it would also apply to classic queues: set it for quorum queues in a StorePolicy"
    resources.note(subject, "queueDefaults.ackTimeout", reason)
    if version.has_quorum_defaults:
        defaults |= QUORUM_DEFAULTS
        reason = (
            f"{QUORUM_DELIVERY_LIMIT} deliveries, as in RabbitMQ; without a dead-letter target, a message is then lost"
        )
        resources.note(subject, "queueDefaults.quorumDeliveryLimit", reason)
    if version.has_delayed_retries:
        defaults["quorumUncountedNacks"] = True
    if version.has_strict_priorities:
        resources.note(subject, "queueDefaults.quorumPriorities", "two levels, up to 4 and above, instead of 32")
    return defaults


def _virtual_hosts(definitions: Definitions, resources: Resources) -> list[Manifest]:
    entries: tuple[Declaration | Binding | Permission | Policy, ...] = (
        *definitions.queues,
        *definitions.exchanges,
        *definitions.bindings,
        *definitions.permissions,
        *definitions.policies,
        *definitions.operator_policies,
    )
    if outsider := next((entry for entry in entries if definitions.lacks_host(entry.vhost)), None):
        problem = f"{_describe(outsider)} is in the virtual host {outsider.vhost!r}, which is not listed under vhosts"
        raise InputError(problem, "Correct its vhost, or add that virtual host to the list.")
    if any("vhost" not in entry.model_fields_set for entry in entries):
        resources.note("file", "vhost", "objects without one are imported into /; export the whole broker to keep it")
    settings: dict[str, Manifest] = {entry.vhost: {} for entry in entries}
    for host in definitions.vhosts:
        subject = f"virtual host {host.name}"
        fields = settings.setdefault(host.name, {})
        if limits := resources.limits(subject, host.limits, HOST_LIMITS):
            fields["limits"] = limits
        if host.queue_type == "quorum":
            fields["defaultQueueType"] = "quorum"
        elif host.queue_type != "classic":
            resources.note(subject, "default_queue_type", f"dropped: the Store has no {host.queue_type} queues")
    hosts = []
    for name, fields in sorted(settings.items()):
        if problem := resources.problem("Store", {"virtualHosts": [{"name": name}]}):
            resources.skip(f"virtual host {name}", problem)
        elif fields or name != DEFAULT_HOST:
            hosts.append({"name": name, **fields})
    return hosts


def _describe(entry: Declaration | Binding | Permission | Policy) -> str:
    if isinstance(entry, Binding):
        return f"a binding to {entry.destination!r}"
    return f"a permission of {entry.user!r}" if isinstance(entry, Permission) else repr(entry.name)
