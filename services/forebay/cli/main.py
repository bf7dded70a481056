"""Entry point of the `forebay` command."""

import os
import sys
from collections.abc import Sequence
from copy import copy
from typing import Any

import typer
from typer.main import get_command_name

from forebay.cli.backup import commands as backup
from forebay.cli.channel.command import channel
from forebay.cli.errors import INTERRUPTED, report_error
from forebay.cli.fast_start import defer_imports, skip_needless_conversions
from forebay.cli.help_panels import in_panels
from forebay.cli.hosting.commands import serve, up
from forebay.cli.manifests.commands import apply, import_, init, validate
from forebay.cli.migrate import commands as migrate
from forebay.cli.service_groups import SERVICE_GROUPS
from forebay.cli.spark import commands as spark
from forebay.cli.spill import commands as spill
from forebay.cli.status.command import status
from forebay.cli.top.command import top
from forebay.cli.version import version
from forebay.common.field_descriptions import omit_descriptions
from forebay.runtime.command_line import (
    CONTEXT_SETTINGS,
    VersionOption,
    hide_python_types,
    import_structlog_without_rich,
)
from forebay.runtime.python_gc import tune_garbage_collector

HELP = """A message distribution system for Kubernetes with five gRPC services, configured by CRDs.

To get started, run `forebay up`: it starts a Store, the message broker, on this machine and prints its URLs.
To move from RabbitMQ or Mosquitto, see `forebay migrate` and `forebay import`.
"""
PANELS = {
    "Run": ("up", "serve"),
    "Configure": ("init", "import", "migrate", "validate", "apply"),
    "Work with messages": ("store", "spark", "shovel"),
    "Observe": ("status", "top", "version"),
    "Manage data": ("backup", "restore", "detached", "losses", "spill"),
    "Use the other services": ("outfeed", "channel", "announcer", "router", "conduit"),
}
WITHOUT_SERVICE = {"validate", "apply", "status", "store", "announcer", "router", "shovel"}
"""Frequent commands that never run a service in their own process, and so can defer all their imports."""


# No child process uses gRPC, so its fork support would only log noise.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")


def _root(version: VersionOption = False) -> None:
    """Declare the options that come before a command, and prepare to run it."""
    import_structlog_without_rich()


class Application(typer.Typer):
    """A Typer application that reports errors without a traceback."""

    def __init__(self, **options: Any) -> None:
        hide_python_types()
        skip_needless_conversions()
        super().__init__(**{"callback": _root, "context_settings": CONTEXT_SETTINGS, **options})

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """Run the command selected by the arguments and exit."""
        try:
            tune_garbage_collector()
            words = args[0] if args else kwargs.get("args")
            if words is None:
                words = sys.argv[1:]
                omit_descriptions()  # A program that passes arguments may use the models afterward.
                if words and words[0] in WITHOUT_SERVICE:
                    defer_imports()
                    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "1")  # Finding them reads all packages.
            return typer.Typer.__call__(_narrowed(self, words), *args, **kwargs)
        except KeyboardInterrupt:
            sys.exit(INTERRUPTED)
        except Exception as error:  # noqa: BLE001 the top-level handler
            sys.exit(report_error(error))


def _narrowed(application: typer.Typer, words: Sequence[str]) -> typer.Typer:
    """Return a copy of the Typer application with only the command or group that the command line selects.

    This speeds up the start, because Typer builds every registered command on each run. If the command line selects
    none, the application is returned unchanged.
    """
    first = words[0] if words else ""
    narrowed = copy(application)
    narrowed.registered_groups = [copy(entry) for entry in application.registered_groups if entry.name == first]
    for entry in narrowed.registered_groups:
        if entry.typer_instance:
            entry.typer_instance = _narrowed(entry.typer_instance, words[1:])
    narrowed.registered_commands = [
        command
        for command in application.registered_commands
        if (command.name or get_command_name(getattr(command.callback, "__name__", ""))) == first
    ]
    return narrowed if narrowed.registered_groups or narrowed.registered_commands else application


app = Application(
    name="forebay",
    help=HELP,
    cls=in_panels(PANELS),
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode="markdown",
)
app.command(epilog="Example: `forebay init store demo`")(init)
app.command(epilog="Example: `forebay up --port amqp=5673`")(up)
app.add_typer(serve, name="serve")
app.command(epilog="Example: `forebay status --output json`")(status)
app.command(epilog="Example: `forebay apply -f demo`")(apply)
app.command(epilog="Example: `forebay validate -f demo`")(validate)
app.command("import", epilog="Example: `forebay import definitions.json --to manifests`")(import_)
app.add_typer(migrate.group, name="migrate")
app.command(epilog="Example: `forebay channel --journal /var/spool/news/outgoing/forebay.journal`")(channel)
app.command(epilog="Example: `forebay version --output json`")(version)
app.command(epilog="Example: `forebay top --once`")(top)
app.add_typer(backup.group, name="backup")
app.command(epilog="Example: `forebay restore main.tar --data /var/lib/forebay`")(backup.restore)
for name, group in SERVICE_GROUPS.items():
    app.add_typer(group.commands, name=name)
app.add_typer(spill.group, name="spill")
app.add_typer(spark.group, name="spark")
