"""The status of a Store."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay_operator.body import Body
from forebay_operator.conditions.answers import answering, malformed, unconfigured
from forebay_operator.conditions.condition import FALSE, TRUE, Verdict
from forebay_operator.conditions.fault import Fault
from forebay_operator.conditions.figures import as_before, messages, queues_text
from forebay_operator.conditions.podtrouble import is_ready
from forebay_operator.conditions.rollout import out_of_sync, primary_of, rollout_step
from forebay_operator.conditions.serviceready import readiness
from forebay_operator.conditions.servicestatus import service_status
from forebay_operator.conditions.wording import listed
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay_operator.pods import PodView

FIGURES = ("queues", "messages")
"""What keeps its last value while there is no primary: the messages are still there."""


def store_status(
    store: Body,
    workload: Workload,
    views: Sequence["PodView"],
    revision: int,
    now: datetime,
    fault: Fault | None = None,
) -> Body:
    """The whole new status of a Store (its Body with metadata, spec and old status). See `service_status`.

    With mirrors, Ready and the figures depend on the primary alone; a missing mirror shows in Degraded.
    """
    if workload.replicas <= 1:
        queues = [queue for view in answering(views) for queue in view.queues]
        figures = {"queues": queues_text(queues), "messages": messages(queues)}
        return service_status(store, workload, views, revision, now, fault, figures)
    primary = primary_of(views)
    overrides = {"Ready": _ready(store, workload, views, primary, fault)}
    if not (fault or malformed(store)) and (progress := _progress(store, workload, views, now)):
        overrides["Progressing"] = progress
    return service_status(store, workload, views, revision, now, fault, _figures(store, workload, primary), overrides)


def _figures(store: Body, workload: Workload, primary: "PodView | None") -> Body:
    if primary is None:
        return as_before(store, FIGURES)
    return {
        "queues": queues_text(primary.queues),
        "messages": messages(primary.queues),
        "primary": primary.name,
        "members": list(primary.members),
        "inSync": f"{len(primary.members)}/{workload.replicas}",
    }


def _ready(
    store: Body, workload: Workload, views: Sequence["PodView"], primary: "PodView | None", fault: Fault | None
) -> Verdict:
    if primary is None:
        return readiness(store, workload, views, fault, _no_primary(store, workload, views))
    # The Service has no endpoint until a pod has passed its readiness probe.
    unavailable = None if any(map(is_ready, workload.pods)) else workload.lacking
    return readiness(store, workload, [primary], fault, unavailable)


def _no_primary(store: Body, workload: Workload, views: Sequence["PodView"]) -> Fault | None:
    """Why no pod serves; None where `readiness` finds the cause: pods do not answer, or refuse their configuration."""
    reported = [each.message for view in views for each in view.degradations if each.reason == "NoPrimary"]
    if reported:
        return Fault("NoPrimary", "; ".join(dict.fromkeys(reported)))
    if not answering(views):
        return workload.lacking
    if all(unconfigured([view]) for view in answering(views)):
        return None
    if not as_before(store, FIGURES) and workload.lacking:
        # A new Store is still starting, which is no reason for a warning.
        return workload.lacking
    causes = [workload.trouble.message] if workload.trouble else []
    causes += [f"{view.name}: {view.problem}" for view in views if view.problem]
    return Fault(
        "NoPrimary", f"no pod is primary; {causes[0] if causes else 'if this lasts, see the logs of the pods'}"
    )


def _progress(store: Body, workload: Workload, views: Sequence["PodView"], now: datetime) -> Verdict | None:
    """What a rollout or a scale-down does or waits for; None if neither is under way and all pods can run."""
    step = rollout_step(store, workload, views, now)
    if step and step.delete:
        return Verdict(TRUE, "Rolling", step.message)
    staying = 1 + store["spec"].get("mirrors", 0)
    waiting = Verdict(TRUE, "Rolling", step.message) if step else None
    if staying < workload.replicas and (behind := out_of_sync(workload, views, staying)):
        waiting = Verdict(TRUE, "ScalingDown", f"waiting for {listed(behind)} to be in sync before removing mirrors")
    if trouble := workload.trouble:
        # Ready may be True, so the cause has to be named here.
        return Verdict(FALSE, "Blocked", f"{waiting.message}; {trouble.message}" if waiting else trouble.message)
    return waiting
