"""Pauses, stops and suspends resources, and asks the operator for backups and purges."""

import time
from collections.abc import Callable
from datetime import UTC, datetime

from forebay.api import annotations
from forebay.cli.confirmation import confirm_deletion
from forebay.cli.errors import CliError, InputError
from forebay.cli.kubectl.cluster import PLURALS, SERVICES, not_found, parse_kind
from forebay.cli.kubectl.field_edits import Field, clear_field, set_field
from forebay.cli.kubectl.kubectl import REQUEST_TIMEOUT, Kubectl
from forebay.cli.kubectl.objects import INSTANCE, MANAGED, NAME, TRUE, Object, Resource
from forebay.cli.kubectl.purges import IN_USE, list_users
from forebay.cli.terminal import echo
from forebay.common.plurals import Count

ANNOTATIONS = ("metadata", "annotations")
PAUSE = Field((*ANNOTATIONS, annotations.PAUSED), "forebay-pause")
PAUSE_MESSAGES = Field(("spec", "pause"), "forebay-pause-messages")
PAUSABLE = ("StoreQueue", "Peerfeed", "Forwarder", "Shovel")
"""The kinds that have `spec.pause`."""
BACKUP_NOW = Field((*ANNOTATIONS, annotations.BACKUP_NOW), "forebay-backup-now")
PURGE = Field((*ANNOTATIONS, annotations.PURGE), "forebay-purge")
SUSPENSIONS = {
    kind: Field(("spec", name), "forebay-suspend")
    for kind, name in (("Compaction", "suspend"), ("ScheduledBackup", "suspend"), ("RouterLink", "suspended"))
}
NOTICE_SECONDS = 30
"""Seconds to wait for the operator to confirm a pause, or its end.

If the operator is down, the pause still takes effect: the operator sees it at its next start, before it changes
anything.
"""
STOP_SECONDS = 600
POLL_SECONDS = 1.0


def pause(kubectl: Kubectl, target: str) -> None:
    """Stop the messages of `target` if it has `spec.pause`, and otherwise its reconciliation."""
    resource = _find(kubectl, target)
    if resource.kind not in PAUSABLE:
        set_field(kubectl, resource, PAUSE, "true")
        echo(f"Paused the reconciliation of {resource.title}. This stops neither its pods nor its messages.")
        return
    set_field(kubectl, resource, PAUSE_MESSAGES, True)
    echo(f"Set spec.pause of {resource.title}.")
    if _is_stopped(kubectl, resource):
        echo("It is stopped, and stays paused when `resume` starts it.")
    elif PAUSE.value_in(resource) == "true":
        raise CliError(
            f"the annotation {annotations.PAUSED} keeps the operator from applying it",
            f"Run `kubectl annotate {resource.title.lower()} {annotations.PAUSED}- -n {resource.namespace}`.",
        )
    elif _wait_for(kubectl, target, lambda found: _is_observed(found) and _reports_pause(found)):
        echo("It is paused: its messages wait until `resume`.")
    else:
        _warn_unconfirmed(resource, "messages may still be delivered")


def resume(kubectl: Kubectl, target: str) -> None:
    """Undo `pause` or `stop` for a resource. A stopped service is only started, and keeps its `spec.pause`."""
    resource = _find(kubectl, target)
    is_paused = resource.kind in PAUSABLE and PAUSE_MESSAGES.value_in(resource)
    stays_paused = is_paused and _is_stopped(kubectl, resource)
    clear_field(kubectl, resource, PAUSE)
    if PAUSE.value_in(resource):
        echo(f"Resumed the reconciliation of {resource.title}.")
    if stays_paused:
        echo("It starts, but spec.pause still stops its messages. To end that too, run this command again.")
    elif is_paused:
        clear_field(kubectl, resource, PAUSE_MESSAGES)
        echo(f"Removed spec.pause from {resource.title}.")
        if _wait_for(kubectl, target, _is_resumed):
            echo("It is not paused any more.")
        else:
            _warn_unconfirmed(resource, "it may still be paused, for example by a policy")
    elif _reports_pause(resource):
        echo(f"{resource.title} is paused, but not by spec.pause. {_status_hint(resource)}", err=True)
    elif not PAUSE.value_in(resource):
        echo(f"{resource.title} is not paused.")
    if resource.kind in SUSPENSIONS and SUSPENSIONS[resource.kind].value_in(resource):
        echo(f"It is suspended. To end that, run `kubectl forebay unsuspend {target}`.", err=True)


def _is_stopped(kubectl: Kubectl, resource: Resource) -> bool:
    if resource.kind not in SERVICES or PAUSE.value_in(resource) != "true":
        return False
    return not any(found["spec"]["replicas"] for found in kubectl.items("statefulsets.apps", _selector(resource)))


def _is_observed(resource: Resource) -> bool:
    return resource.observed == resource.generation


def _is_resumed(resource: Resource) -> bool:
    # The status also names no pause while the change is still on its way, or the service is down.
    return _is_observed(resource) and resource.ready.status == TRUE and not _reports_pause(resource)


def _reports_pause(resource: Resource) -> bool:
    """Return whether a resource's status says that its service holds back its messages."""
    reasons = {condition.reason for condition in resource.conditions.values()}
    return resource.status.get("state") == "Paused" or bool(reasons & {"QueuePaused", "PeerPaused"})


def _warn_unconfirmed(resource: Resource, risk: str) -> None:
    echo(f"The change is not confirmed after {NOTICE_SECONDS} s, so {risk}. {_status_hint(resource)}", err=True)


def _status_hint(resource: Resource) -> str:
    return f"See `kubectl describe {resource.title.lower()} -n {resource.namespace}`."


def _selector(service: Resource) -> str:
    return f"--selector={MANAGED},{NAME}={service.kind.lower()},{INSTANCE}={service.name}"


def stop(kubectl: Kubectl, target: str) -> None:
    """Pause a service's reconciliation, scale it to zero, and wait until its pods are gone."""
    service = _find(kubectl, target)
    if service.kind not in SERVICES:
        raise InputError(f"{target}: {service.kind} is not a service kind", f"Use one of {', '.join(SERVICES)}.")
    selector = _selector(service)
    _check_may_stop(kubectl, selector)
    # Just after `resume`, the condition is still that of the earlier pause, while the operator starts the service.
    is_current = PAUSE.value_in(service) == "true" or _operator_reports(kubectl, target, is_paused=False)
    set_field(kubectl, service, PAUSE, "true")
    if not (is_current and _operator_reports(kubectl, target, is_paused=True)):
        echo(
            f"The operator has not confirmed the pause within {NOTICE_SECONDS} s. If it is only busy, it can still "
            "start the service again, so repeat this command until it prints no warning.",
            err=True,
        )
    deadline = time.monotonic() + STOP_SECONDS
    while _scale_to_zero(kubectl, selector) or kubectl.items("pods", selector):
        if time.monotonic() > deadline:
            raise CliError(
                f"{service.title} is paused, but still has pods after {STOP_SECONDS} s",
                f"Check `kubectl get pods {selector} -n {service.namespace}`, and run this command again.",
            )
        time.sleep(POLL_SECONDS)
    echo(f"Stopped {service.title}. To start it again, run `kubectl forebay resume {target} -n {service.namespace}`.")


def _operator_reports(kubectl: Kubectl, target: str, *, is_paused: bool) -> bool:
    """Wait until the operator has added or removed a resource's `Paused` condition, as `is_paused` says."""
    return _wait_for(kubectl, target, lambda found: ("Paused" in found.conditions) == is_paused)


def _wait_for(kubectl: Kubectl, target: str, is_done: Callable[[Resource], bool]) -> bool:
    """Wait until a resource satisfies `is_done`. Return False if that takes longer than `NOTICE_SECONDS`."""
    deadline = time.monotonic() + NOTICE_SECONDS
    while not is_done(_find(kubectl, target)):
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True


def _check_may_stop(kubectl: Kubectl, selector: str) -> None:
    """Raise an error if the user may not list the service's pods or scale its StatefulSets.

    Without this check, a failed `stop` would leave the service paused but running.
    """
    kubectl.items("pods", selector)
    for stateful_set in map(Object, kubectl.items("statefulsets.apps", selector)):
        kubectl.run(
            "scale", "statefulsets.apps", stateful_set.name, "--replicas=0", "--dry-run=server", REQUEST_TIMEOUT
        )


def _scale_to_zero(kubectl: Kubectl, selector: str) -> bool:
    """Scale the StatefulSets that match `selector` to zero replicas, and return whether any had replicas.

    This may have to be repeated. A reconciliation that the operator began before the service was paused can scale them
    up again.
    """
    running = [found for found in map(Object, kubectl.items("statefulsets.apps", selector)) if found.spec["replicas"]]
    for found in running:
        kubectl.run("scale", "statefulsets.apps", found.name, "--replicas=0", REQUEST_TIMEOUT)
    return bool(running)


def suspend(kubectl: Kubectl, target: str) -> None:
    """Suspend a Compaction, a ScheduledBackup or a RouterLink."""
    resource = _find(kubectl, target)
    set_field(kubectl, resource, _suspension_of(resource), True)
    echo(f"Suspended {resource.title}.")


def unsuspend(kubectl: Kubectl, target: str) -> None:
    """Let a suspended Compaction, ScheduledBackup or RouterLink run again."""
    resource = _find(kubectl, target)
    clear_field(kubectl, resource, _suspension_of(resource))
    echo(f"{resource.title} is not suspended any more.")


def _suspension_of(resource: Resource) -> Field:
    if resource.kind not in SUSPENSIONS:
        raise InputError(f"{resource.title} cannot be suspended", f"Specify one of {', '.join(SUSPENSIONS)}.")
    return SUSPENSIONS[resource.kind]


def request_backup(kubectl: Kubectl, name: str) -> None:
    """Ask a ScheduledBackup for an extra run."""
    backup = _find(kubectl, name if "/" in name else f"scheduledbackup/{name}")
    if backup.kind != "ScheduledBackup":
        raise InputError(f"{backup.title} is not a ScheduledBackup", "To save a file, use `kubectl forebay backup`.")
    if SUSPENSIONS[backup.kind].value_in(backup) or PAUSE.value_in(backup) == "true":
        raise CliError(f"{backup.title} is suspended or paused, so no backup would start", "End that first.")
    set_field(kubectl, backup, BACKUP_NOW, datetime.now(UTC).isoformat())
    echo(f"Requested a backup. Follow it with `kubectl forebay status {backup.title.lower()} -n {backup.namespace}`.")


def request_purge(kubectl: Kubectl, uid: str, *, is_confirmed: bool) -> None:
    """Request that a deleted service's Redis data is deleted now, from every Spill that still has some."""
    users = [user for user in list_users(kubectl) if user.uid == uid]
    if not users:
        raise InputError(f"no Spill has keys of the UID {uid}", "`kubectl forebay purges` lists the UIDs.")
    if users[0].state == IN_USE:
        raise InputError(f"{uid} is {users[0].kind}/{users[0].name}, which exists", "Delete that service first.")
    if not is_confirmed:
        confirm_deletion(f"all backlogs of {users[0].kind}/{users[0].name} in {Count(len(users), 'Spill')}")
    for user in users:
        spill = _find(kubectl, f"spill/{user.spill}")
        listed = {entry["uid"] for entry in spill.status.get("services") or ()}
        requested = {uid, *(PURGE.value_in(spill) or "").replace(",", " ").split()}
        set_field(kubectl, spill, PURGE, ",".join(sorted(requested & listed)))
        echo(f"Requested the purge of {user.kind}/{user.name} from {spill.title}.")


def _find(kubectl: Kubectl, target: str) -> Resource:
    word, _, name = target.rpartition("/")
    if not word:
        raise InputError(f"{target} has no kind", "Specify KIND/NAME, e.g. store/main.")
    kind = parse_kind(word)
    found = {item.name: item for item in map(Resource, kubectl.items(PLURALS[kind], "--show-managed-fields"))}
    if name not in found:
        raise not_found(kind, name, list(found))
    return found[name]
