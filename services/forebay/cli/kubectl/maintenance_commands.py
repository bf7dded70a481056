"""The plugin's commands that edit a resource. Each imports its implementation lazily, to keep startup fast."""

from typing import Annotated

import typer

from forebay.cli.confirmation import YesOption
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.options import cluster_options
lazy from forebay.cli.kubectl import maintenance

ResourceArgument = Annotated[str, typer.Argument(metavar="KIND/NAME", help="The kind and name of a resource.")]


@cluster_options
def pause(resource: ResourceArgument, *, kubectl: Kubectl) -> None:
    """Stop the messages of a StoreQueue, Peerfeed, Forwarder or Shovel, until you run `resume`.

    This sets `spec.pause`, and waits up to 30 seconds for its effect. For any other kind, it pauses only the
    reconciliation: the operator leaves the resource's Kubernetes objects unchanged, and its pods keep running.
    """
    maintenance.pause(kubectl, resource)


@cluster_options
def stop(service: ResourceArgument, *, kubectl: Kubectl) -> None:
    """Stop the pods of a service until `resume`, and wait until they have ended. Its data is kept."""
    maintenance.stop(kubectl, service)


@cluster_options
def resume(resource: ResourceArgument, *, kubectl: Kubectl) -> None:
    """Undo `pause` or `stop`. A stopped Shovel is only started, and keeps its `spec.pause`."""
    maintenance.resume(kubectl, resource)


@cluster_options
def suspend(resource: ResourceArgument, *, kubectl: Kubectl) -> None:
    """Suspend a Compaction, a ScheduledBackup or a RouterLink, until `unsuspend`."""
    maintenance.suspend(kubectl, resource)


@cluster_options
def unsuspend(resource: ResourceArgument, *, kubectl: Kubectl) -> None:
    """Undo `suspend`."""
    maintenance.unsuspend(kubectl, resource)


@cluster_options
def backup_now(
    name: Annotated[str, typer.Argument(metavar="NAME", help="The name of a ScheduledBackup.")], *, kubectl: Kubectl
) -> None:
    """Start an extra run of a ScheduledBackup."""
    maintenance.request_backup(kubectl, name)


@cluster_options
def purge_now(
    uid: Annotated[str, typer.Argument(metavar="UID", help="The UID of a deleted service, as `purges` lists it.")],
    yes: YesOption = False,
    *,
    kubectl: Kubectl,
) -> None:
    """Delete the Redis keys that a deleted service has left on a Spill, before their retention period ends."""
    maintenance.request_purge(kubectl, uid, is_confirmed=yes)
