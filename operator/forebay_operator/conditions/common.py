"""Texts for people, bounded: Kubernetes allows an Event 1 KiB, and a status is read in a terminal."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple

from forebay.api import Violation
from forebay.api.manifests import read_object
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.runtime import FieldViolation
from forebay_operator.body import Body

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


MAX_MESSAGE_LENGTH = 1000
"""Characters of a message."""
MAX_NAMES = 5
MAX_VIOLATIONS = 5

TRUE, FALSE, UNKNOWN = "True", "False", "Unknown"

PAUSED_ANNOTATION = "forebay.dev/paused"

EXACT_UP_TO = 100

NOT_CONFIGURED = "NotConfigured"
"""The degradation of a service that has nothing in force yet."""

SERVICE_REASONS = frozenset({"Applied", "Connected", "Refused"})
"""Reasons of a Ready that stay true while services are away: they start with what they had."""


def truncate(text: str, limit: int = MAX_MESSAGE_LENGTH) -> str:
    """The text, its end replaced by an ellipsis when it is too long."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def join_names(names: Sequence[str]) -> str:
    """The first few names, and how many more there are."""
    shown, more = ", ".join(names[:MAX_NAMES]), len(names) - MAX_NAMES
    return f"{shown} and {more} more" if more > 0 else shown


def violations_text(violations: Iterable[FieldViolation | Violation]) -> str:
    """Fields with what is wrong with them, the first few of them."""
    found = [f"{each.field}: {each.description}" if each.field else each.description for each in violations]
    shown, more = "; ".join(found[:MAX_VIOLATIONS]), len(found) - MAX_VIOLATIONS
    return f"{shown}; and {more} more fields" if more > 0 else shown


def to_reason(text: str) -> str:
    """A reason of a service, as NAME_UNKNOWN, in the form of conditions, as NameUnknown."""
    return "".join(part.capitalize() for part in text.split("_"))


class ResourceIssue(NamedTuple):
    """Makes Ready False or, as a warning, Degraded True."""

    reason: str
    """One word in CamelCase, as `NameTaken`."""
    message: str
    """What is wrong, and what to do."""


class ConditionState(NamedTuple):
    """What one condition says now."""

    status: str
    """True, False or Unknown."""
    reason: str
    """One word in CamelCase."""
    message: str
    """Why, and what to do; for people."""


def find_condition(conditions: Sequence[Body], kind: str) -> ConditionState | None:
    """What the condition of a type says; None where there is none."""
    for condition in conditions:
        if condition["type"] == kind:
            return ConditionState(condition["status"], condition.get("reason", ""), condition.get("message", ""))
    return None


def set_condition(
    conditions: Sequence[Body], kind: str, state: ConditionState, generation: int, now: datetime
) -> list[Body]:
    """The conditions with that of a type set; its transition time moves only when its status changes."""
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
    return [condition if each is before else each for each in conditions]


def build_status(resource: Body, states: Mapping[str, ConditionState], now: datetime) -> Body:
    """What all statuses have: observedGeneration, and these conditions in their order; others of before are gone."""
    before, generation = conditions_of(resource), generation_of(resource)
    conditions: list[Body] = []
    for kind, state in states.items():
        known = [condition for condition in before if condition["type"] == kind]
        conditions += set_condition(known, kind, state, generation, now)
    return {"observedGeneration": generation, "conditions": conditions}


def conditions_of(resource: Body) -> list[Body]:
    """The conditions of a resource, as its status has them."""
    found: list[Body] = resource.get("status", {}).get("conditions", [])
    return found


def generation_of(resource: Body) -> int:
    """How often the spec of a resource was changed."""
    return int(resource["metadata"].get("generation", 0))


def timestamp(moment: datetime) -> str:
    """A time as Kubernetes writes it, in whole seconds."""
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def is_paused(resource: Body) -> bool:
    """Whether reconciling is stopped by the annotation `forebay.dev/paused: "true"`."""
    return bool((resource["metadata"].get("annotations") or {}).get(PAUSED_ANNOTATION) == "true")


def paused_status(resource: Body, now: datetime) -> Body:
    """The whole new status of a paused resource: what it was, and Paused."""
    message = f"reconciliation is paused; remove the annotation {PAUSED_ANNOTATION} to resume"
    state = ConditionState(TRUE, "ByAnnotation", message)
    conditions = set_condition(conditions_of(resource), "Paused", state, generation_of(resource), now)
    return {**resource.get("status", {}), "conditions": conditions}


def rounded(count: int) -> int:
    """The count with its first two digits where it is above 100."""
    return count if count <= EXACT_UP_TO else round(count, 2 - len(str(count)))


def previous_fields(resource: Body, names: Sequence[str]) -> Body:
    """Those of these figures that the old status has."""
    before = resource.get("status", {})
    return {name: before[name] for name in names if name in before}


def backlog(peers: Sequence[outfeed_pb2.PeerStatus]) -> int:
    """Articles that wait on Redis, rounded."""
    return rounded(sum(peer.backlog.entries for peer in peers))


def reachable_pods(views: Sequence["PodView"]) -> list["PodView"]:
    """The pods that answered."""
    return [view for view in views if view.reachable]


def unconfigured_message(views: Sequence["PodView"]) -> str:
    """Why a service has nothing in force; empty when it has, or when none answered."""
    messages = [
        each.message for view in reachable_pods(views) for each in view.degradations if each.reason == NOT_CONFIGURED
    ]
    return messages[0] if messages else ""


def is_configured(views: Sequence["PodView"]) -> bool:
    """Whether a service has a configuration in force, as far as it answered."""
    return any(view.revision for view in reachable_pods(views)) and not unconfigured_message(views)


def apply_state(resource: Body, views: Sequence["PodView"], outdated: Collection[str] = ()) -> ConditionState | None:
    """What the services made of the newest generation of a resource; None when none answered.

    `outdated` names pods that are replaced: what these refuse may hold for as long as they run, and no longer.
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
    return ConditionState(TRUE, "Applied", f"applied; ignored: {warnings}" if warnings else "applied")


def last_reported_ready(resource: Body) -> ConditionState | None:
    """What services said of this generation, by its Ready, before they went away; None when it was not they who did."""
    for condition in conditions_of(resource):
        from_service = condition["type"] == "Ready" and condition["reason"] in SERVICE_REASONS
        if from_service and condition["observedGeneration"] == generation_of(resource):
            return ConditionState(condition["status"], condition["reason"], condition["message"])
    return None


def validation_errors(resource: Body) -> str:
    """What is wrong with a resource by itself, by the rules that services read it with; empty when it is sound."""
    reading = read_object(resource, lenient=True)
    return "" if reading.resource else violations_text(reading.violations)
