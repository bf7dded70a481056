"""Defines the `forebay migrate` commands, one for each kind of broker. Implementations are imported lazily."""

import math
from pathlib import Path
from typing import Annotated, Any

import typer

from forebay.cli.durations import duration_option
from forebay.cli.errors import InputError
from forebay.cli.manifests.commands import ProtectOption
from forebay.cli.options import DEFAULT_STORE, Output, OutputOption, StoreAddressOption, TlsOption
from forebay.cli.store.login import UsernameOption, logged_in
lazy from forebay.cli.async_runner import run_loop
lazy from forebay.cli.migrate.mosquitto import Job as MosquittoJob
lazy from forebay.cli.migrate.mosquitto import migrate_mosquitto
lazy from forebay.cli.migrate.rabbitmq import Job, migrate_rabbitmq, return_to_rabbitmq
lazy from forebay.migration.rabbitmq.endpoint import STORE as STORE_BROKER
lazy from forebay.migration.rabbitmq.endpoint import read_endpoint
lazy from forebay.migration.rabbitmq.survey import Selection

DEFINITIONS = "Definitions"
MESSAGES = "Messages"
SOURCE = "Connection to RabbitMQ"
STORE = "Connection to the Store"
DUPLICATES_FILE = Path("possible-duplicates.jsonl")

UrlArgument = Annotated[
    str,
    typer.Argument(
        metavar="URL",
        help="RabbitMQ's management API with the name of an administrator, as in http://admin@rabbit:15672. "
        "Put the password in RABBITMQ_PASSWORD.",
    ),
]
DryRunOption = Annotated[bool, typer.Option("--dry-run", help="Show the plan, and change nothing.")]
IdleTimeoutOption = Annotated[
    float | None,
    duration_option("--idle-timeout", "End --follow when no message has moved for this long.", panel=MESSAGES),
]
VirtualHostsOption = Annotated[
    list[str] | None,
    typer.Option(
        "--virtual-host",
        metavar="NAME",
        help="Only the queues of this virtual host. May be repeated.",
        rich_help_panel=MESSAGES,
    ),
]
QueuesOption = Annotated[
    list[str] | None,
    typer.Option(
        "--queue",
        metavar="PATTERN",
        help="Only the queues with this name or glob, such as `shop::*`. May be repeated.",
        rich_help_panel=MESSAGES,
    ),
]
DuplicatesOption = Annotated[
    Path,
    typer.Option(
        "--duplicates",
        metavar="FILE",
        dir_okay=False,
        help="Append a line to this file for each possible duplicate.",
        rich_help_panel=MESSAGES,
    ),
]
AmqpOption = Annotated[
    str,
    typer.Option(
        "--amqp",
        metavar="URL",
        help="RabbitMQ's AMQP listener, as in amqps://rabbit:5671. Default: the port that its API reports.",
        rich_help_panel=SOURCE,
    ),
]


def _file_option(name: str, description: str, panel: str) -> Any:
    return typer.Option(name, metavar="FILE", exists=True, dir_okay=False, help=description, rich_help_panel=panel)


CaFileOption = Annotated[
    Path | None, _file_option("--ca-file", "CA of RabbitMQ's certificate. Default: the system's CAs.", SOURCE)
]
CertFileOption = Annotated[
    Path | None, _file_option("--cert-file", "Client certificate to present to RabbitMQ, in PEM.", SOURCE)
]
KeyFileOption = Annotated[
    Path | None, _file_option("--key-file", "Its key, unless --cert-file holds that too.", SOURCE)
]

group = typer.Typer(no_args_is_help=True, help="Move the definitions and messages of another broker to a Store.")


@group.command(epilog="Example: `forebay migrate rabbitmq http://admin@rabbit:15672 --to broker --move`")
def rabbitmq(
    url: UrlArgument,
    dry_run: DryRunOption = False,
    to: Annotated[
        Path | None,
        typer.Option(
            "--to", metavar="DIR", help="Write the manifests there, or update them.", rich_help_panel=DEFINITIONS
        ),
    ] = None,
    name: Annotated[
        str, typer.Option("--name", metavar="NAME", help="Name of the generated Store.", rich_help_panel=DEFINITIONS)
    ] = "main",
    protect: ProtectOption = False,
    move: Annotated[
        bool, typer.Option("--move", help="Move the waiting messages to the Store.", rich_help_panel=MESSAGES)
    ] = False,
    follow: Annotated[
        bool, typer.Option("--follow", help="Like --move, and continue until Ctrl-C.", rich_help_panel=MESSAGES)
    ] = False,
    idle_timeout: IdleTimeoutOption = None,
    virtual_hosts: VirtualHostsOption = None,
    queues: QueuesOption = None,
    duplicates: DuplicatesOption = DUPLICATES_FILE,
    retry_timeout: Annotated[
        float,
        duration_option(
            "--retry-timeout", "How long --move waits for a broker that is down or a full queue.", panel=MESSAGES
        ),
    ] = 120.0,
    amqp_url: AmqpOption = "",
    ca_file: CaFileOption = None,
    cert_file: CertFileOption = None,
    key_file: KeyFileOption = None,
    address: StoreAddressOption = DEFAULT_STORE,
    tls: TlsOption = None,
    username: UsernameOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Convert the definitions of a running RabbitMQ, and move its waiting messages into the same queues of a Store.

    Run it with --to, start the Store with those manifests, and then run it with --move or --follow. A queue moves once
    it has no consumers in RabbitMQ, and is declared if the Store lacks it. A message leaves RabbitMQ only after the
    Store has confirmed it, so you can repeat the command after any failure. With --move or --follow, the exit status is
    0 only if the Store has dropped nothing, and the selected queues are known to be empty, apart from exclusive queues.
    """
    if not (dry_run or to or move or follow):
        raise InputError("there is nothing to do", "Add --dry-run, --to DIR, --move or --follow.")
    idle_seconds = _idle_seconds(idle_timeout, follow=follow)

    job = Job(
        dry_run=dry_run,
        directory=to,
        store_name=name,
        protect=protect,
        moves=(move or follow) and not dry_run,
        follows=follow,
        idle_seconds=idle_seconds,
        retry_seconds=math.inf if follow else retry_timeout,
        selection=Selection(virtual_hosts or (), queues or ()),
        duplicates=duplicates,
        output=output,
    )
    with logged_in(username, ""):
        source = read_endpoint(url, amqp_url, ca_file, cert_file=cert_file, key_file=key_file)
        run_loop(migrate_rabbitmq(source, address, tls, job))


@group.command(
    "to-rabbitmq", epilog="Example: `forebay migrate to-rabbitmq http://admin@store:15672 http://admin@rabbit:15672`"
)
def to_rabbitmq(
    store_url: Annotated[
        str,
        typer.Argument(
            metavar="STORE_URL",
            help="The Store's management listener with the name of an administrator, as in http://admin@store:15672. "
            "Put the password in FOREBAY_PASSWORD.",
        ),
    ],
    url: UrlArgument,
    dry_run: DryRunOption = False,
    follow: Annotated[bool, typer.Option("--follow", help="Continue until Ctrl-C.", rich_help_panel=MESSAGES)] = False,
    idle_timeout: IdleTimeoutOption = None,
    virtual_hosts: VirtualHostsOption = None,
    queues: QueuesOption = None,
    duplicates: DuplicatesOption = DUPLICATES_FILE,
    retry_timeout: Annotated[
        float,
        duration_option(
            "--retry-timeout", "Without --follow: how long to wait for a broker or a full queue.", panel=MESSAGES
        ),
    ] = 120.0,
    amqp_url: AmqpOption = "",
    ca_file: CaFileOption = None,
    cert_file: CertFileOption = None,
    key_file: KeyFileOption = None,
    store_amqp_url: Annotated[
        str,
        typer.Option(
            "--store-amqp",
            metavar="URL",
            help="The Store's AMQP listener, as in amqps://store:5671. Default: the port that its API reports.",
            rich_help_panel=STORE,
        ),
    ] = "",
    store_ca_file: Annotated[
        Path | None, _file_option("--store-ca-file", "CA of the Store's certificate. Default: the system's CAs.", STORE)
    ] = None,
    store_cert_file: Annotated[
        Path | None, _file_option("--store-cert-file", "Client certificate to present to the Store, in PEM.", STORE)
    ] = None,
    store_key_file: Annotated[
        Path | None, _file_option("--store-key-file", "Its key, unless --store-cert-file holds that too.", STORE)
    ] = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Move the waiting messages of a Store back into the same queues of RabbitMQ, with their properties.

    A queue moves once it has no consumers in the Store, and is declared if RabbitMQ lacks it. A message leaves the
    Store only after RabbitMQ has confirmed it, so you can repeat the command after any failure. The exit status is 0
    only if RabbitMQ has dropped nothing, and no message is left.
    """
    idle_seconds = _idle_seconds(idle_timeout, follow=follow)

    job = Job(
        dry_run=dry_run,
        moves=not dry_run,
        follows=follow,
        idle_seconds=idle_seconds,
        retry_seconds=math.inf if follow else retry_timeout,
        selection=Selection(virtual_hosts or (), queues or ()),
        duplicates=duplicates,
        output=output,
    )
    store = read_endpoint(
        store_url, store_amqp_url, store_ca_file, STORE_BROKER, cert_file=store_cert_file, key_file=store_key_file
    )
    target = read_endpoint(url, amqp_url, ca_file, cert_file=cert_file, key_file=key_file)
    run_loop(return_to_rabbitmq(store, target, job))


def _idle_seconds(idle_timeout: float | None, *, follow: bool) -> float:
    if idle_timeout is not None and not follow:
        raise InputError("--idle-timeout applies only to --follow", "Add --follow, or omit it.")
    return math.inf if idle_timeout is None else idle_timeout


@group.command(epilog="Example: `forebay migrate mosquitto /var/lib/mosquitto/mosquitto.db`")
def mosquitto(
    path: Annotated[Path, typer.Argument(metavar="FILE", help="Mosquitto's mosquitto.db, or its directory.")],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what the file holds, and load nothing.")] = False,
    manifests: Annotated[
        list[Path] | None,
        typer.Option(
            "--file",
            "-f",
            metavar="DIR",
            help="With --dry-run: load into a temporary Store with these manifests, and show what it refuses.",
        ),
    ] = None,
    allow_snapshot: Annotated[
        bool,
        typer.Option(
            "--allow-snapshot",
            help="Accept a periodic snapshot, instead of the file that Mosquitto writes when it stops.",
        ),
    ] = False,
    virtual_host: Annotated[
        str, typer.Option("--virtual-host", metavar="NAME", help="The virtual host of the devices. Default: /.")
    ] = "",
    retry_timeout: Annotated[
        float, duration_option("--retry-timeout", "How long to wait for a Store that goes down or is blocked.")
    ] = 120.0,
    address: StoreAddressOption = DEFAULT_STORE,
    tls: TlsOption = None,
    username: UsernameOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Load the retained messages, sessions, subscriptions and queued messages of a stopped Mosquitto into a Store.

    First convert mosquitto.conf with `forebay import`, rehearse with --dry-run -f DIR, and start the Store. You can
    repeat the command: it replaces no newer value, and loads nothing twice. The exit status is 1 if anything is left or
    dropped.
    """
    if manifests and not dry_run:
        raise InputError("-f applies only to --dry-run", "Add --dry-run, or omit it.")

    with logged_in(username, virtual_host):
        job = MosquittoJob(path, dry_run, allow_snapshot, retry_timeout, output, manifests or ())
        run_loop(migrate_mosquitto(address, tls, job))
