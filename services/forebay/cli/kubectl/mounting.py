"""Turns the client commands of `forebay` into commands of the plugin, which take a service's name for its address."""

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

Command = Callable[..., None]
ADDRESS_PARAMETERS = {"address", "addresses"}


def mount_group(parent: typer.Typer, path: str, source: typer.Typer, group: ServiceGroup) -> typer.Typer:
    """Add the client commands of `source` and its subgroups, and return the new group. `path` is its command line."""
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
        _name(each): each
        for each in source.registered_commands
        if each.callback and ADDRESS_PARAMETERS & signature(each.callback).parameters.keys()
    }


def mount_command(
    parent: typer.Typer, path: str, command: CommandInfo, group: ServiceGroup, panel: str | None = None
) -> None:
    """Add one client command. `path` is its new command line, and `panel` its heading in the help."""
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
        from forebay.cli.kubectl.service_connection import connect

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
            *(each.replace(kind=keyword) for name, each in parameters.items() if name not in omitted),
            Parameter("service_pod", keyword, annotation=PodOption, default=""),
            Parameter("service_client", keyword, annotation=ClientOption, default="kubectl"),
            Parameter("kubectl", keyword),
        ],
    )
    return cluster_options(run)


def _uses_subscriptions(path: str, arguments: dict[str, Any]) -> bool:
    """Return whether a command concerns durable subscriptions, which any pod of a ConduitNode can have."""
    return path.startswith("conduit subscriptions ") or (path == "conduit sub" and bool(arguments["durable"]))


def _service_argument(kinds: tuple[str, ...]) -> object:
    if len(kinds) != 1:
        return ServiceArgument
    return Annotated[str, typer.Argument(metavar=kinds[0].upper(), help=f"Name of the {kinds[0]}.")]
