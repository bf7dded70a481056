"""Adds the `forebay` commands that call a service to the `kubectl forebay` plugin.

In the plugin, such a command takes the name of a service in the cluster instead of an address, and reaches it through a
port-forward.
"""

import re
from collections.abc import Callable
from functools import wraps
from inspect import Parameter, signature
from typing import Annotated, Any

import typer
from typer.main import get_command_name
from typer.models import CommandInfo

from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.options import ClientOption, PodOption, ServiceArgument, cluster_options, set_parameters
from forebay.cli.service_groups import ServiceGroup
lazy from forebay.cli.kubectl.service_connection import connect

Command = Callable[..., None]
ADDRESS_PARAMETERS = {"address", "addresses"}


def mount_group(parent: typer.Typer, path: str, source: typer.Typer, group: ServiceGroup) -> typer.Typer:
    """Add a group of `forebay` commands to the kubectl plugin, below `parent`, and return the new group.

    The commands of `source` and of its subgroups are added if they call a service. `path` is the words that select the
    new group on the command line, such as `conduit subscriptions`.
    """
    summary = (source.info.help or "").partition("\n\n")[0]
    mounted = typer.Typer(no_args_is_help=True, help=summary, cls=source.info.cls)
    parent.add_typer(mounted, name=path.split()[-1])
    for name, command in client_commands(source).items():
        mount_command(mounted, f"{path} {name}", command, group)
    for inner in source.registered_groups:
        if inner.typer_instance:
            mount_group(mounted, f"{path} {inner.name}", inner.typer_instance, group)
    return mounted


def client_commands(source: typer.Typer) -> dict[str, CommandInfo]:
    """Return the commands that call a service, by name."""
    return {
        _name(command): command
        for command in source.registered_commands
        if command.callback and ADDRESS_PARAMETERS & signature(command.callback).parameters.keys()
    }


def mount_command(
    parent: typer.Typer, path: str, command: CommandInfo, group: ServiceGroup, panel: str | None = None
) -> None:
    """Register a `forebay` client command in the kubectl plugin, as a subcommand of `parent`.

    `path` is the words that follow `kubectl forebay` to run the command. `panel` is the heading under which the help
    lists it.
    """
    assert command.callback is not None  # noqa: S101 - see client_commands
    original = re.search(rf" {_name(command)}( [^`]*)?`", command.epilog or "")
    arguments = re.sub(r" --(address|tls) \S+", "", original[1] or "") if original else ""
    example = f"Example: `kubectl forebay {path} {group.example}{arguments}`"
    register = parent.command(
        path.split()[-1], help=command.help, epilog=example, hidden=command.hidden, rich_help_panel=panel
    )
    register(_through_tunnel(command.callback, group, path))


def _name(command: CommandInfo) -> str:
    return command.name or get_command_name(getattr(command.callback, "__name__", ""))


def _through_tunnel(command: Command, group: ServiceGroup, path: str) -> Command:
    parameters = signature(command).parameters

    @wraps(command)
    def run(*, service_name: str, service_pod: str, service_client: str, kubectl: Kubectl, **arguments: Any) -> None:
        all_pods = _uses_subscriptions(path, arguments)
        with connect(kubectl, service_name, group.kinds, service_client, service_pod, all_pods=all_pods) as (
            address,
            tls,
        ):
            if "addresses" in parameters:
                command(addresses=[address], tls=tls, **arguments)
            else:
                command(address=address, tls=tls, **arguments)

    omitted = {*ADDRESS_PARAMETERS, "tls", *group.local_parameters}
    keyword = Parameter.KEYWORD_ONLY
    set_parameters(
        run,
        [
            Parameter("service_name", keyword, annotation=_service_argument(group.kinds)),
            *(param.replace(kind=keyword) for name, param in parameters.items() if name not in omitted),
            Parameter("service_pod", keyword, annotation=PodOption, default=""),
            Parameter("service_client", keyword, annotation=ClientOption, default="kubectl"),
            Parameter("kubectl", keyword),
        ],
    )
    return cluster_options(run)


def _uses_subscriptions(path: str, arguments: dict[str, Any]) -> bool:
    """Return whether a command works on durable subscriptions, and so must reach all pods of a ConduitNode.

    A durable subscription can be stored on any of those pods.
    """
    return path.startswith("conduit subscriptions ") or (path == "conduit sub" and bool(arguments["durable"]))


def _service_argument(kinds: tuple[str, ...]) -> object:
    if len(kinds) != 1:
        return ServiceArgument
    return Annotated[str, typer.Argument(metavar=kinds[0].upper(), help=f"Name of the {kinds[0]}.")]
