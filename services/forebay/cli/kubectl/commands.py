"""The commands that only the plugin has. Each imports its implementation lazily, to keep startup fast."""

from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.backup.commands import NewArchiveArgument
from forebay.cli.console_options import ADDRESS_HELP, DEFAULT_ADDRESS, console_address
from forebay.cli.errors import InputError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.options import AllNamespacesOption, ClientOption, ServiceArgument, cluster_options
from forebay.cli.options import Output, OutputOption
from forebay.cli.store.commands import AcceptDataLossOption
from forebay.cli.store.commands import promote as promote_at
from forebay.common.termination import exit_on_sigterm
lazy from forebay.api.v1alpha1 import Store
lazy from forebay.backup.archive import BACKUP_KINDS
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.backup.save import back_up
lazy from forebay.cli.kubectl.access import check_access, show_access
lazy from forebay.cli.kubectl.callers import show_callers
lazy from forebay.cli.kubectl.clients import save_client, show_clients
lazy from forebay.cli.kubectl.cluster import resolve_service
lazy from forebay.cli.kubectl.console import run_console
lazy from forebay.cli.kubectl.purges import show_purges
lazy from forebay.cli.kubectl.restore import RestoreOptions, restore_volume
lazy from forebay.cli.kubectl.service_connection import cancel_on_signal, forwarded, prepare_connection
lazy from forebay.cli.kubectl.tree_view import show_status


@cluster_options
def status(
    resource: Annotated[
        str, typer.Argument(metavar="[KIND/NAME]", help="Show only this resource and its children. Default: all.")
    ] = "",
    all_namespaces: AllNamespacesOption = False,
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show problems with their next steps, then all Forebay resources and their pods as a tree.

    KIND is any Forebay kind, or its plural or short name, e.g. store/main or sq/orders.
    """
    show_status(replace(kubectl, all_namespaces=all_namespaces), resource, output)


@cluster_options
def console(
    listen: Annotated[str, typer.Option("--listen", metavar="HOST:PORT", help=ADDRESS_HELP)] = DEFAULT_ADDRESS,
    insecure: Annotated[
        bool, typer.Option("--insecure", help="Allow an address that other machines can reach, over plain HTTP.")
    ] = False,
    client: ClientOption = "kubectl",
    *,
    kubectl: Kubectl,
) -> None:
    """Serve the web console for a namespace on this machine, and print its URL.

    The console is limited by the permissions of your kubeconfig, and by the services' access rules for the certificate
    that --client selects.
    """
    run_console(kubectl, client, console_address("--listen", listen, insecure))


@cluster_options
def clients(
    service: ServiceArgument,
    save: Annotated[
        tuple[str, Path] | None,
        typer.Option(
            "--save", metavar="CLIENT DIR", help="Save a client's tls.crt, tls.key and ca.crt in a directory."
        ),
    ] = None,
    everybody: Annotated[
        bool, typer.Option("--all", help="List everybody who can call the service, and what they may call.")
    ] = False,
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the clients of a service, with the principal and expiry of each certificate.

    The names come from `spec.clients`; `kubectl` is always included. --save writes a client's certificate to files that
    only you can read. Pass their directory to the `--tls` option of `forebay`.
    """
    if save and everybody:
        raise InputError("--all cannot be used with --save", "Remove one of them.")
    if save:
        save_client(kubectl, service, *save)
    elif everybody:
        show_callers(kubectl, service, output)
    else:
        show_clients(kubectl, service, output)


@cluster_options
def access(
    service: ServiceArgument,
    check: Annotated[
        tuple[str, str] | None,
        typer.Option(
            "--check",
            metavar="PRINCIPAL METHOD",
            help="Check whether a principal or client may call a method; exit with status 1 if not.",
        ),
    ] = None,
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show a service's authorization rules (`spec.access`) and the clients that each rule matches."""
    if check:
        check_access(kubectl, service, *check, output)
    else:
        show_access(kubectl, service, output)


@cluster_options
def purges(
    all_namespaces: AllNamespacesOption = False, *, kubectl: Kubectl, output: OutputOption = Output.TABLE
) -> None:
    """List the services that have keys on a Spill, and the purge state of deleted ones.

    A deleted service's keys are retained for the Spill's `spec.detachedRetention`; then a Job deletes them.
    """
    show_purges(replace(kubectl, all_namespaces=all_namespaces), output)


@cluster_options
def backup(
    service: ServiceArgument,
    file: NewArchiveArgument,
    client: ClientOption = "kubectl",
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """Take a consistent, checksummed backup of a running Store or Outfeed, and save it on this machine."""
    found = resolve_service(kubectl, service)
    if found.kind not in BACKUP_KINDS:
        raise InputError(f"{service} cannot be backed up", "Specify a Store or an Outfeed, e.g. store/main.")
    with forwarded(prepare_connection(kubectl, found, client)) as (address, tls):
        run_call(cancel_on_signal(back_up(found.kind, file, address, tls, output)))


@cluster_options
def restore(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The backup.")],
    name: Annotated[
        str, typer.Option("--name", metavar="NAME", help="Name of the restored service. Default: the original name.")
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
    manifests: Annotated[
        list[Path] | None,
        typer.Option(
            "--filename",
            "-f",
            metavar="PATH",
            help="Manifests of the service. Its spec.pod, spec.image and spec.storage replace the defaults.",
        ),
    ] = None,
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a backup and restore it onto a new volume. Apply the service's manifests afterwards.

    The command refuses to run if the service or one of its volumes exists.
    """
    options = RestoreOptions(name, size, storage_class, image, manifests or ())
    with exit_on_sigterm():
        restore_volume(kubectl, file, options, output)


@cluster_options
def promote(
    store: Annotated[str, typer.Argument(metavar="STORE", help="The Store, e.g. main or store/main.")],
    pod: Annotated[str, typer.Argument(metavar="POD", help="The pod to promote, e.g. main-store-1.")],
    accept_data_loss: AcceptDataLossOption = False,
    client: ClientOption = "kubectl",
    *,
    kubectl: Kubectl,
    output: OutputOption = Output.TABLE,
) -> None:
    """Force a pod to become the primary of a Store that cannot elect one safely.

    Without --accept-data-loss, the command only shows what could be lost.
    """
    found = resolve_service(kubectl, store, ["Store"])
    if not (isinstance(found, Store) and found.spec.mirrors):
        raise InputError(f"{store} is not a Store with mirrors", "Only such a Store has a primary.")
    if not pod:
        raise InputError("POD is empty", "Specify the pod to promote, e.g. main-store-1.")
    with forwarded(prepare_connection(kubectl, found, client, pod)) as (address, tls):
        promote_at(accept_data_loss, address, tls, output)
