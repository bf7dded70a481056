"""Implements `pub` and `sub` with `--join`, which run an embedded node instead of calling a service."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager
from ipaddress import IPv4Address
from math import inf

from forebay.cli.conduit.bridge import as_input_error, parse_key
from forebay.cli.conduit.choices import CongestionChoice, ModeChoice
from forebay.cli.conduit.publish import PublishCounts, PublishOptions, wait_for_subscribers
from forebay.cli.conduit.subscribe import SamplePrinter, SubscribeOptions
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.terminal import echo
from forebay.client.conduit import ConduitNodeSettings, Congestion, ExpiredError, Node, Publisher
from forebay.client.conduitservice import PublishResult
from forebay.protocols.conduit.errors import ConduitError, WindowFullError
from forebay.protocols.conduit.session.events import PeerChange, PeerEvent


def edge_settings(listen: str, join: Sequence[str], keys: Sequence[str]) -> ConduitNodeSettings:
    """Build the node settings from `--udp`, `--join` and `--key`. Raises `InputError`, `OSError`."""
    groups = [endpoint for endpoint in join if _is_group(endpoint)]
    if len(groups) > 1:
        raise InputError("--join specifies several multicast groups", "A node can join only one group.")
    peers = tuple(endpoint for endpoint in join if endpoint not in groups)
    group, known = groups[0] if groups else None, dict(map(parse_key, keys))
    return as_input_error(
        lambda: ConduitNodeSettings(f"udp/{listen}", group, peers=peers, keys=known, wait_for_network=True)
    )


def _is_group(endpoint: str) -> bool:
    try:
        return IPv4Address(endpoint.removeprefix("udp/").partition(":")[0]).is_multicast
    except ValueError:
        return False


@contextmanager
def _edge_errors() -> Iterator[None]:
    """Convert the errors of an embedded node to `InputError`."""
    try:
        yield
    except ConduitError as error:
        raise InputError(str(error)) from error
    except OSError as error:
        raise InputError(
            f"the node cannot listen: {error.strerror or error}", "Choose another address with --udp."
        ) from error


async def subscribe_embedded(options: SubscribeOptions, settings: ConduitNodeSettings, output: Output) -> None:
    """Subscribe through an embedded node, which applies backpressure to the senders. Raises `InputError`."""
    if options.mode is ModeChoice.PULL:
        raise InputError("--mode pull needs a service", "Omit --join or --mode.")
    printer = SamplePrinter(options, output)
    is_reading = True

    def report_gap(event: PeerEvent) -> None:
        if is_reading and event.change is not PeerChange.CONNECTED:
            echo(f"(samples may be missing: peer {event.peer_id.hex()} {event.change.value})", err=True)

    with _edge_errors(), printer.reporting_surplus():
        async with Node(settings, on_peer=report_gap) as node:
            timer = asyncio.get_running_loop().call_later(settings.discovery_timeout, _report_if_alone, node)
            try:
                async for delivery in node.subscribe(options.pattern, history=options.history):
                    printer.show(delivery.uri, delivery.rid, delivery.peer_id, delivery.payloads)
                    if printer.finished:
                        return
            finally:
                is_reading = False
                timer.cancel()


def _report_if_alone(node: Node) -> None:
    if not node.peers:
        echo("(no peer is connected yet: check --join and --key)", err=True)


async def publish_embedded(
    options: PublishOptions,
    source: AsyncIterator[bytes],
    settings: ConduitNodeSettings,
    output: Output,
) -> None:
    """Publish through an embedded node. Raises `InputError`, `IncompleteError`."""
    if options.congestion is CongestionChoice.SPILL:
        raise InputError("--congestion spill needs a service", "Omit --join, or choose another congestion policy.")
    counts = PublishCounts()
    with _edge_errors():
        async with Node(settings) as node:
            publisher = node.publisher(
                options.uri,
                reliable=options.reliable,
                congestion=Congestion(options.congestion or Congestion.BLOCK.value),
                deadline=options.deadline or inf,
                conduit=options.conduit,
                switching=options.switching,
                history=options.history,
            )
            await _wait_for_subscriber(node, publisher, options)
            async for sample in source:
                counts.add(await _write_sample(publisher, sample))
            await counts.confirm(node.drained())
    counts.add_totals(publisher.unmatched, publisher.lost_samples, durable=options.durable)
    counts.show(output)


async def _write_sample(publisher: Publisher, sample: bytes) -> PublishResult:
    """Write one sample and return its outcome."""
    try:
        accepted = await publisher.write([sample])
    except ExpiredError:
        return PublishResult(0, expired=1)
    except WindowFullError as error:
        return PublishResult(0, refused=1, reason="WINDOW_FULL", problem=str(error))
    return PublishResult(accepted, dropped=1 - accepted)


async def _wait_for_subscriber(node: Node, publisher: Publisher, options: PublishOptions) -> None:
    """Wait until the samples can be delivered. Raises `InputError` or `IncompleteError` on timeout."""

    async def check() -> str:
        return publisher.obstacle(durable=options.durable)

    obstacle = await wait_for_subscribers(check, options.wait_seconds)
    if not publisher.matched:
        found = f"none of {len(node.peers)} peers subscribed to {options.uri}" if node.peers else "no peer was found"
        raise InputError(f"{found} within {options.wait_seconds:g} s", "Check --join, or increase --wait.")
    if obstacle:
        raise IncompleteError(f"nothing was published, because {obstacle}")
