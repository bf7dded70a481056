"""Implements `forebay conduit sub`, through a service or an embedded node."""

import logging
import shlex
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.conduit.choices import ModeChoice, SlowChoice
from forebay.cli.conduit.connection import durable_client
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json_line
from forebay.cli.terminal import echo, echo_body
from forebay.client.conduitservice import ConduitClient, NotFoundError
from forebay.common.library_log import ENTRY
from forebay.common.plurals import Count
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.unmatched import UNREAD

MODES = {ModeChoice.PUSH: pb.SUBSCRIPTION_MODE_PUSH, ModeChoice.PULL: pb.SUBSCRIPTION_MODE_PULL}
SLOW = {SlowChoice.DROP: pb.SLOW_DROP, SlowChoice.HOLD: pb.SLOW_HOLD, SlowChoice.END: pb.SLOW_END}
SHORT_ID_BYTES = 8
"""Number of peer ID bytes shown in text output."""
DURABLE_DROP_CAUSE = "the subscription was full or Redis lost them"
UNREAD_LOGGERS = ("forebay.client.conduit.subscription", "forebay.client.conduitservice.subscription")


@dataclass(frozen=True)
class SubscribeOptions:
    """The subscriber options from the command line."""

    pattern: str
    limit: int | None
    history: int
    mode: ModeChoice
    slow: SlowChoice | None
    raw: bool = False


class SamplePrinter:
    """Prints samples up to the `--limit`."""

    def __init__(self, options: SubscribeOptions, output: Output) -> None:
        if options.raw and output is Output.JSON:
            raise InputError("--raw cannot be combined with --output json")
        self._left = options.limit
        self._raw = options.raw
        self._output = output
        self._missed = 0
        self._surplus = 0

    @property
    def finished(self) -> bool:
        """Whether the number of printed samples has reached `--limit`."""
        return self._left == 0

    def show(self, uri: str, rid: int, peer_id: bytes, samples: Sequence[bytes], position: int = 0) -> int:
        """Print the samples that fit within `--limit`, and return how many were printed.

        For a durable subscription, `position` is the sequence number of the first sample.
        """
        shown = samples[: self._left]
        for offset, sample in enumerate(shown):
            self._print(uri or f"#{rid}", peer_id, sample, position and position + offset)
        if self._left is not None:
            self._left -= len(shown)
        self._surplus += len(samples) - len(shown)
        return len(shown)

    @contextmanager
    def reporting_surplus(self) -> Iterator[None]:
        """Return a context that reports on exit how many samples arrived beyond `--limit`.

        Inside the context, the client library's own warning about those unread samples is suppressed.
        """
        loggers = [logging.getLogger(name) for name in UNREAD_LOGGERS]
        for logger in loggers:
            logger.addFilter(self._filter_unread)
        try:
            yield
        finally:
            for logger in loggers:
                logger.removeFilter(self._filter_unread)
        if self._surplus:
            echo(f"({Count(self._surplus, 'sample')} beyond --limit not printed)", err=True)

    def report_missed(self, missed: int, cause: str) -> None:
        """Print a notice if `missed`, the total number of dropped samples, has increased.

        With raw or JSON output, the notice goes to standard error.
        """
        if missed > self._missed:
            echo(
                f"({Count(missed - self._missed, 'sample')} dropped: {cause})",
                err=self._raw or self._output is Output.JSON,
            )
        self._missed = missed

    def _filter_unread(self, record: logging.LogRecord) -> bool:
        entry = getattr(record, ENTRY, {})
        if self.finished and entry.get("event") == UNREAD:
            self._surplus += entry["samples"]
            return False
        return True

    def _print(self, uri: str, peer_id: bytes, sample: bytes, position: int) -> None:
        if self._raw:
            echo_body(sample)
        elif self._output is Output.JSON:
            stored = {"position": position} if position else {}
            print_json_line({"uri": uri, "peer": peer_id.hex(), **stored, **sample_to_json(sample)})
        else:
            echo(uri, peer_id[:SHORT_ID_BYTES].hex(), sample.decode(errors="backslashreplace"))


def sample_to_json(sample: bytes) -> dict[str, str]:
    """Return a sample as `text`, or as `base64` if it is not valid UTF-8."""
    try:
        return {"text": sample.decode()}
    except UnicodeDecodeError:
        return {"base64": b64encode(sample).decode()}


async def subscribe_by_service(options: SubscribeOptions, address: str, tls: Path | None, output: Output) -> None:
    """Subscribe through a running service. Raises `ServiceError`."""
    printer = SamplePrinter(options, output)
    with printer.reporting_surplus():
        await _print_subscription(printer, options, address, tls)


async def _print_subscription(
    printer: SamplePrinter, options: SubscribeOptions, address: str, tls: Path | None
) -> None:
    async with (
        ConduitClient.connect(address, tls) as client,
        client.attach("forebay conduit sub", retry_timeout=0) as attachment,
    ):
        subscription = await attachment.subscribe(
            options.pattern,
            mode=MODES[options.mode],
            history=options.history,
            slow=SLOW[options.slow] if options.slow else None,
        )
        if options.mode is ModeChoice.PULL:
            await subscription.pull()
        async for delivery in subscription:
            printer.report_missed(subscription.missed, "they arrive faster than they are read")
            printer.show(delivery.uri, delivery.rid, delivery.peer_id, delivery.samples)
            if printer.finished:
                return


async def subscribe_durable(
    options: SubscribeOptions, name: str, address: str, tls: Path | None, output: Output, *, embedded: bool
) -> None:
    """Read a durable subscription, and acknowledge what has been printed. Raises `InputError`, `ServiceError`."""
    if embedded or options.history or options.mode is ModeChoice.PULL or options.slow:
        raise InputError("--durable cannot be combined with --join, --history, --mode or --slow")
    printer = SamplePrinter(options, output)
    async with durable_client(address, tls) as client:
        await _check_subscription(client, name, options.pattern)
        async with client.consume(name, timeout=0) as consumer:
            # If all samples were lost, no delivery would report it.
            printer.report_missed(consumer.dropped, DURABLE_DROP_CAUSE)
            while not printer.finished:
                deliveries = await consumer.read()
                printer.report_missed(consumer.dropped, DURABLE_DROP_CAUSE)
                for delivery in deliveries:
                    count = printer.show(
                        delivery.uri, delivery.rid, delivery.peer_id, delivery.samples, delivery.position
                    )
                    if printer.finished or delivery is deliveries[-1]:
                        await consumer.ack(delivery, count)
                        break
            await consumer.flush()


async def _check_subscription(client: ConduitClient, name: str, pattern: str) -> None:
    """Raise `InputError` unless the durable subscription exists and has this pattern."""
    try:
        status = await client.subscription(name)
    except NotFoundError:
        command = f"forebay conduit subscriptions create {shlex.join([name, pattern])}"
        raise InputError(
            f"there is no durable subscription {name!r}", f"Check --durable, or create it with `{command}`."
        ) from None
    if status.uri != pattern:
        raise InputError(
            f"the durable subscription {name!r} is for {status.uri}, not {pattern}", "Check the pattern and --durable."
        )
