"""Implements `forebay conduit sub`, through a service or an embedded node."""

from base64 import b64encode
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from forebay.cli.conduit.choices import ModeChoice, SlowChoice
from forebay.cli.conduit.edge import edge_errors
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json_line
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MODES = {ModeChoice.PUSH: pb.SUBSCRIPTION_MODE_PUSH, ModeChoice.PULL: pb.SUBSCRIPTION_MODE_PULL}
SLOW = {SlowChoice.DROP: pb.SLOW_DROP, SlowChoice.HOLD: pb.SLOW_HOLD, SlowChoice.END: pb.SLOW_END}
SHORT_ID_BYTES = 8
"""Number of peer ID bytes shown in text output."""


@dataclass(frozen=True)
class SubscribeOptions:
    """The subscriber options from the command line."""

    pattern: str
    limit: int | None
    history: int
    mode: ModeChoice
    slow: SlowChoice


class SamplePrinter:
    """Prints samples up to the `--limit`."""

    def __init__(self, options: SubscribeOptions, output: Output) -> None:
        self._left = options.limit
        self._output = output
        self._missed = 0

    def show(self, uri: str, rid: int, peer_id: bytes, samples: "list[bytes] | Any") -> bool:
        """Print samples and return whether the limit is reached."""
        for sample in samples:
            self._print(uri or f"#{rid}", peer_id, sample)
            if self._left is not None:
                self._left -= 1
                if not self._left:
                    return True
        return False

    def report_missed(self, missed: int) -> None:
        """Print a notice if the total of dropped samples has increased."""
        if missed > self._missed and self._output is Output.TABLE:
            print(f"({missed - self._missed} samples dropped: they arrive faster than they are read)", flush=True)
        self._missed = missed

    def _print(self, uri: str, peer_id: bytes, sample: bytes) -> None:
        if self._output is Output.JSON:
            print_json_line({"uri": uri, "peer": peer_id.hex(), **sample_to_json(sample)})
        else:
            text = sample.decode(errors="backslashreplace")
            print(f"{uri} {peer_id[:SHORT_ID_BYTES].hex()} {text}", flush=True)


def sample_to_json(sample: bytes) -> dict[str, str]:
    """Return a sample as `text`, or as `base64` if it is not valid UTF-8."""
    try:
        return {"text": sample.decode()}
    except UnicodeDecodeError:
        return {"base64": b64encode(sample).decode()}


async def subscribe_by_service(options: SubscribeOptions, address: str, tls: Path | None, output: Output) -> None:
    """Subscribe through a running service. Raises `ServiceError`."""
    printer = SamplePrinter(options, output)
    async with (
        ConduitClient.connect(address, tls) as client,
        client.attach("forebay conduit sub", patience=0) as attachment,
    ):
        subscription = await attachment.subscribe(
            options.pattern,
            mode=MODES[options.mode],
            history=options.history,
            slow=SLOW[options.slow],
        )
        if options.mode is ModeChoice.PULL:
            await subscription.pull()
        async for delivery in subscription:
            printer.report_missed(subscription.missed)
            if printer.show(delivery.uri, delivery.rid, delivery.peer_id, delivery.samples):
                return


async def subscribe_embedded(options: SubscribeOptions, settings: ConduitNodeSettings, output: Output) -> None:
    """Subscribe through an embedded node, which applies backpressure to the senders. Raises `InputError`."""
    if options.mode is ModeChoice.PULL:
        raise InputError("--mode pull needs a service", "Omit --join or --mode.")
    printer = SamplePrinter(options, output)
    with edge_errors():
        async with Node(settings) as node:
            async for delivery in node.subscribe(options.pattern, history=options.history):
                if printer.show(delivery.uri, delivery.rid, delivery.peer_id, delivery.payloads):
                    return
