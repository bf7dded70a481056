"""Runs the zenoh bridge for `forebay conduit bridge`."""

import asyncio
import signal
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

import structlog

from forebay.cli.errors import InputError
from forebay.client.conduit import ConduitNodeSettings
from forebay.common.extras import install_hint
from forebay.protocols.conduit.errors import ConduitError
lazy from forebay.client.bridge import Bridge, BridgeSettings, ZenohSettings

log = structlog.stdlib.get_logger(__name__)


class BridgeOptions(NamedTuple):
    """The command-line options of the bridge."""

    network: str
    outward: list[str]
    inward: list[str]
    prefix: str
    listen: str
    group: str
    interface: str
    peers: list[str]
    file: Path | None
    mode: str
    connect: list[str]
    zenoh_listen: list[str]
    keys: list[str]
    """Authentication keys, each as ID=FILE."""


async def run_bridge(options: BridgeOptions) -> None:
    """Run the bridge until SIGINT or SIGTERM. Raises `InputError`, `BridgeSettingError`."""
    if find_spec("zenoh") is None:
        raise InputError("zenoh is not installed", install_hint("zenoh"))
    bridge = build_bridge(options)
    task, loop = asyncio.ensure_future(bridge.run()), asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGINT, task.cancel)
    loop.add_signal_handler(signal.SIGTERM, bridge.stop)
    try:
        with suppress(asyncio.CancelledError):
            await task
    except OSError as error:
        raise InputError(
            f"the node cannot listen: {error.strerror or error}", "Choose another address with --listen."
        ) from error
    log.info("bridge stopped", **asdict(bridge.counters))


def build_bridge(options: BridgeOptions) -> Bridge:
    """Create the bridge. Raises `InputError`, `BridgeSettingError`."""
    settings = BridgeSettings(options.network, tuple(options.outward), tuple(options.inward), options.prefix)
    session = ZenohSettings(options.file, options.mode, tuple(options.connect), tuple(options.zenoh_listen))
    keys, peers = dict(map(parse_key, options.keys)), tuple(options.peers)
    node = as_input_error(
        lambda: ConduitNodeSettings(
            options.listen or None,
            options.group or None,
            options.interface,
            peers=peers,
            keys=keys,
            wait_for_network=True,
        )
    )
    return as_input_error(lambda: Bridge(settings, node, session))


def parse_key(text: str) -> tuple[int, bytes]:
    """Parse ID=FILE and return the key ID and the file's content. Raises `InputError`, `OSError`."""
    number, separator, file = text.partition("=")
    if not (separator and number.isascii() and number.isdecimal()):
        raise InputError(f"invalid --key {text}", "Specify ID=FILE, such as 1=/etc/forebay/key.")
    return int(number), Path(file).read_bytes()


def as_input_error[T](make: Callable[[], T]) -> T:
    """Return `make()`, converting an invalid node setting to `InputError`."""
    try:
        return make()
    except ConduitError as error:
        raise InputError(str(error)) from error
