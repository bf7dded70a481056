"""Building blocks for every kind's status: conditions, message formatting and the results that pods report.

Messages are bounded because Kubernetes limits an Event to 1 KiB.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple

from forebay.api import Violation
from forebay.api.annotations import PAUSED as PAUSED_ANNOTATION
from forebay.api.manifests import read_object
from forebay.common.errors import FieldViolation
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay_operator.body import Body

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


MAX_MESSAGE_LENGTH = 1000
MAX_NAMES = 5
MAX_VIOLATIONS = 5

TRUE, FALSE, UNKNOWN = "True", "False", "Unknown"


EXACT_UP_TO = 100

NOT_CONFIGURED = "NotConfigured"
"""The degradation reason of a service that has not applied any configuration yet."""

SERVICE_REASONS = frozenset({"Applied", "Connected", "Refused"})
"""The reasons of a Ready condition which mean that the service itself has accepted or rejected a resource.

A Spill or a child resource, such as a StoreQueue, keeps such a condition while the service is down, because the service
will restart with the same configuration.
"""


def truncate(text: str, limit: int = MAX_MESSAGE_LENGTH) -> str:
    """Shorten text to `limit` characters, ending it with an ellipsis."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def join_names(names: Sequence[str]) -> str:
    """Join the first few names, and count the rest."""
    shown, more = ", ".join(names[:MAX_NAMES]), len(names) - MAX_NAMES
    return f"{shown} and {more} more" if more > 0 else shown


def violations_text(violations: Iterable[FieldViolation | Violation]) -> str:
    """Format the first few field violations, and count the rest."""
    found = [f"{item.field}: {item.description}" if item.field else item.description for item in violations]
    shown, more = "; ".join(found[:MAX_VIOLATIONS]), len(found) - MAX_VIOLATIONS
    return f"{shown}; and {more} more fields" if more > 0 else shown


def to_reason(text: str) -> str:
    """Convert a service's reason, e.g. NAME_UNKNOWN, to a condition reason, e.g. NameUnknown."""
    return "".join(part.capitalize() for part in text.split("_"))


class ResourceIssue(NamedTuple):
    """A problem that the operator found itself. It sets Ready to False or, as a warning, Degraded to True."""

    reason: str
    """The reason for the resource's condition, as one CamelCase word such as `NameTaken`."""
    message: str
    """The problem and its remedy."""


class ConditionState(NamedTuple):
    """The status, reason and message of one condition."""

    status: str
    """The condition's status: `True`, `False` or `Unknown`."""
    reason: str
    """The condition's reason, as one CamelCase word."""
    message: str
    """A human-readable explanation, with the remedy if there is one."""


def find_condition(conditions: Sequence[Body], kind: str) -> ConditionState | None:
    """Return the state of the condition of type `kind`, or None."""
    for condition in conditions:
        if condition["type"] == kind:
            return ConditionState(condition["status"], condition.get("reason", ""), condition.get("message", ""))
    return None


def set_condition(
    conditions: Sequence[Body], kind: str, state: ConditionState, generation: int, now: datetime
) -> list[Body]:
    """Return the conditions with one of them set. Its transition time changes only with its status."""
    before = next((condition for condition in conditions if condition["type"] == kind), None)
    stays = before is not None and before["status"] == state.status
    condition = {
        "type": kind,
        "status": state.status,
        "observedGeneration": generation,
        "lastTransitionTime": before["lastTransitionTime"] if before and stays else timestamp(now),
        "reason": state.reason,
        "message": truncate(state.message),
    }
    if before is None:
        return [*conditions, condition]
    return [condition if old is before else old for old in conditions]


def build_status(resource: Body, states: Mapping[str, ConditionState], now: datetime) -> Body:
    """Return a status with `observedGeneration` and exactly the given conditions, in order."""
    before, generation = conditions_of(resource), generation_of(resource)
    conditions: list[Body] = []
    for kind, state in states.items():
        known = [condition for condition in before if condition["type"] == kind]
        conditions += set_condition(known, kind, state, generation, now)
    return {"observedGeneration": generation, "conditions": conditions}


def conditions_of(resource: Body) -> list[Body]:
    """Return the conditions in a resource's status."""
    found: list[Body] = resource.get("status", {}).get("conditions", [])
    return found


def generation_of(resource: Body) -> int:
    """Return a resource's `metadata.generation`."""
    return int(resource["metadata"].get("generation", 0))


def timestamp(moment: datetime) -> str:
    """Format a time as Kubernetes does: UTC, in whole seconds."""
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def is_paused(resource: Body) -> bool:
    """Return whether the annotation `forebay.dev/paused: "true"` suspends reconciliation."""
    return bool((resource["metadata"].get("annotations") or {}).get(PAUSED_ANNOTATION) == "true")


def paused_status(resource: Body, now: datetime) -> Body:
    """Return a resource's existing status with the Paused condition added."""
    message = f"reconciliation is paused; `kubectl forebay resume` removes the annotation {PAUSED_ANNOTATION}"
    state = ConditionState(TRUE, "ByAnnotation", message)
    conditions = set_condition(conditions_of(resource), "Paused", state, generation_of(resource), now)
    return {**resource.get("status", {}), "conditions": conditions}


def rounded(count: int) -> int:
    """Round a count above 100 to two significant digits, so that small changes cause no status write."""
    return count if count <= EXACT_UP_TO else round(count, 2 - len(str(count)))


def previous_fields(resource: Body, names: Sequence[str]) -> Body:
    """Return the named fields of a resource's existing status."""
    before = resource.get("status", {})
    return {name: before[name] for name in names if name in before}


def backlog(peers: Sequence[outfeed_pb2.PeerStatus]) -> int:
    """Return the rounded total of the articles (messages) that wait in Redis to be sent to an Outfeed's peers."""
    return rounded(sum(peer.backlog.entries for peer in peers))


def reachable_pods(views: Sequence[PodView]) -> list[PodView]:
    """Return the views of the pods that responded."""
    return [view for view in views if view.reachable]


def unconfigured_message(views: Sequence[PodView]) -> str:
    """Return the message with which a service's pod explains why it has no configuration.

    The result is empty if no responding pod reports that problem.
    """
    messages = [
        entry.message for view in reachable_pods(views) for entry in view.degradations if entry.reason == NOT_CONFIGURED
    ]
    return messages[0] if messages else ""


def is_configured(views: Sequence[PodView]) -> bool:
    """Return whether a service is configured, judging by the pods that responded.

    At least one pod must have applied a configuration, and no pod may report that it lacks one.
    """
    return any(view.revision for view in reachable_pods(views)) and not unconfigured_message(views)


def apply_state(resource: Body, views: Sequence[PodView], outdated: Collection[str] = ()) -> ConditionState | None:
    """Return a condition that says whether the pods have applied the latest generation of a resource.

    Return None if no pod responded. `outdated` names the pods that are about to be replaced. If only those pods reject
    the resource, the condition is Unknown instead of False.
    """
    results = [
        (view.name, view.result_of(resource["kind"], resource["metadata"]["uid"])) for view in reachable_pods(views)
    ]
    if not results:
        return None
    generation = generation_of(resource)
    current = [(pod, result) for pod, result in results if result and result.generation >= generation]
    if len(current) < len(results):
        return ConditionState(UNKNOWN, "Applying", f"generation {generation} is being sent to the service")
    refusing = [(pod, result) for pod, result in current if not result.applied]
    if final := next((result for pod, result in refusing if pod not in outdated), None):
        return ConditionState(FALSE, "Refused", violations_text(final.violations))
    if refusing:
        problem = f"{join_names([pod for pod, _ in refusing])} started with different settings and will be replaced"
        return ConditionState(UNKNOWN, "Restarting", problem)
    warnings = "; ".join(dict.fromkeys(warning for _, result in current for warning in result.warnings))
    return ConditionState(TRUE, "Applied", f"applied; {warnings}" if warnings else "applied")


def last_reported_ready(resource: Body) -> ConditionState | None:
    """Return a resource's existing Ready condition if it is based on a report from the service's pods.

    Return None if the operator set the condition for another reason, or if the spec has changed since.
    """
    for condition in conditions_of(resource):
        from_service = condition["type"] == "Ready" and condition["reason"] in SERVICE_REASONS
        if from_service and condition["observedGeneration"] == generation_of(resource):
            return ConditionState(condition["status"], condition["reason"], condition["message"])
    return None


def validation_errors(resource: Body) -> str:
    """Validate a resource by the rules that services use. Return the errors, or an empty string."""
    reading = read_object(resource, lenient=True)
    return "" if reading.resource else violations_text(reading.violations)
