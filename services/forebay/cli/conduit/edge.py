"""Implements `pub` and `sub` with `--join`, which run an embedded node instead of calling a service."""

import asyncio
import re
from codecs import BOM_UTF8
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from ipaddress import IPv4Address
from math import inf

from forebay.api.v1alpha1.conduitnode import DEVICE_NAME
from forebay.cli.conduit.bridge import as_input_error, parse_key
from forebay.cli.conduit.choices import CongestionChoice, ModeChoice, SlowChoice
from forebay.cli.conduit.publish import PublishCounts, PublishOptions, wait_for_subscribers
from forebay.cli.conduit.subscribe import SamplePrinter, SubscribeOptions
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.terminal import echo
from forebay.client.conduit import ConduitNodeSettings, Congestion, ExpiredError, Node, Publisher
from forebay.client.conduitservice import PublishResult
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent
from forebay.protocols.conduit.errors import ConduitError, WindowFullError
from forebay.protocols.conduit.session.events import PeerChange, PeerEvent


def edge_settings(listen: str, join: Sequence[str], keys: Sequence[str], device: str = "") -> ConduitNodeSettings:
    """Build the node settings from `--udp`, `--join`, `--key` and `--device`. Raises `InputError`, `OSError`."""
    groups = [endpoint for endpoint in join if _is_group(endpoint)]
    if len(groups) > 1:
        raise InputError("--join specifies several multicast groups", "A node can join only one group.")
    peers = tuple(endpoint for endpoint in join if endpoint not in groups)
    group, known = groups[0] if groups else None, dict(map(parse_key, keys))
    if device:
        if not re.fullmatch(DEVICE_NAME, device):
            raise InputError(f"invalid --device {device!r}", "Use 1 to 16 letters, digits, '_' and '-'.")
        known = {number: _device_key(key) for number, key in known.items()}
    return as_input_error(
        lambda: ConduitNodeSettings(
            f"udp/{listen}" if listen else None,
            group,
            peers=peers,
            peer_id=device.encode(),
            keys=known,
            wait_for_network=True,
        )
    )


def _device_key(content: bytes) -> bytes:
    """Return the key from the content of a device's key file, without a byte order mark or surrounding whitespace."""
    # `--device` also works with a shared key, which may be binary.
    return content.removeprefix(BOM_UTF8).strip()


def _joining_remedy(settings: ConduitNodeSettings) -> str:
    """Return advice on which options to check if no conduit peer answers.

    The advice covers the keys, because a node does not answer a peer whose key it rejects.
    """
    if not settings.keys:
        return "Check --join, and add --key if the node has keys."
    if settings.peer_id:
        return "Check --join, and that the node lists the name in --device with the key in --key, which must be UTF-8."
    remedy = "Check --join and --key, and add --device if the key is a device's."
    if any(key.endswith(b"\n") or key.startswith(BOM_UTF8) for key in settings.keys.values()):
        remedy += " The key file has a final line break or a byte order mark, which counts as part of a shared key."
    return remedy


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


@asynccontextmanager
async def _embedded_node(
    settings: ConduitNodeSettings, on_peer: Callable[[PeerEvent], object] | None = None
) -> AsyncIterator[Node]:
    """Run a conduit node in this process for the duration of the `async with` block, and yield it.

    If the node has a device identity (`--device`) and a peer refuses one of its declarations, the block is interrupted
    with `InputError`.
    """
    refusals: list[DeclarationEvent] = []
    interruption = asyncio.timeout(None)
    is_running = True

    def on_declaration(event: DeclarationEvent) -> None:
        if is_running and event.change is DeclarationChange.REFUSED and not (event.peer_id or refusals):
            refusals.append(event)
            interruption.reschedule(0)

    try:
        async with (
            interruption,
            Node(settings, on_peer=on_peer, on_declaration=on_declaration if settings.peer_id else None) as node,
        ):
            try:
                yield node
            finally:
                is_running = False
    except TimeoutError, ConduitError:
        if not refusals:
            raise
    if refusals:
        raise InputError(f"{refusals[0].uri} was refused: {refusals[0].reason}", "Use a URI within its rights.")


async def subscribe_embedded(options: SubscribeOptions, settings: ConduitNodeSettings, output: Output) -> None:
    """Subscribe through an embedded node, which applies backpressure to the senders. Raises `InputError`."""
    if options.mode is ModeChoice.PULL:
        raise InputError("--mode pull needs a service", "Omit --join or --mode.")
    if options.slow in (SlowChoice.DROP, SlowChoice.END):
        raise InputError(f"--slow {options.slow} needs a service", "Omit --join or --slow.")
    printer = SamplePrinter(options, output)
    is_reading = True

    def report_gap(event: PeerEvent) -> None:
        if is_reading and event.change is not PeerChange.CONNECTED:
            echo(f"(samples may be missing: peer {event.peer_id.hex()} {event.change.value})", err=True)

    with _edge_errors(), printer.reporting_surplus():
        async with _embedded_node(settings, report_gap) as node:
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
        echo(f"(no peer is connected yet) {_joining_remedy(node.settings)}", err=True)


async def publish_embedded(
    options: PublishOptions,
    source: AsyncIterator[list[bytes]],
    settings: ConduitNodeSettings,
    output: Output,
) -> None:
    """Publish through an embedded node. Raises `InputError`, `IncompleteError`."""
    if options.congestion is CongestionChoice.SPILL:
        raise InputError("--congestion spill needs a service", "Omit --join, or choose another congestion policy.")
    counts = PublishCounts()
    with _edge_errors():
        async with _embedded_node(settings) as node:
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
            async with counts.showing_progress(options):
                async for samples in source:
                    for sample in samples:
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
    """Wait until the publisher has a subscriber that can receive its samples.

    Raises `InputError` or `IncompleteError` on timeout.
    """

    async def check() -> str:
        return publisher.obstacle(durable=options.durable)

    obstacle = await wait_for_subscribers(check, options.wait_seconds)
    if not (publisher.matched or node.peers):
        remedy = f"{_joining_remedy(node.settings)} On a slow network, increase --wait."
        raise InputError(f"no peer was found within {options.wait_seconds:g} s", remedy)
    if not publisher.matched:
        found = f"none of {len(node.peers)} peers subscribed to {options.uri}"
        remedy = "Check --join, or increase --wait."
        if node.settings.peer_id:
            remedy = "Check --join and the rights of the device, or increase --wait."
        raise InputError(f"{found} within {options.wait_seconds:g} s", remedy)
    if obstacle:
        raise IncompleteError(f"nothing was published, because {obstacle}")
