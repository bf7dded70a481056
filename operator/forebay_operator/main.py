"""Entry point of the `forebay-operator` command."""

import os
import sys
from pathlib import Path
from typing import Annotated

# gRPC reads this on import. Its log is not JSON, and unreachable pods are reported in conditions anyway.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# No child process uses gRPC.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")

import typer
import uvloop

from forebay.common.errors import ForebayError
from forebay.common.extras import install_hint
from forebay.common.field_descriptions import omit_descriptions
from forebay.common.network.address import Address, parse_address
from forebay.runtime.command_line import (
    CONTEXT_SETTINGS,
    VersionOption,
    hide_python_types,
    import_structlog_without_rich,
)
from forebay.runtime.network.dual_stack import EVERYWHERE
from forebay.runtime.python_gc import tune_garbage_collector
from forebay_operator.errors import OperatorError, SettingsFileError
lazy from forebay.runtime import configure_logs
lazy from forebay_operator.application import operate
lazy from forebay_operator.kopf_logging import quieten_kopf
lazy from forebay_operator.settings import read_settings

HELP = """Run the Kubernetes operator, which turns Forebay's custom resources into running services.

The chart runs this in a pod, with the RBAC permissions that it needs. To test a change, scale the
chart's Deployment to 0 and run the operator locally with KUBECONFIG and POD_NAMESPACE set.
"""
EPILOG = "Example: `POD_NAMESPACE=forebay forebay-operator --settings settings.yaml --http 127.0.0.1:8080`"
DEFAULT_HTTP = str(Address(EVERYWHERE, 8080))
SWITCH_SECONDS = 0.001
"""The interpreter's thread switch interval in seconds.

After each system call, the event loop waits this long for a busy thread, such as kopf's. The default is 5 ms.
"""

hide_python_types()
app = typer.Typer(add_completion=False, pretty_exceptions_enable=False, rich_markup_mode="markdown")


@app.command(help=HELP, epilog=EPILOG, context_settings=CONTEXT_SETTINGS)
def run(
    settings: Annotated[
        Path,
        typer.Option(
            "--settings", help="Settings file (YAML); the chart renders it as a ConfigMap.", show_default=False
        ),
    ],
    http: Annotated[
        str, typer.Option("--http", metavar="HOST:PORT", help="Listen address for the probes and /metrics.")
    ] = DEFAULT_HTTP,
    version: VersionOption = False,
) -> None:
    """Run the operator until SIGTERM or Ctrl-C."""
    tune_garbage_collector()
    omit_descriptions()
    sys.setswitchinterval(SWITCH_SECONDS)
    import_structlog_without_rich()
    try:
        start = operate  # runs the lazy import, which needs the extra
    except ModuleNotFoundError as error:
        typer.echo(f"Error: {error.name} is not installed. {install_hint('operator')}", err=True)
        sys.exit(1)
    try:
        configure_logs("info", "json")
        work = start(read_settings(settings), own_namespace(), parse_address(http))
        quieten_kopf()
        uvloop.run(work)
    except (OperatorError, ForebayError) as error:
        typer.echo(f"Error: {error}", err=True)
        sys.exit(1)


def own_namespace() -> str:
    """Return the operator's namespace, which holds its Lease and CAs. Raises `SettingsFileError`."""
    try:
        return os.environ["POD_NAMESPACE"]
    except KeyError:
        raise SettingsFileError("POD_NAMESPACE is not set; set it to the namespace of the operator") from None


if __name__ == "__main__":
    app()
