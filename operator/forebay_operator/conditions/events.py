"""Derives Kubernetes Events from status changes: one per transition, none while a state persists."""

from collections.abc import Mapping
from typing import NamedTuple

from forebay_operator.body import Body
from forebay_operator.conditions.common import FALSE, TRUE, UNKNOWN

NORMAL, WARNING = "Normal", "Warning"

_HEALTHY = {
    "Ready": TRUE,
    "Connected": TRUE,
    "Degraded": FALSE,
    "Backlogged": FALSE,
    "AuthFailed": FALSE,
    "Disabled": FALSE,
    "Filling": FALSE,
    "LinkDown": FALSE,
    "UnusedVolume": FALSE,
}
"""The healthy status of each condition type. Other types are neutral."""
_IN_PROGRESS = frozenset(
    {
        "Applying",
        "BackupPending",
        "Creating",
        "PodMissing",
        "Recovering",
        "Restoring",
        "Rolling",
        "ServiceNotReady",
        "SpillNotReady",
        "Starting",
    }
)
"""The reasons of the Ready condition that describe work in progress. They need no action from a user."""
_STARTUP_REASONS = _IN_PROGRESS | {"ParentMissing", "ServiceUnreachable", "SpillMissing"}
"""The reasons of the Ready condition that appear briefly during a normal startup.

They appear because resources are applied one by one, and because pods take time to open their ports. They cause an
Event only for a resource that was ready before.
"""


class Event(NamedTuple):
    """An Event to post about a resource."""

    type: str
    """The Event's type: `Normal` or `Warning`."""
    reason: str
    """The Event's reason, as one CamelCase word."""
    message: str


def transition_events(old: Body, new: Body) -> list[Event]:
    """Return the Kubernetes Events to post when a resource's status changes from `old` to `new`.

    A condition that becomes Unknown causes no Event. A condition other than Ready also causes none if it is healthy now
    and was absent or Unknown before.
    """
    before = {condition["type"]: condition for condition in old.get("conditions", [])}
    after = {condition["type"]: condition for condition in new["conditions"]}
    events = [
        Event(
            _event_type(kind, condition),
            condition["reason"],
            f"{kind} is {condition['status']}: {condition['message']}",
        )
        for kind, condition in after.items()
        if kind in _HEALTHY and _needs_event(kind, before, after)
    ]
    if "Paused" in after and "Paused" not in before:
        events.append(Event(NORMAL, "Paused", after["Paused"]["message"]))
    if "Paused" in before and "Paused" not in after:
        events.append(Event(NORMAL, "Resumed", "reconciliation has resumed"))
    return events + [Event(NORMAL, *change) for change in run_changes(old, new)]


def _needs_event(kind: str, before: Mapping[str, Body], after: Mapping[str, Body]) -> bool:
    status, reason = after[kind]["status"], after[kind]["reason"]
    known, previous = (before[kind]["status"], before[kind]["reason"]) if kind in before else (UNKNOWN, reason)
    if status == UNKNOWN:
        return False
    if kind != "Ready":
        known = UNKNOWN if _is_starting(before) else known
        changed = status != known and not (known == UNKNOWN and status == _HEALTHY[kind])
        return bool(changed) and not _is_starting(after)
    if reason in _STARTUP_REASONS:
        return bool(known == TRUE)
    if reason == after.get("Degraded", {}).get("reason") and _needs_event("Degraded", before, after):
        return False  # That condition's Event says the same.
    return bool(status != known or reason != previous)


def _is_starting(conditions: Mapping[str, Body]) -> bool:
    """Return whether a resource's Ready condition shows that it is still starting.

    During that time, its other health conditions, such as Degraded, cause no Events. Problems that remain afterwards
    are reported then.
    """
    ready = conditions.get("Ready", {})
    return ready.get("status") == FALSE and ready["reason"] in _STARTUP_REASONS


def _event_type(kind: str, condition: Body) -> str:
    is_healthy = condition["status"] == _HEALTHY[kind] or condition["reason"] in _IN_PROGRESS
    return NORMAL if is_healthy else WARNING


def run_changes(old: Body, new: Body) -> list[tuple[str, str]]:
    """Return the reason and message for a Compaction run that started or succeeded.

    A failed run is reported through the Degraded condition instead.
    """
    before, after = old.get("lastRun", {}), new.get("lastRun", {})
    if not after:
        return []
    changes = []
    if after["name"] != before.get("name"):
        purpose = ", only to pack backlogs" if after.get("packOnly") else ""
        changes.append(("RunStarted", f"{after['name']} was started by {after['trigger']}{purpose}"))
    if after["state"] == "Succeeded" and (before.get("name"), before.get("state")) != (after["name"], "Succeeded"):
        changes.append(("RunSucceeded", f"{after['name']} succeeded: {_run_summary(after)}"))
    return changes


def _run_summary(run: Body) -> str:
    stats = [f"{name} {value}" for name, value in run.get("figures", {}).items() if not isinstance(value, dict)]
    return ", ".join(stats) or "no statistics reported"
