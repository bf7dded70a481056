"""What `kubectl get` prints of a resource: whether it is ready and why not, two figures, its age; and more if asked."""

from typing import Any, NamedTuple

from forebay.api.crds import cel
from forebay.api.crds.fields import held_at
from forebay.api.crds.structural import Schema, object_schema, validated
from forebay.api.crds.validations import Validation
from forebay.api.model import Model
from forebay.api.v1alpha1 import (
    API_VERSION,
    Announcer,
    Compaction,
    ConduitNode,
    Forwarder,
    Outfeed,
    Peerfeed,
    Resource,
    Router,
    RouterLink,
    Spill,
    Store,
    StoreQueue,
)
from forebay.api.v1alpha1.status import (
    AnnouncerStatus,
    CompactionStatus,
    ConduitNodeStatus,
    ForwarderStatus,
    OutfeedStatus,
    PeerfeedStatus,
    RouterLinkStatus,
    RouterStatus,
    SpillStatus,
    Status,
    StoreQueueStatus,
    StoreStatus,
)
from forebay.api.values import Text

Column = dict[str, Any]

AGE: Column = {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}


def columns(*figures: Column) -> list[Column]:
    """All columns of a kind, its figures among them."""
    return [of_ready("Ready", "status"), of_ready("Reason", "reason"), *figures, AGE]


def of_ready(name: str, field: str) -> Column:
    """A column with a field of the condition Ready."""
    return {"name": name, "type": "string", "jsonPath": f'.status.conditions[?(@.type=="Ready")].{field}'}


def figure(name: str, field: str, meaning: str, kind: str = "integer") -> Column:
    """A column with a field of the status."""
    return {"name": name, "type": kind, "description": meaning, "jsonPath": f".status.{field}"}


def wide(column: Column) -> Column:
    """The column, printed by `-o wide` alone."""
    return column | {"priority": 1}


GROUP, _, VERSION = API_VERSION.partition("/")


class Presentation(NamedTuple):
    """How Kubernetes shows a kind."""

    short: str
    """Its short name on the command line."""
    status: type[Status]
    figures: tuple[Column, ...]
    selectable: tuple[str, ...] = ()
    """Fields that `kubectl get --field-selector` can ask for."""


PRESENTATIONS: dict[type[Resource], Presentation] = {
    Spill: Presentation(
        "spl",
        SpillStatus,
        (
            figure("Services", "serviceCount", "Number of services that have keys in the Spill"),
            figure("Backlog", "backlog", "Number of articles queued in the Spill"),
        ),
    ),
    Outfeed: Presentation(
        "of",
        OutfeedStatus,
        (
            figure("Peers", "peers", "Connected peers / total peers", "string"),
            figure("Backlog", "backlog", "Number of articles queued for all peers"),
        ),
        (".spec.spillRef.name",),
    ),
    Peerfeed: Presentation(
        "pf",
        PeerfeedStatus,
        (
            figure("Connections", "connections", "Number of open connections"),
            figure("Backlog", "backlog", "Number of articles queued for the peer"),
        ),
        (".spec.outfeedRef.name",),
    ),
    Store: Presentation(
        "st",
        StoreStatus,
        (
            figure("Queues", "queues", "Running queues / total queues", "string"),
            figure("Messages", "messages", "Number of messages in all queues"),
            wide(figure("In sync", "inSync", "In-sync replicas / total pods", "string")),
            wide(figure("Primary", "primary", "Name of the primary pod", "string")),
        ),
    ),
    StoreQueue: Presentation(
        "sq",
        StoreQueueStatus,
        (
            figure("Messages", "ready", "Number of messages ready for delivery"),
            figure("Unacked", "unacknowledged", "Number of delivered, unacknowledged messages"),
        ),
        (".spec.storeRef.name",),
    ),
    Announcer: Presentation(
        "an",
        AnnouncerStatus,
        (
            figure("Torrents", "torrents", "Number of torrents with at least one peer"),
            figure("Peers", "peers", "Number of peers across all torrents"),
            wide(figure("Forwarders", "forwarders", "Enabled Forwarders / total Forwarders", "string")),
            wide(figure("Queued", "queued", "Number of jobs waiting for a worker")),
            wide(figure("Fill", "fill", "Job queue utilization in percent")),
        ),
        (".spec.spillRef.name",),
    ),
    Forwarder: Presentation(
        "fw",
        ForwarderStatus,
        (
            figure("State", "state", "Enabled, Suspended, Disabled or Paused", "string"),
            figure("Answers", "answers", "Number of responses since the Announcer started"),
            wide(figure("Mean ms", "meanMilliseconds", "Mean response time in milliseconds")),
        ),
        (".spec.announcerRef.name",),
    ),
    Router: Presentation(
        "rt",
        RouterStatus,
        (
            figure("Threads", "threads", "Number of threads in the domain"),
            figure("Links", "links", "Connected RouterLinks / total RouterLinks", "string"),
            wide(figure("Processes", "processes", "Number of attached processes")),
            wide(figure("Alarms", "alarms", "Number of active alarms")),
        ),
        (".spec.spillRef.name",),
    ),
    RouterLink: Presentation(
        "rl",
        RouterLinkStatus,
        (
            figure("State", "state", "Up, Down or Suspended", "string"),
            figure("Waiting", "waiting", "Bytes queued for the link"),
            wide(figure("Router", "router", "Name of the remote router", "string")),
        ),
        (".spec.routerRef.name",),
    ),
    ConduitNode: Presentation(
        "cn",
        ConduitNodeStatus,
        (
            figure("Peers", "peers", "Number of distinct peers of all pods"),
            figure("Undelivered", "undelivered", "Number of samples dropped or timed out"),
            wide(figure("Resources", "resources", "Number of known conduit resources")),
        ),
        (".spec.spillRef.name",),
    ),
    Compaction: Presentation(
        "cpt",
        CompactionStatus,
        (
            figure("Last run", "lastRun.state", "State of the most recent run", "string"),
            figure("Next run", "nextRun", "Start time of the next scheduled run", "string"),
        ),
        (".spec.targetRef.name",),
    ),
}


def definition(kind: type[Resource]) -> dict[str, Any]:
    """The CustomResourceDefinition of a kind, `kubectl apply` takes it."""
    name = kind.__name__
    plural = f"{name.lower()}s"
    names = {
        "kind": name,
        "listKind": f"{name}List",
        "plural": plural,
        "singular": name.lower(),
        "shortNames": [PRESENTATIONS[kind].short],
        "categories": ["forebay"],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}"},
        "spec": {"group": GROUP, "scope": "Namespaced", "names": names, "versions": [_version(kind)]},
    }


def _version(kind: type[Resource]) -> dict[str, Any]:
    shown = PRESENTATIONS[kind]
    version = {
        "name": VERSION,
        "served": True,
        "storage": True,
        "subresources": {"status": {}},
        "additionalPrinterColumns": columns(*shown.figures),
        "schema": {"openAPIV3Schema": _schema(kind, shown.status)},
    }
    fields = [{"jsonPath": path} for path in shown.selectable]
    return version | ({"selectableFields": fields} if fields else {})


def _schema(kind: type[Resource], status: type[Status]) -> Schema:
    spec: type[Model] = held_at(kind, "spec").type
    return {
        "description": kind.__doc__,
        "type": "object",
        "required": ["spec"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object", "properties": {"name": {"type": "string"}}},
            "spec": {"description": spec.__doc__} | object_schema(spec),
            "status": {"description": status.__doc__} | object_schema(status),
        },
        **validated([_name(kind)]),
    }


def _name(kind: type[Resource]) -> Validation:
    """The rule about the resource's name, which Kubernetes itself takes when it has up to 253 characters."""
    name = next(note for note in held_at(kind, "metadata.name").notes if isinstance(note, Text))
    rule = f"self.metadata.name.size() <= {name.longest} && {cel.matches('self.metadata.name', name.pattern)}"
    return Validation(rule, f"expected {name.form}, at most {name.longest} characters", "metadata.name")
