"""`kubectl forebay backup` and `kubectl forebay restore`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.backup.commands import NewArchiveArgument
from forebay.cli.errors import InputError
from forebay.cli.kubectl.options import ClientOption, ContextOption, KubeconfigOption, NamespaceOption, ServiceArgument
from forebay.cli.options import Output, OutputOption
from forebay.cli.termination import exit_on_sigterm


def backup(
    service: ServiceArgument,
    file: NewArchiveArgument,
    client: ClientOption = "kubectl",
    namespace: NamespaceOption = "",
    context: ContextOption = "",
    kubeconfig: KubeconfigOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Take a consistent, checksummed backup of a running Store or Outfeed, and save it on this machine."""
    from forebay.backup.archive import BACKUP_KINDS
    from forebay.cli.backup.save import back_up
    from forebay.cli.kubectl.calls import call, line_to
    from forebay.cli.kubectl.cluster import the_service
    from forebay.cli.kubectl.program import Kubectl

    kubectl = Kubectl(namespace, context, kubeconfig)
    found = the_service(kubectl, service)
    if found.kind not in BACKUP_KINDS:
        raise InputError(f"{service} cannot be backed up", "Specify a Store or an Outfeed, e.g. store/main.")
    line = line_to(kubectl, found.metadata.name, client, type(found))
    call(line, lambda address, tls: back_up(found.kind, file, address, tls, output))


def restore(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The backup.")],
    name: Annotated[
        str, typer.Option("--name", metavar="NAME", help="The service to restore for. Default: the original name.")
    ] = "",
    size: Annotated[
        str, typer.Option("--size", metavar="SIZE", help="Size of the volume, e.g. 50GiB. Default: the original size.")
    ] = "",
    storage_class: Annotated[
        str, typer.Option("--storage-class", metavar="NAME", help="Class of the volume. Default: the operator's.")
    ] = "",
    image: Annotated[
        str, typer.Option("--image", metavar="IMAGE", help="Image of the temporary pod. Default: the operator's.")
    ] = "",
    namespace: NamespaceOption = "",
    context: ContextOption = "",
    kubeconfig: KubeconfigOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a backup and restore it onto a new volume. Apply the service's manifests afterwards.

    The command refuses to run if the service or one of its volumes exists.
    """
    from forebay.cli.kubectl.program import Kubectl
    from forebay.cli.kubectl.restoring import RestoreOptions, restore_volume

    options = RestoreOptions(name, size, storage_class, image)
    with exit_on_sigterm():
        restore_volume(Kubectl(namespace, context, kubeconfig), file, options, output)
