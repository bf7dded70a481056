"""Builds the CustomResourceDefinition of a resource kind, including its `kubectl get` columns."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from forebay import __version__
from forebay.api.access.principals import RESERVED_PREFIX, RESERVED_WORDS
from forebay.api.access.roles import ROLE_PREFIX, ROLES
from forebay.api.crd_release import release_sentence
from forebay.api.crds import cel
from forebay.api.crds.fields import field_type_at
from forebay.api.crds.structural import Schema, object_schema, validations_schema
from forebay.api.crds.validations import Validation
from forebay.api.jobs.stored_bytes import AFTER, BEFORE
from forebay.api.kinds import GROUP, RESOURCE_KINDS, VERSION, parent_field
from forebay.api.model import Model
from forebay.api.store_names import NAME_FIELDS, TEAM_SUFFIX
from forebay.api.v1alpha1 import (
    Announcer,
    Compaction,
    ConduitNode,
    Forwarder,
    Outfeed,
    Peerfeed,
    Resource,
    Router,
    RouterLink,
    Shovel,
    Spill,
    Store,
    StoreExchange,
    StoreImport,
    StorePolicy,
    StoreQueue,
    StoreUser,
)
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup, ScheduledBackupStatus
from forebay.api.v1alpha1.status import (
    AnnouncerStatus,
    CompactionStatus,
    ConduitNodeStatus,
    ForwarderStatus,
    OutfeedStatus,
    PeerfeedStatus,
    RouterLinkStatus,
    RouterStatus,
    ShovelStatus,
    SpillStatus,
    Status,
    StoreExchangeStatus,
    StoreImportStatus,
    StorePolicyStatus,
    StoreQueueStatus,
    StoreStatus,
    StoreUserStatus,
)
from forebay.api.v1alpha1.workload import ServiceSpec
from forebay.api.values import Text

Column = dict[str, Any]

AGE: Column = {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}


def columns(*status_columns: Column) -> list[Column]:
    """Return the printer columns of a kind: Ready, Reason, the given ones, and Age."""
    return [READY, condition_column("Reason", "Ready", "reason"), *status_columns, AGE]


def condition_column(name: str, condition: str, field: str) -> Column:
    """Return a `kubectl get` column that shows one field of a status condition, such as its reason."""
    return {"name": name, "type": "string", "jsonPath": f'.status.conditions[?(@.type=="{condition}")].{field}'}


def status_column(name: str, field: str, description: str, kind: str = "integer") -> Column:
    """Return a `kubectl get` column that shows a field of the resource's status."""
    return {"name": name, "type": kind, "description": description, "jsonPath": f".status.{field}"}


def spec_column(name: str, field: str, description: str) -> Column:
    """Return a column that shows a string field of the spec."""
    return {"name": name, "type": "string", "description": description, "jsonPath": f".spec.{field}"}


def wide(column: Column) -> Column:
    """Return a copy of a `kubectl get` column that is shown only with `-o wide`."""
    return column | {"priority": 1}


def parent_column(kind: str) -> Column:
    """Return the `kubectl get` column that names a resource's parent, such as the Store of a StoreQueue."""
    return spec_column(kind, f"{parent_field(kind)}.name", f"Name of the {kind}")


READY = condition_column("Ready", "Ready", "status")
DEGRADED = condition_column("Degraded", "Degraded", "status")
SERVICE_COLUMNS = (DEGRADED, status_column("Version", "version", "Forebay version of the pods", "string"))
IN_SYNC = status_column("In sync", "inSync", "In-sync replicas / total pods", "string")
TARGET = spec_column("Target", "targetRef.name", "Name of the resource that it works on")


class Presentation(NamedTuple):
    """How kubectl shows a resource kind: its status model and the columns of `kubectl get`."""

    status: type[Status]
    status_columns: tuple[Column, ...]
    added_columns: tuple[Column, ...] = ()
    """Newer `kubectl get` columns. They come after the Age column, so that the older columns keep their positions."""


PRESENTATIONS: dict[type[Resource], Presentation] = {
    Spill: Presentation(
        SpillStatus,
        (
            status_column("Services", "serviceCount", "Number of services that have keys in the Spill"),
            status_column("Backlog", "backlog", "Number of articles queued in the Spill"),
        ),
        (DEGRADED, status_column("Fill", "fill", "Used part of the memory in percent")),
    ),
    Outfeed: Presentation(
        OutfeedStatus,
        (
            status_column("Peers", "peers", "Connected peers / total peers", "string"),
            status_column("Backlog", "backlog", "Number of articles queued for all peers"),
        ),
        SERVICE_COLUMNS,
    ),
    Peerfeed: Presentation(
        PeerfeedStatus,
        (
            status_column("Connections", "connections", "Number of open connections"),
            status_column("Backlog", "backlog", "Number of articles queued for the peer"),
        ),
        (parent_column("Outfeed"), DEGRADED),
    ),
    Store: Presentation(
        StoreStatus,
        (
            status_column("Queues", "queues", "Running queues / total queues", "string"),
            status_column("Messages", "messages", "Number of messages in all queues"),
            wide(IN_SYNC),
            wide(status_column("Primary", "primary", "Name of the primary pod", "string")),
        ),
        # Showing the wide column instead would move Age.
        (*SERVICE_COLUMNS, IN_SYNC | {"name": "Synced"}),
    ),
    StoreQueue: Presentation(
        StoreQueueStatus,
        (
            status_column("Messages", "ready", "Number of messages ready for delivery"),
            status_column("Unacked", "unacknowledged", "Number of delivered, unacknowledged messages"),
        ),
        (
            wide(status_column("Total", "messages", "Number of messages in all states")),
            parent_column("Store"),
            DEGRADED,
            status_column("Failed", "failed", "Number of failed jobs that the queue keeps"),
        ),
    ),
    StoreExchange: Presentation(
        StoreExchangeStatus,
        (parent_column("Store"), spec_column("Type", "type", "Exchange type")),
    ),
    StoreUser: Presentation(
        StoreUserStatus,
        (parent_column("Store"),),
    ),
    StorePolicy: Presentation(
        StorePolicyStatus,
        (
            parent_column("Store"),
            wide(spec_column("Pattern", "pattern", "Names to which it applies")),
            status_column("Queues", "queues", "Number of queues to which it applies"),
        ),
    ),
    StoreImport: Presentation(
        StoreImportStatus,
        (parent_column("Store"),),
    ),
    Announcer: Presentation(
        AnnouncerStatus,
        (
            status_column("Torrents", "torrents", "Number of torrents with at least one peer"),
            status_column("Peers", "peers", "Number of peers across all torrents"),
            wide(status_column("Forwarders", "forwarders", "Working Forwarders / total Forwarders", "string")),
            wide(status_column("Queued", "queued", "Number of jobs waiting for a worker")),
            wide(status_column("Fill", "fill", "Job queue utilization in percent")),
        ),
        SERVICE_COLUMNS,
    ),
    Forwarder: Presentation(
        ForwarderStatus,
        (
            status_column("State", "state", "Enabled, Suspended, Disabled or Paused", "string"),
            status_column("Answers", "answers", "Number of responses since the Announcer started"),
            wide(status_column("Mean ms", "meanMilliseconds", "Mean response time in milliseconds")),
        ),
        (parent_column("Announcer"),),
    ),
    Router: Presentation(
        RouterStatus,
        (
            status_column("Threads", "threads", "Number of threads in the domain"),
            status_column("Links", "links", "Connected RouterLinks / total RouterLinks", "string"),
            wide(status_column("Processes", "processes", "Number of attached processes")),
            wide(status_column("Alarms", "alarms", "Number of active alarms")),
        ),
        SERVICE_COLUMNS,
    ),
    RouterLink: Presentation(
        RouterLinkStatus,
        (
            status_column("State", "state", "Up, Down or Suspended", "string"),
            status_column("Waiting", "waiting", "Bytes queued for the link"),
            wide(status_column("Router", "router", "Name of the remote router", "string")),
        ),
        # The wide column Router is the remote one.
        (parent_column("Router") | {"name": "Local router"},),
    ),
    ConduitNode: Presentation(
        ConduitNodeStatus,
        (
            status_column("Peers", "peers", "Number of distinct peers of all pods"),
            status_column("Undelivered", "undelivered", "Number of samples dropped or timed out"),
            wide(status_column("Resources", "resources", "Number of known conduit resources")),
        ),
        SERVICE_COLUMNS,
    ),
    Shovel: Presentation(
        ShovelStatus,
        (
            status_column("State", "state", "Starting, Running, Retrying or Paused", "string"),
            status_column("Backlog", "backlog", "Number of messages waiting in the source"),
            wide(status_column("Lag", "lagSeconds", "Seconds for which the oldest of them has waited")),
            wide(status_column("Delivered", "delivered", "Number of messages delivered since the pod started")),
        ),
        SERVICE_COLUMNS,
    ),
    ScheduledBackup: Presentation(
        ScheduledBackupStatus,
        (
            status_column("Last backup", "lastBackup.time", "Age of the latest verified backup", "date"),
            status_column("Next run", "nextRun", "Start time of the next scheduled run", "string"),
            wide(status_column("Backup", "lastBackup.name", "Name of the latest verified backup", "string")),
        ),
        (TARGET,),
    ),
    Compaction: Presentation(
        CompactionStatus,
        (
            status_column("Last run", "lastRun.state", "State of the most recent run", "string"),
            status_column("Next run", "nextRun", "Start time of the next scheduled run", "string"),
            wide(status_column("Lag", "archive.lag", "Number of messages waiting for a continuous archive")),
            wide(status_column("Last commit", "archive.lastCommit", "Time since its last commit", "date")),
        ),
        (
            status_column("Bytes before", f"lastRun.figures.{BEFORE}", "Size of the backlogs in Redis before the run"),
            status_column("Bytes after", f"lastRun.figures.{AFTER}", "Size of the backlogs in Redis after the run"),
            DEGRADED,
            TARGET,
        ),
    ),
}


def definition(kind: type[Resource]) -> dict[str, Any]:
    """Return the CustomResourceDefinition of a kind."""
    registered = RESOURCE_KINDS[kind.__name__]
    names = {
        "kind": registered.name,
        "listKind": f"{registered.name}List",
        "plural": registered.plural,
        "singular": registered.singular,
        "shortNames": [registered.short_name],
        "categories": ["forebay"],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": registered.qualified_plural},
        "spec": {"group": GROUP, "scope": "Namespaced", "names": names, "versions": [_version(kind)]},
    }


def _version(kind: type[Resource]) -> dict[str, Any]:
    presentation = PRESENTATIONS[kind]
    version = {
        "name": VERSION,
        "served": True,
        "storage": True,
        "subresources": {"status": {}},
        "additionalPrinterColumns": [*columns(*presentation.status_columns), *presentation.added_columns],
        "schema": {"openAPIV3Schema": _schema(kind, presentation.status)},
    }
    registered = RESOURCE_KINDS[kind.__name__]
    if reference := "spillRef" if registered.uses_spill else registered.parent_field:
        version["selectableFields"] = [{"jsonPath": f".spec.{reference}.name"}]
    return version


def _schema(kind: type[Resource], status: type[Status]) -> Schema:
    spec: type[Model] = field_type_at(kind, "spec").type
    return {
        "description": f"{kind.__doc__} {release_sentence(__version__)}",
        "type": "object",
        "required": ["spec"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object", "properties": {"name": {"type": "string"}}},
            "spec": {"description": spec.__doc__} | object_schema(spec),
            # Without a status, GitOps tools take a resource that no operator has seen for finished.
            "status": {"description": status.__doc__, "default": {"observedGeneration": 0}} | object_schema(status),
        },
        **validations_schema([_name(kind), *_service_name(kind, spec), *_unreserved_name(kind), *_access_words(kind)]),
    }


def _service_name(kind: type[Resource], spec: type[Model]) -> list[Validation]:
    """Return the CRD rule that a resource's name must start with a letter, if its kind needs that rule.

    It applies to the kinds from whose name the operator derives the name of a Kubernetes Service.
    """
    if kind is not Spill and not issubclass(spec, ServiceSpec):
        return []
    rule = cel.matches("self.metadata.name", "^[^0-9]") + (" || !has(self.spec.managed)" if kind is Spill else "")
    return [
        Validation(
            rule, "must start with a letter, as the name of a Service does", "metadata.name", only_on_create=True
        )
    ]


def _unreserved_name(kind: type[Resource]) -> list[Validation]:
    """Return the CRD rule that the name of a Store's queue, exchange, user or policy must not end in `TEAM_SUFFIX`.

    The Python models do not check this, because the operator itself sends such names to the Store.
    """
    rule = f"!self.metadata.name.endsWith({cel.literal(TEAM_SUFFIX)})"
    message = f"must not end in {TEAM_SUFFIX}, which is reserved"
    return [Validation(rule, message, "metadata.name", only_on_create=True)] if kind.__name__ in NAME_FIELDS else []


def _access_words(kind: type[Resource]) -> list[Validation]:
    """Return the CRD rules that refuse unknown `@` principals and roles, if the kind is a service.

    A stored `spec.access` is accepted while it is unchanged, so that its resource can still be edited and get a status.
    """
    if not (roles := ROLES.get(kind.__name__)):
        return []
    rules = "self.spec.access"
    unchanged = f"oldSelf.hasValue() && has(oldSelf.value().spec.access) && {rules} == oldSelf.value().spec.access"

    def is_unknown(word: str, prefix: str, known: Iterable[str]) -> str:
        return f"{word}.startsWith({cel.literal(prefix)}) && !({word} in {cel.literals(known)})"

    def validation(subject: str, words: str, known: Iterable[str]) -> Validation:
        """Return the rule that the expression `words`, a rule's unknown words, is empty for every rule."""
        remedy, found = f"use one of {', '.join(known)}", f"{rules}.map(rule, {words}).filter(words, size(words) > 0)"
        return Validation(
            f"!has({rules}) || size({found}) == 0 || ({unchanged})",
            f"has an unknown {subject}; {remedy}",
            "spec.access",
            message_expression=f"{cel.literal(f'the {subject} %s is unknown; {remedy}')}.format([{found}[0][0]])",
            reads_old=True,
        )

    principal = is_unknown("rule.principal", RESERVED_PREFIX, RESERVED_WORDS)
    return [
        validation("principal", f"{principal} ? [rule.principal] : []", RESERVED_WORDS),
        validation("role", f"rule.methods.filter(name, {is_unknown('name', ROLE_PREFIX, roles)})", roles),
    ]


def _name(kind: type[Resource]) -> Validation:
    """Return the CRD rule that restricts the length and format of `metadata.name`.

    Without it, Kubernetes would accept names of up to 253 characters.
    """
    name = next(item for item in field_type_at(kind, "metadata.name").metadata if isinstance(item, Text))
    rule = f"self.metadata.name.size() <= {name.max_length} && {cel.matches('self.metadata.name', name.pattern)}"
    return Validation(rule, f"expected {name.expected}, at most {name.max_length} characters", "metadata.name")
