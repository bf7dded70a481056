"""Command and option definitions of `forebay conduit`."""

from collections.abc import Coroutine
from pathlib import Path
from typing import Annotated, Any

import typer

from forebay.cli.conduit.choices import CongestionChoice, KindChoice, ModeChoice, OverflowChoice, SlowChoice
from forebay.cli.durations import duration_option
from forebay.cli.errors import InputError
from forebay.cli.options import DEFAULT_CONDUIT, ConduitAddressOption, Output, OutputOption, TlsOption
from forebay.cli.terminal import echo
lazy from forebay.cli.async_runner import run_call, run_loop
lazy from forebay.cli.conduit import subscriptions as commands
lazy from forebay.cli.conduit.bridge import BridgeOptions, run_bridge
lazy from forebay.cli.conduit.edge import edge_settings, publish_embedded, subscribe_embedded
lazy from forebay.cli.conduit.publish import PublishOptions, publish_by_service
lazy from forebay.cli.conduit.subscribe import SubscribeOptions, subscribe_by_service, subscribe_durable
lazy from forebay.cli.conduit.views import close_session, run_query, show_declarations, show_peers, watch_peers
lazy from forebay.runtime import configure_logs

HELP = """Publish and subscribe to samples, and inspect peers and declarations.

A conduit node exchanges samples with its peers over lossy networks. A sample published under a URI, such as
/plant/oven-1/temp, goes to every peer that subscribes to that URI or to a pattern such as /plant/&ast;/temp or
/plant/**.

The commands connect to a running node (`forebay serve conduitnode`). With --join, `pub` and `sub` run an embedded node
instead, like an edge device.
"""
group = typer.Typer(no_args_is_help=True, help=HELP)
subscriptions = typer.Typer(
    no_args_is_help=True,
    help="Manage durable subscriptions, which store samples in the node's Spill until they are acknowledged.",
)
group.add_typer(subscriptions, name="subscriptions")

LISTEN_HELP = "UDP address on which other nodes may connect. Port 0 picks a free port."

JoinOption = Annotated[
    list[str] | None,
    typer.Option(
        "--join",
        metavar="udp/HOST:PORT",
        help="Run an embedded node instead of using a service, and connect to this peer or multicast "
        "group, such as udp/239.255.0.1:7447. May be repeated.",
    ),
]
ListenOption = Annotated[
    str,
    typer.Option("--udp", metavar="HOST:PORT", help=f"With --join: {LISTEN_HELP}"),
]
KeyOption = Annotated[
    list[str] | None,
    typer.Option(
        "--key",
        metavar="ID=FILE",
        help="With --join: ID and file of an authentication key. The first key signs datagrams. May be repeated.",
    ),
]
DeviceOption = Annotated[
    str,
    typer.Option("--device", metavar="NAME", help="With --join and --key: connect as this device, which owns the key."),
]
UriArgument = Annotated[str, typer.Argument(metavar="URI", help="URI to publish to, such as /plant/oven-1/temp.")]
NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="Name of the subscription.")]
PatternArgument = Annotated[
    str, typer.Argument(metavar="PATTERN", help="URI or pattern, such as /plant/*/temp or /plant/**.")
]


PeersOption = Annotated[
    list[str] | None,
    typer.Option("--peer", metavar="udp/HOST:PORT", help="Conduit node to connect to. May be repeated."),
]
GroupOption = Annotated[
    str,
    typer.Option("--group", metavar="udp/GROUP:PORT", help="Multicast group to join, such as udp/239.255.0.1:7447."),
]
InterfaceOption = Annotated[
    str,
    typer.Option("--interface", metavar="ADDRESS", help="IPv4 address of the multicast interface."),
]
BridgeListenOption = Annotated[str, typer.Option("--listen", metavar="udp/HOST:PORT", help=LISTEN_HELP)]
KeysOption = Annotated[
    list[str] | None,
    typer.Option(
        "--key",
        metavar="ID=FILE",
        help="ID and file of an authentication key. The first key signs datagrams. May be repeated.",
    ),
]
ConnectOption = Annotated[
    list[str] | None,
    typer.Option("--connect", metavar="ENDPOINT", help="Zenoh router or peer, such as tcp/HOST:7447. May be repeated."),
]
ZenohListenOption = Annotated[
    list[str] | None,
    typer.Option(
        "--zenoh-listen",
        metavar="ENDPOINT",
        help="Endpoint on which to accept zenoh connections. May be repeated. "
        "Default with --connect: none, unless --zenoh-config is given.",
    ),
]
ModeOption = Annotated[
    str,
    typer.Option("--mode", metavar="MODE", help="Zenoh mode: peer or client. Default: from --zenoh-config, or peer."),
]
ZenohConfigOption = Annotated[
    Path | None,
    typer.Option("--zenoh-config", metavar="FILE", exists=True, help="Zenoh configuration file in JSON5."),
]
ToZenohOption = Annotated[
    list[str] | None,
    typer.Option("--to-zenoh", metavar="PATTERN", help="URIs to forward to zenoh. Default: all. May be repeated."),
]
FromZenohOption = Annotated[
    list[str] | None,
    typer.Option(
        "--from-zenoh",
        metavar="PATTERN",
        help="URIs to forward from zenoh. Default: all. May be repeated.",
    ),
]
PrefixOption = Annotated[
    str, typer.Option("--prefix", metavar="KEY", help="Prefix of the zenoh keys, such as site/one.")
]
NetworkOption = Annotated[
    str,
    typer.Option(
        "--network",
        metavar="NAME",
        help="Name of the conduit network. To prevent loops, bridges with the same name ignore each other's samples.",
    ),
]


@group.callback()
def conduit() -> None:
    """Publish and subscribe to samples, and inspect peers and declarations."""


@group.command(epilog="Example: `forebay conduit bridge --peer udp/press:7448 --connect tcp/zenoh:7447`")
def bridge(
    peer: PeersOption = None,
    group: GroupOption = "",
    interface: InterfaceOption = "0.0.0.0",  # noqa: S104 the kernel picks the interface
    listen: BridgeListenOption = "",
    key: KeysOption = None,
    connect: ConnectOption = None,
    zenoh_listen: ZenohListenOption = None,
    mode: ModeOption = "",
    zenoh_config: ZenohConfigOption = None,
    to_zenoh: ToZenohOption = None,
    from_zenoh: FromZenohOption = None,
    prefix: PrefixOption = "",
    network: NetworkOption = "conduit",
) -> None:
    """Forward samples between conduit nodes and zenoh 1.x applications until Ctrl-C.

    The URI /plant/oven maps to the key plant/oven. Requires the zenoh extra. While zenoh is unavailable, samples for it
    are dropped and counted, so conduit nodes are not blocked.
    """
    configure_logs("info")
    everything = ["/**"]
    options = BridgeOptions(
        network=network,
        outward=to_zenoh or everything,
        inward=from_zenoh or everything,
        prefix=prefix,
        listen=listen,
        group=group,
        interface=interface,
        peers=peer or [],
        file=zenoh_config,
        mode=mode,
        connect=connect or [],
        zenoh_listen=zenoh_listen or [],
        keys=key or [],
    )
    run_loop(run_bridge(options))


@group.command(epilog="Example: `forebay conduit pub /plant/oven-1/temp 181.5 182.0`")
def pub(
    uri: UriArgument,
    samples: Annotated[
        list[str] | None, typer.Argument(metavar="[SAMPLE]...", help="Samples to publish in order, as UTF-8 text.")
    ] = None,
    file: Annotated[
        list[Path] | None,
        typer.Option(
            "--file", metavar="PATH", help="Publish a file as one sample; - is standard input. May be repeated."
        ),
    ] = None,
    lines: Annotated[
        bool,
        typer.Option(
            "--lines",
            help="Publish each line of the files as a sample. Blank lines are skipped.",
        ),
    ] = False,
    keep_blank_lines: Annotated[
        bool, typer.Option("--keep-blank-lines", help="With --lines: also publish lines that are empty or only spaces.")
    ] = False,
    unreliable: Annotated[
        bool, typer.Option("--unreliable", help="Send without acknowledgements. Samples may be lost.")
    ] = False,
    conduit: Annotated[
        int,
        typer.Option(
            "--conduit",
            metavar="NUMBER",
            min=0,
            help="Index of the multicast stream to use. Each has its own ordering and window.",
        ),
    ] = 0,
    congestion: Annotated[
        CongestionChoice | None,
        typer.Option(
            "--congestion",
            help="Policy when the transmit window is full. `block`: wait. `drop`: drop the samples. `error`: "
            "refuse them. `spill`: queue them in the node's Spill. Default: the node's policy.",
        ),
    ] = None,
    deadline: Annotated[
        float | None,
        duration_option("--deadline", "Maximum wait while the transmit window is full; 0 is unlimited."),
    ] = None,
    switching: Annotated[
        bool, typer.Option("--switching", help="Send by unicast instead of multicast while only one peer subscribes.")
    ] = False,
    history: Annotated[
        int,
        typer.Option(
            "--history", metavar="NUMBER", min=0, help="Number of recent samples to retain for late subscribers."
        ),
    ] = 0,
    wait: Annotated[
        float,
        duration_option("--wait", "With --join or --durable: maximum wait for a subscriber."),
    ] = 10.0,
    durable: Annotated[
        bool, typer.Option("--durable", help="Fail unless a durable subscription has stored the samples.")
    ] = False,
    join: JoinOption = None,
    listen: ListenOption = "",
    key: KeyOption = None,
    device: DeviceOption = "",
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Publish samples and print the outcome. Exits with status 1 if any were not accepted or may not have arrived.

    The command waits up to 30 seconds for the subscribers to acknowledge the samples. Without --durable, it does not
    wait if some were queued in the Spill. Samples without subscribers count as accepted and as unmatched. Samples count
    as lost if a durable subscription does not receive them because its node is unreachable.
    """
    if durable and unreliable:
        raise InputError("--durable needs acknowledgements", "Omit --unreliable.")
    reliable = True if durable else False if unreliable else None
    reads_stdin = Path("-") in (file or [])
    options = PublishOptions(
        uri, reliable, conduit, congestion, deadline, switching, history, durable, wait, reads_stdin
    )
    source = options.source(samples or [], file or [], lines=lines, keep_blank=keep_blank_lines)
    _check_device(device, join, key)
    _warn_without_join(device, join, key)
    if join:
        _run(publish_embedded(options, source, edge_settings(listen, join, key or [], device), output))
    else:
        _run(publish_by_service(options, source, address, tls, output))


@group.command(epilog="Example: `forebay conduit sub '/plant/**' --limit 10`")
def sub(
    pattern: PatternArgument,
    limit: Annotated[
        int | None,
        typer.Option(
            "--limit", metavar="NUMBER", min=1, help="Exit after this many samples. Default: run until Ctrl-C."
        ),
    ] = None,
    history: Annotated[
        int,
        typer.Option(
            "--history", metavar="NUMBER", min=0, help="First request this many retained samples per resource."
        ),
    ] = 0,
    mode: Annotated[
        ModeChoice,
        typer.Option(
            "--mode", help="`push`: receive samples as they are published. `pull`: request buffered samples once."
        ),
    ] = ModeChoice.PUSH,
    slow: Annotated[
        SlowChoice | None,
        typer.Option(
            "--slow",
            help="Policy when this command reads too slowly. `drop`: drop and count the oldest samples. "
            "`hold`: make publishers wait, which also delays other subscribers. `end`: exit with an error. "
            "Default: `hold`, and `end` after 30 seconds without reading. With `--join`, publishers always wait.",
        ),
    ] = None,
    durable: Annotated[
        str,
        typer.Option(
            "--durable",
            metavar="NAME",
            help="Read the durable subscription of this name, and acknowledge each sample once it is printed. "
            "Create it first with `subscriptions create`.",
        ),
    ] = "",
    raw: Annotated[
        bool, typer.Option("--raw", help="Print only each payload and a line feed, byte for byte unless to a terminal.")
    ] = False,
    join: JoinOption = None,
    listen: ListenOption = "",
    key: KeyOption = None,
    device: DeviceOption = "",
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Print samples as they arrive, each with its URI and the ID of the publishing peer."""
    wanted = SubscribeOptions(pattern, limit, history, mode, slow, raw)
    _warn_without_join(device, join, key)
    if durable:
        _run(subscribe_durable(wanted, durable, address, tls, output, embedded=bool(join)))
    elif join:
        _run(subscribe_embedded(wanted, edge_settings(listen, join, key or [], device), output))
    else:
        _run(subscribe_by_service(wanted, address, tls, output))


@group.command(epilog="Example: `forebay conduit peers --watch`")
def peers(
    watch: Annotated[bool, typer.Option("--watch", help="Print peer connects and disconnects until Ctrl-C.")] = False,
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show the node's status and its connected peers."""
    _run((watch_peers if watch else show_peers)(address, tls, output))


@group.command(epilog="Example: `forebay conduit declarations /plant --kind subscriber`")
def declarations(
    prefix: Annotated[str, typer.Argument(metavar="[PREFIX]", help="Show only URIs with this prefix.")] = "",
    kind: Annotated[KindChoice | None, typer.Option("--kind", help="Show only entries of this kind.")] = None,
    peer: Annotated[
        str,
        typer.Option("--peer", metavar="ID", help="Show only the entries of this peer ID, or the node's own."),
    ] = "",
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the resources, publishers, subscribers and other entries that the node and its peers have declared."""
    _run(show_declarations(prefix, kind, peer, address, tls, output))


@group.command(epilog="Example: `forebay conduit query '/plant/*/recipe' --deadline 2`")
def query(
    pattern: PatternArgument,
    payload: Annotated[str, typer.Argument(metavar="[QUESTION]", help="Query payload, as UTF-8 text.")] = "",
    deadline: Annotated[float, duration_option("--deadline", "Maximum wait for replies.", low=0.001, high=300)] = 10.0,
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Query all peers and print their replies. Exits with status 1 if a peer did not reply."""
    _run(run_query(pattern, payload, deadline, address, tls, output))


@group.command(epilog="Example: `forebay conduit close udp/192.0.2.7:7448`")
def close(
    peer: Annotated[
        str,
        typer.Argument(metavar="PEER", help="Peer ID or address, as shown by `forebay conduit peers`."),
    ],
    reason: Annotated[str, typer.Option("--reason", metavar="TEXT", help="Reason to report in the peer event.")] = "",
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
) -> None:
    """Close the session with a peer. A peer that is still looking for nodes reconnects soon afterwards.

    If a peer is gone for good, pass its ID so that publishers stop waiting for its durable subscriptions.
    """
    _run(close_session(peer, reason, address, tls))


@subscriptions.command("create", epilog="Example: `forebay conduit subscriptions create archive '/plant/**'`")
def create_subscription(
    name: NameArgument,
    pattern: PatternArgument,
    max_samples: Annotated[
        int | None,
        typer.Option(
            "--max-samples",
            metavar="NUMBER",
            min=0,
            max=10_000_000,
            help="Maximum unacknowledged samples. 0 removes this limit.",
        ),
    ] = None,
    max_bytes: Annotated[
        str,
        typer.Option(
            "--max-bytes",
            metavar="SIZE",
            help="Maximum size of the unacknowledged payloads. 0 removes this limit.",
        ),
    ] = "",
    max_stored_bytes: Annotated[
        str,
        typer.Option(
            "--max-stored-bytes",
            metavar="SIZE",
            help="Maximum size in Redis, where a compaction makes room for more samples. 0 removes this limit. "
            "Default for a new subscription without --max-bytes: 64MiB.",
        ),
    ] = "",
    overflow: Annotated[
        OverflowChoice | None,
        typer.Option(
            "--overflow",
            help="Policy when a limit is reached. `block`: apply backpressure to the senders. `drop-oldest`: "
            "drop and count the oldest samples. Default for a new subscription: block.",
        ),
    ] = None,
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Create a durable subscription, or change its limits. Read it with `forebay conduit sub --durable`."""
    _run(
        commands.create_subscription(
            name, pattern, max_samples, max_bytes, max_stored_bytes, overflow, address, tls, output
        )
    )


@subscriptions.command("list", epilog="Example: `forebay conduit subscriptions list`")
def list_subscriptions(
    address: ConduitAddressOption = DEFAULT_CONDUIT, tls: TlsOption = None, output: OutputOption = Output.TABLE
) -> None:
    """List the durable subscriptions and their backlogs."""
    _run(commands.list_subscriptions(address, tls, output))


@subscriptions.command("show", epilog="Example: `forebay conduit subscriptions show archive`")
def show_subscription(
    name: NameArgument,
    address: ConduitAddressOption = DEFAULT_CONDUIT,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show a durable subscription's settings and backlog."""
    _run(commands.show_subscription(name, address, tls, output))


@subscriptions.command("delete", epilog="Example: `forebay conduit subscriptions delete archive`")
def delete_subscription(
    name: NameArgument, address: ConduitAddressOption = DEFAULT_CONDUIT, tls: TlsOption = None
) -> None:
    """Delete a durable subscription and its unacknowledged samples."""
    _run(commands.delete_subscription(name, address, tls))


def _run(command: Coroutine[Any, Any, None]) -> None:
    run_call(command)


def _check_device(device: str, join: list[str] | None, keys: list[str] | None) -> None:
    if device and not (join and keys):
        raise InputError("--device needs --join and --key", "Add them, or omit --device to call the service.")


def _warn_without_join(device: str, join: list[str] | None, keys: list[str] | None) -> None:
    if (device or keys) and not join:
        option = "--device" if device else "--key"
        echo(f"Warning: {option} is ignored without --join, so this command has the service's rights", err=True)
