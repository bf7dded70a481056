"""Converts RabbitMQ's exported definitions (definitions.json) to the manifests of a Store and its resources."""

from forebay.migration.rabbitmq.definitions import Definitions, read_definitions
from forebay.migration.rabbitmq.policies import QUORUM_DELIVERY_LIMIT, convert_policies
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject, make_manifest
from forebay.migration.rabbitmq.topology import TopologyConverter
from forebay.migration.rabbitmq.users import convert_users
from forebay.util.command_errors import InputError
from forebay.util.qualified_names import DEFAULT_HOST

HOST_LIMITS = {"max-connections": "maxConnections", "max-queues": "maxQueues"}
QUORUM_DEFAULTS = {"quorumDeliveryLimit": QUORUM_DELIVERY_LIMIT, "quorumPriorities": True}
"""The Store `queueDefaults` that reproduce RabbitMQ 4's default behavior for declared quorum queues."""


def convert_definitions(text: str, store: str, *, protect: bool = False) -> Resources:
    """Convert the text of RabbitMQ's definitions.json to the manifests of the Store `store` and its resources.

    Raises `InputError`.
    """
    definitions, resources = read_definitions(text), Resources(store)
    if problem := resources.problem("Store", {}):
        raise InputError(f"invalid --name {store!r}: {problem}")
    spec = {
        "listeners": {"amqp": {}, "management": {}},
        "virtualHosts": _virtual_hosts(definitions, resources),
        "queueDefaults": {"ackTimeout": "30m"} | (QUORUM_DEFAULTS if definitions.is_version_4 else {}),
    }
    resources.note(
        f"store {store}", "queueDefaults.ackTimeout", "30m by default: copy any consumer_timeout of rabbitmq.conf"
    )
    if any("quorum" in (queue.type, queue.arguments.get("x-queue-type")) for queue in definitions.queues):
        resources.note(f"store {store}", "mirrors", "set it to 2 to replicate the quorum queues")
    resources.manifests[Subject("store", store)] = make_manifest("Store", store, spec)
    convert_users(definitions, resources)
    convert_policies(definitions, resources)
    TopologyConverter(definitions, resources, protect=protect).convert()
    for parameter in (*definitions.parameters, *definitions.global_parameters):
        if parameter.value:
            resources.skip(
                Subject(parameter.component, parameter.name, parameter.vhost), "the Store has no runtime parameters"
            )
    for section, content in (definitions.model_extra or {}).items():
        if content and isinstance(content, list | dict):
            resources.skip(f"section {section}", "the Store has no equivalent")
    return resources


def _virtual_hosts(definitions: Definitions, resources: Resources) -> list[Manifest]:
    entries = (
        *definitions.queues,
        *definitions.exchanges,
        *definitions.bindings,
        *definitions.permissions,
        *definitions.policies,
        *definitions.operator_policies,
    )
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
