"""Command-line definitions of `forebay up` and `forebay serve`."""

import inspect
import os
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.console_options import ADDRESS_HELP, DEFAULT_ADDRESS, console_address
from forebay.cli.durations import duration_option
from forebay.cli.errors import InputError
from forebay.cli.options import (
    AnyFilesOption,
    DataOption,
    InsecureOption,
    OperatorOption,
    Output,
    OutputOption,
    RedisOption,
    TlsOption,
    TracesOption,
)
lazy from forebay.cli.hosting.delays import parse_delays
lazy from forebay.cli.hosting.run import UpOptions, run_up
lazy from forebay.cli.hosting.serve import run_serve
lazy from forebay.cli.hosting.serve_pod import run_pod
lazy from forebay.common.network.address import Address
lazy from forebay.hosting.default_broker import DefaultBroker, parse_host, parse_ports, read_login
lazy from forebay.hosting.host_options import HostOptions
lazy from forebay.hosting.service_group import ServiceGroupConfig
lazy from forebay.hosting.service_kind import KINDS, ServiceKind
lazy from forebay.runtime import DrainSettings

BROKER_PANEL = "Without -f"
FEED_PANEL = "Feeding an Outfeed"

RequireLoginOption = Annotated[
    bool | None,
    typer.Option(
        "--require-login/--no-require-login",
        envvar="FOREBAY_REQUIRE_LOGIN",
        help="Whether the gRPC clients of a Store must log in on loopback too. Only a Unix socket in the data "
        "directory then needs no login. Default: if the Store has a password from the environment, or a StoreUser "
        "without `loopbackOnly`. To trust loopback anyway, use --no-require-login.",
        show_default=False,
    ),
]


def up(
    files: AnyFilesOption = None,
    listen: Annotated[
        str,
        typer.Option(
            "--listen",
            metavar="IP",
            help="Address for gRPC, AMQP, MQTT, the management API and the console, instead of 127.0.0.1. An "
            "address other than loopback requires FOREBAY_USERNAME and FOREBAY_PASSWORD.",
            rich_help_panel=BROKER_PANEL,
        ),
    ] = "",
    port: Annotated[
        list[str] | None,
        typer.Option(
            "--port",
            metavar="NAME=PORT",
            help="Port of grpc, health, amqp, mqtt, management or ws (MQTT over WebSocket). The last four accept "
            "`off`, and ws is off by default. May be repeated.",
            rich_help_panel=BROKER_PANEL,
        ),
    ] = None,
    data: DataOption = Path(".forebay"),
    redis: RedisOption = "",
    offer: Annotated[
        Path | None,
        typer.Option(
            "--offer",
            metavar="DIR",
            help="Offer the article files in this directory to the Outfeed that has peers, and show the progress.",
            rich_help_panel=FEED_PANEL,
        ),
    ] = None,
    start_later: Annotated[
        list[str] | None,
        typer.Option(
            "--start-later",
            metavar="NAME=DURATION",
            help="Delay the start of a service. May be repeated.",
        ),
    ] = None,
    until_delivered: Annotated[
        bool,
        typer.Option(
            "--until-delivered",
            help="With --offer: exit once all articles are delivered to their peers, and print a delivery report. The "
            "exit status is 1 if any was not delivered.",
            rich_help_panel=FEED_PANEL,
        ),
    ] = False,
    deadline: Annotated[
        float, duration_option("--deadline", "Timeout for --until-delivered.", panel=FEED_PANEL)
    ] = 300.0,
    pace: Annotated[
        float | None,
        typer.Option(
            "--pace",
            metavar="RATE",
            min=0.01,
            help="With --offer: maximum articles to offer per second. Default: no limit.",
            rich_help_panel=FEED_PANEL,
        ),
    ] = None,
    compact: Annotated[
        bool,
        typer.Option(
            "--compact",
            help="With --until-delivered: after offering, compact the backlogs with local Spark, like `forebay spark "
            "compact`. Services delayed by --start-later wait for it. Requires the spark extra. A failure is reported "
            "and delivery continues.",
            rich_help_panel=FEED_PANEL,
        ),
    ] = False,
    console: Annotated[
        str | None, typer.Option("--console", metavar="HOST:PORT", help=f"{ADDRESS_HELP} Default: {DEFAULT_ADDRESS}.")
    ] = None,
    no_console: Annotated[bool, typer.Option("--no-console", help="Do not serve the web console.")] = False,
    tls: TlsOption = None,
    insecure: InsecureOption = False,
    require_login: RequireLoginOption = None,
    operator: OperatorOption = "",
    traces: TracesOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Run a broker, or all services in the manifests, on this machine until SIGTERM or Ctrl-C.

    Without -f, it runs a Store with gRPC, AMQP, MQTT, the management API and the web console, and prints their URLs.
    The login is guest with the password guest, unless FOREBAY_USERNAME and FOREBAY_PASSWORD are set.

    With -f, send SIGHUP or run `forebay apply` to apply changes to the files. For each managed Spill (a Redis server
    for backlogs) that a service uses, an embedded Valkey is started, unless --redis is given. A Compaction (a Spark
    job) runs as a child process in two cases: it sets `archive.interval`, or its job is `compact-spill` and it sets a
    `threshold`. Running a Compaction requires the spark extra.
    """
    if files and (listen or port):
        raise InputError("--listen and --port cannot be combined with -f", "Set spec.listeners in the manifests.")
    if offer and not files:
        raise InputError("--offer requires -f", "Write example manifests with `forebay init outfeed DIR`.")
    hosting = HostOptions(data, tls, insecure, operator, traces, require_login=require_login)
    broker = None
    if not files:
        broker = DefaultBroker(hosting, parse_host(listen), parse_ports(port or ()), read_login(os.environ))
        hosting = replace(hosting, login_host=broker.host) if broker.is_public and not tls else hosting
    config = ServiceGroupConfig(hosting, files or (), redis, parse_delays(start_later or ()), broker)
    address = None if no_console else _console_address(console, broker, insecure)
    run_up(config, UpOptions(offer, until_delivered, deadline, output, pace, compact, address))


def _console_address(text: str | None, broker: DefaultBroker | None, insecure: bool) -> Address:
    """Return the web console's listen address.

    By default it uses the same host as the default broker (`--listen`), because the console's access token protects it
    like a login.
    """
    if text is not None:
        return console_address("--console", text, insecure or bool(broker and broker.is_public))
    default = console_address("--console", DEFAULT_ADDRESS, insecure)
    return default._replace(host=broker.host) if broker else default


serve = typer.Typer(no_args_is_help=True, help="Run a single service in the foreground.")

ConfigOption = Annotated[
    Path | None,
    typer.Option(
        "--config",
        metavar="DIR",
        help="Instead of -f, read the initial configuration from the files `revision` and `document` that the "
        "operator mounts in this directory. Later configurations arrive through the Apply call.",
    ),
]
HttpOption = Annotated[
    str,
    typer.Option("--http", metavar="HOST:PORT", help="Override the address for health checks and metrics."),
]
EndpointsOption = Annotated[
    float,
    duration_option(
        "--drain-endpoints", "At shutdown: time to keep serving while load balancers remove this endpoint."
    ),
]
CallsOption = Annotated[
    float,
    duration_option("--drain-calls", "At shutdown: time to wait for active calls."),
]
TotalOption = Annotated[
    float,
    duration_option(
        "--drain-total",
        "Timeout for the shutdown. The process exits at most 4 s after this timeout, even if a step hangs.",
    ),
]


@serve.callback()
def group() -> None:
    """Run a single service in the foreground."""


def _add(title: str, example: str, *, uses_redis: bool = True) -> None:
    """Register the `serve` subcommand of a service kind. Without `uses_redis` it has no --redis option."""
    name_help = f"Name of the {title}, if there are several. Use NAMESPACE/NAME if it is ambiguous or with --config."

    def run(
        files: AnyFilesOption = None,
        config: ConfigOption = None,
        name: Annotated[str, typer.Option("--name", help=name_help)] = "",
        data: DataOption = Path(".forebay"),
        redis: RedisOption = "",
        tls: TlsOption = None,
        insecure: InsecureOption = False,
        require_login: RequireLoginOption = None,
        operator: OperatorOption = "",
        traces: TracesOption = "",
        http: HttpOption = "",
        drain_endpoints: EndpointsOption = 0.0,
        drain_calls: CallsOption = 10.0,
        drain_total: TotalOption = 25.0,
    ) -> None:
        drain = DrainSettings(drain_endpoints, drain_calls, drain_total)
        hosting = HostOptions(data, tls, insecure, operator, traces, drain, http, require_login=require_login)
        _serve(KINDS[title], hosting, files, config, name, redis)

    # Typer derives the options from the signature.
    signature = inspect.signature(run)
    applies = {"redis": uses_redis, "require_login": title == "Store"}
    options = [option for option in signature.parameters.values() if applies.get(option.name, True)]
    run.__signature__ = signature.replace(parameters=options)  # type: ignore[attr-defined]
    description = f"""Run one {title} from manifest files or from a pod's mounted configuration.

    Send SIGHUP or run `forebay apply` to apply changes to the files. SIGTERM or Ctrl-C shuts down gracefully.
    """
    epilog = f"Example: `forebay serve {title.lower()} -f /etc/forebay --name {example} --data /var/lib/forebay`"
    serve.command(title.lower(), help=inspect.cleandoc(description), epilog=epilog)(run)


_add("Store", "main", uses_redis=False)
_add("Outfeed", "hub")
_add("Announcer", "lan")
_add("Router", "chat")
_add("ConduitNode", "press")
_add("Shovel", "archive", uses_redis=False)


def _serve(
    kind: ServiceKind, hosting: HostOptions, files: list[Path] | None, config: Path | None, name: str, redis: str
) -> None:
    if files and not config:
        run_serve(ServiceGroupConfig(hosting, files, redis), kind, name)
    elif config and not files:
        run_pod(hosting, kind, config, name)
    else:
        raise InputError("specify exactly one of -f and --config")
