"""Events for transitions of conditions: one when something comes about, none while it stays."""

from collections.abc import Mapping
from typing import NamedTuple

from forebay_operator.body import Body
from forebay_operator.conditions.common import FALSE, TRUE, UNKNOWN
from forebay_operator.conditions.service import TRANSIENT_REASONS

NORMAL, WARNING = "Normal", "Warning"

_HEALTHY = {
    "Ready": TRUE,
    "Connected": TRUE,
    "Degraded": FALSE,
    "Backlogged": FALSE,
    "AuthFailed": FALSE,
    "Disabled": FALSE,
    "LinkDown": FALSE,
}
"""What each condition is when all is well. Those that are not here are neither good nor bad."""
_IN_PROGRESS = frozenset(
    {"Applying", "Creating", "PodMissing", "Recovering", "ServiceNotReady", "SpillNotReady", "Starting"}
)
"""Reasons of a Ready that will be true by itself."""
_STARTUP_REASONS = _IN_PROGRESS | {"ParentMissing", "ServiceUnreachable", "SpillMissing"}
"""Reasons that a start has for a moment which goes well, since resources are applied one after the other, and a port
is tried before it is open: they are told of what was ready before."""


class Event(NamedTuple):
    """An Event to be posted about a resource."""

    type: str
    """Normal or Warning."""
    reason: str
    """One word in CamelCase."""
    message: str
    """What happened, and what to do."""


def transition_events(old: Body, new: Body) -> list[Event]:
    """The Events that the way from one status to the next is worth.

    Not knowing is none, and neither is being well again after not knowing, or from the start on, but for Ready.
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
        known = UNKNOWN if _is_starting(before) or previous in TRANSIENT_REASONS else known
        changed = status != known and not (known == UNKNOWN and status == _HEALTHY[kind])
        return bool(changed) and reason not in TRANSIENT_REASONS and not _is_starting(after)
    if reason in _STARTUP_REASONS:
        return bool(known == TRUE)
    return bool(status != known or reason != previous)


def _is_starting(conditions: Mapping[str, Body]) -> bool:
    """Whether it is too early for what is not well to mean something; what lasts is told of when it is ready."""
    ready = conditions.get("Ready", {})
    return ready.get("status") == FALSE and ready["reason"] in _STARTUP_REASONS


def _event_type(kind: str, condition: Body) -> str:
    is_healthy = condition["status"] == _HEALTHY[kind] or condition["reason"] in _IN_PROGRESS
    return NORMAL if is_healthy else WARNING


def run_changes(old: Body, new: Body) -> list[tuple[str, str]]:
    """Reasons and messages, by the old and the new status; empty for statuses of other kinds."""
    before, after = old.get("lastRun", {}), new.get("lastRun", {})
    if not after:
        return []
    changes = []
    if after["name"] != before.get("name"):
        changes.append(("RunStarted", f"{after['name']} was started by {after['trigger']}"))
    if after["state"] == "Succeeded" and (before.get("name"), before.get("state")) != (after["name"], "Succeeded"):
        changes.append(("RunSucceeded", f"{after['name']} succeeded: {_run_summary(after)}"))
    return changes


def _run_summary(run: Body) -> str:
    previous = [f"{name} {value}" for name, value in run.get("figures", {}).items() if not isinstance(value, dict)]
    return ", ".join(previous) or "no statistics reported"
