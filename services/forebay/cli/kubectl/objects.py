"""Read-only wrappers around the Kubernetes objects that the plugin displays."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import Any

from forebay.api.jobs.stored_bytes import AFTER, BEFORE
from forebay.api.kinds import RESOURCE_KINDS, SERVER_OWNERS
from forebay.cli.kubectl.kubectl import Body

TRUE, FALSE, UNKNOWN = "True", "False", "Unknown"
MANAGED = "app.kubernetes.io/managed-by=forebay-operator"
"""The label on every object that the operator creates."""
INSTANCE = "app.kubernetes.io/instance"
NAME = "app.kubernetes.io/name"
RUN_STATS = {
    "entriesIn": "entries in",
    "entriesOut": "entries out",
    BEFORE: "bytes before",
    AFTER: "bytes after",
    "messages": "messages",
    "rows": "rows",
}
"""Maps the statistics of a Compaction run to the labels that `kubectl forebay status` shows for them."""
SUMMARY_FIELDS = (
    "peers",
    "connections",
    "queues",
    "messages",
    "ready",
    "unacknowledged",
    "failed",
    "consumers",
    "torrents",
    "forwarders",
    "queued",
    "fill",
    "state",
    "answers",
    "meanMilliseconds",
    "threads",
    "processes",
    "links",
    "alarms",
    "router",
    "waiting",
    "resources",
    "undelivered",
    "backlog",
    "lagSeconds",
    "delivered",
    "deadLettered",
    "primary",
    "version",
    "revision",
)
"""The fields of a resource's `status` that `kubectl forebay status` shows in its summary."""


@dataclass(frozen=True)
class Condition:
    """One condition of an object."""

    type: str
    status: str
    """`True`, `False` or `Unknown`."""
    reason: str = ""
    message: str = ""


@dataclass(frozen=True)
class Object:
    """A Kubernetes object."""

    body: Body

    @property
    def kind(self) -> str:
        """The object's kind."""
        return str(self.body["kind"])

    @property
    def name(self) -> str:
        """The object's name."""
        return str(self.metadata["name"])

    @property
    def namespace(self) -> str:
        """The object's namespace."""
        return str(self.metadata["namespace"])

    @property
    def uid(self) -> str:
        """The object's UID."""
        return str(self.metadata.get("uid", ""))

    @property
    def title(self) -> str:
        """The object's kind and name, as `Kind/name`."""
        return f"{self.kind}/{self.name}"

    @property
    def metadata(self) -> Mapping[str, Any]:
        """The object's metadata."""
        found: Mapping[str, Any] = self.body["metadata"]
        return found

    @property
    def labels(self) -> Mapping[str, str]:
        """The object's labels."""
        return self.metadata.get("labels") or {}

    @property
    def spec(self) -> Mapping[str, Any]:
        """The object's spec."""
        return self.body.get("spec") or {}

    @property
    def status(self) -> Mapping[str, Any]:
        """The object's status, or an empty mapping if it has none."""
        return self.body.get("status") or {}

    @cached_property
    def conditions(self) -> Mapping[str, Condition]:
        """The object's conditions by type."""
        return {condition.type: condition for condition in self._conditions()}

    def _conditions(self) -> Iterator[Condition]:
        for entry in self.status.get("conditions") or ():
            yield Condition(entry["type"], entry["status"], entry.get("reason", ""), entry.get("message", ""))

    def age(self, now: datetime) -> timedelta:
        """Return the time since the object was created."""
        return now - parse_time(str(self.metadata["creationTimestamp"]))


class Resource(Object):
    """A Forebay custom resource."""

    @property
    def ready(self) -> Condition:
        """The resource's Ready condition.

        It is Unknown if the operator has not written one yet. It is also Unknown if the operator has not reconciled the
        latest generation of a resource that is not paused.
        """
        found = self.conditions.get("Ready")
        if found is None:
            remedy = "a new or recreated namespace needs `helm upgrade`, with its name in the chart value namespaces"
            return Condition("Ready", UNKNOWN, "NotSeen", f"no operator has reconciled this resource yet; {remedy}")
        if self.observed < self.generation and "Paused" not in self.conditions:
            message = (
                f"the operator has not reconciled the latest change yet; previously: {found.status} {found.reason}"
            )
            return Condition("Ready", UNKNOWN, "ChangePending", message)
        return found

    @property
    def generation(self) -> int:
        """The resource's `metadata.generation`."""
        return int(self.metadata.get("generation", 0))

    @property
    def observed(self) -> int:
        """The generation that the resource's conditions describe (`status.observedGeneration`)."""
        return int(self.status.get("observedGeneration", 0))

    @property
    def parent(self) -> tuple[str, str]:
        """The kind and name of the resource's parent service or target, or empty strings if it has none."""
        return self.parent_key[1:]

    @property
    def parent_key(self) -> tuple[str, str, str]:
        """The namespace, kind and name of the resource's parent."""
        parent = RESOURCE_KINDS[self.kind].parent_of(self.spec)
        return parent.namespace or self.namespace, parent.kind, parent.name

    @property
    def figures(self) -> dict[str, Any]:
        """Return the status values that `kubectl forebay status` shows for this resource, by name.

        Values that are not set are omitted.
        """
        status = self.status
        found = {name: status.get(name) for name in SUMMARY_FIELDS}
        if self.kind == "Spill":
            found["services"] = len(status.get("services") or ())
        if run := status.get("lastRun"):
            found |= _run_summary(run)
        if archive := status.get("archive"):
            found |= {"lag": archive.get("lag"), "last commit": archive.get("lastCommit")}
        found["last backup"] = status.get("lastBackup", {}).get("name")
        found["next run"] = status.get("nextRun")
        return {name: value for name, value in found.items() if value is not None}


def _run_summary(run: Mapping[str, Any]) -> dict[str, Any]:
    """Return the state and statistics of a Compaction run."""
    figures = run.get("figures", {})
    return {
        "last run": f"{run['state']} {run.get('ended') or run.get('started') or run['created']}",
        **{shown: figures[name] for name, shown in RUN_STATS.items() if name in figures},
        "not done": (len(run.get("failures", ())) + run.get("failuresLeft", 0)) or None,
    }


class Pod(Object):
    """A pod of a service or of a managed Valkey."""

    @property
    def owner(self) -> tuple[str, str]:
        """The kind and name of the resource that the pod belongs to."""
        return SERVER_OWNERS.get(self.labels.get(NAME, ""), ""), self.labels.get(INSTANCE, "")

    @property
    def phase(self) -> str:
        """The pod's phase, or the reason why one of its containers is waiting.

        It is `Terminating` for a pod that is being deleted.
        """
        if self.metadata.get("deletionTimestamp"):
            return "Terminating"
        waiting = [state["waiting"].get("reason", "") for state in self._states() if "waiting" in state]
        return next(filter(None, waiting), str(self.status.get("phase", UNKNOWN)))

    @property
    def running(self) -> bool:
        """Whether the pod is running. A running pod can be called even if it is not ready."""
        return self.phase == "Running"

    @property
    def ready(self) -> Condition:
        """The pod's Ready condition."""
        found = self.conditions.get("Ready") or Condition("Ready", FALSE)
        if found.status == TRUE:
            return Condition("Ready", TRUE, self.phase)
        otherwise = "the pod is not ready" if self.running else "the pod is not running"
        return Condition("Ready", FALSE, self.phase, self.obstacle or otherwise)

    @property
    def obstacle(self) -> str:
        """Why the pod cannot be scheduled or started, or an empty string if its status gives no reason."""
        scheduled = self.conditions.get("PodScheduled")
        if scheduled and scheduled.status != TRUE:
            return scheduled.message
        messages = [state.get("waiting", {}).get("message", "") for state in self._states()]
        return next(filter(None, messages), "")

    @property
    def restarts(self) -> int:
        """The total restart count of the pod's containers."""
        return sum(int(status.get("restartCount", 0)) for status in self._containers())

    def _states(self) -> list[Mapping[str, Any]]:
        return [status.get("state") or {} for status in self._containers()]

    def _containers(self) -> list[Mapping[str, Any]]:
        return [*(self.status.get("containerStatuses") or ()), *(self.status.get("initContainerStatuses") or ())]


def parse_time(text: str) -> datetime:
    """Parse a Kubernetes timestamp."""
    return datetime.strptime(text, "%Y-%m-%dT%H:%M:%SZ").replace(tzinfo=UTC)


def format_age(span: timedelta) -> str:
    """Format a duration like kubectl's ages: `45s`, `12m`, `5h`, `3d`."""
    seconds = max(0, int(span.total_seconds()))
    for unit, size, minimum in (("d", 86_400, 2 * 86_400), ("h", 3600, 2 * 3600), ("m", 60, 120)):
        if seconds >= minimum:
            return f"{seconds // size}{unit}"
    return f"{seconds}s"
