"""Implements `forebay store publish`: reads bodies from arguments, files or standard input and publishes them."""

import asyncio
import codecs
import os
import shlex
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

from forebay.cli.blocking_input import check_readable, in_daemon_thread, open_input, read_input
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_listing
from forebay.cli.store.login import connect
from forebay.cli.store.progress import showing_progress
from forebay.cli.terminal import echo
from forebay.client import (
    Message,
    NotFoundError,
    NotStoredError,
    PublishCounts,
    Publisher,
    ServiceError,
    Store,
    make_message,
)
from forebay.client.store.publish_window import MAX_MESSAGE_BYTES
from forebay.common.plurals import Count
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb

READ_BYTES = 256 * 1024
BODY_REMEDY = "The arguments after the routing key are files. To publish text, write --body before it."


@dataclass(frozen=True)
class MessageTemplate:
    """The attributes shared by all messages of one command."""

    address: str
    headers: Mapping[str, str] = field(default_factory=dict)
    ttl: float | None = None
    """Time to live in seconds; if None, only the queue's TTL applies."""
    priority: int = 0
    transient: bool = False
    exchange: str | None = None
    delay: float | None = None
    retain: bool = False
    message_id: str = ""

    def build(self, body: bytes) -> Message:
        """Return a message with this body."""
        return make_message(
            self.address,
            body,
            headers=self.headers,
            ttl=self.ttl,
            priority=self.priority,
            transient=self.transient,
            retain=self.retain,
            exchange=self.exchange,
            delay=self.delay,
            message_id=self.message_id,
        )


@dataclass(frozen=True)
class PublisherIdentity:
    """The publisher name and first sequence number by which the Store recognizes duplicate messages."""

    publisher: str = ""
    """The publisher's name, or an empty string for a random name."""
    first: int = 1


def parse_headers(texts: Sequence[str]) -> dict[str, str]:
    """Parse `NAME=VALUE` arguments. Raises `InputError`."""
    return dict(_header(text) for text in texts)


def _header(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not name or not equals:
        raise InputError(f"--header {text}: expected NAME=VALUE, e.g. kind=order")
    return name, value


async def read_batches(
    bodies: Sequence[str], paths: Sequence[Path], lines: bool, remedy: str = BODY_REMEDY, *, keep_blank: bool = False
) -> AsyncIterator[list[bytes]]:
    """Yield the message bodies to publish, in batches.

    The literal `bodies` come first. Each file then gives one body, or one per line with `lines`. Blank lines are
    skipped and counted, unless `keep_blank` is set. Raises `OSError` or `CliError`. `remedy` is the advice shown for a
    file that does not exist.
    """
    if keep_blank and not lines:
        raise InputError("--keep-blank-lines needs --lines", "Add --lines, or omit --keep-blank-lines.")
    # A mistyped path must not leave the earlier messages published.
    await asyncio.to_thread(check_readable, paths, remedy)
    if bodies:
        yield [body.encode(errors="surrogateescape") for body in bodies]
    for path in paths:
        if lines:
            batches = _line_batches(path)
            skipped = 0
            while batch := await in_daemon_thread(partial(next, batches, [])):
                kept = batch if keep_blank else list(filter(bytes.strip, batch))
                skipped += len(batch) - len(kept)
                if kept:
                    yield kept
            if skipped:
                echo(f"{path}: skipped {Count(skipped, 'blank line')}. See --keep-blank-lines.", err=True)
        else:
            yield [_checked(await read_input(path, MAX_MESSAGE_BYTES + 1), path)]


def _line_batches(path: Path) -> Iterator[list[bytes]]:
    """Read a file or pipe, and yield its lines in batches, without line endings.

    Each batch has the lines that one read has completed, so that no line waits for later input.
    """
    rest = bytearray()
    with open_input(path) as file:
        first = file.readline(READ_BYTES).removeprefix(codecs.BOM_UTF8)
        if first.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            raise InputError(f"{path} is UTF-16, whose lines cannot be split as bytes", "Save it as UTF-8.")
        for data in chain([first], iter(partial(file.read1, READ_BYTES), b"")):
            start, *lines = data.split(b"\n")
            rest += start
            _checked(rest, path)
            if lines:
                yield [line.removesuffix(b"\r") for line in (bytes(rest), *lines[:-1])]
                rest = bytearray(lines[-1])
    if rest:
        yield [bytes(rest).removesuffix(b"\r")]


def _checked[B: (bytes, bytearray)](body: B, path: Path) -> B:
    if len(body) > MAX_MESSAGE_BYTES:
        raise InputError(f"{path}: a message exceeds the limit of any store, {MAX_MESSAGE_BYTES} bytes", "Split it.")
    return body


async def publish_messages(
    template: MessageTemplate,
    batches: AsyncIterator[list[bytes]],
    identity: PublisherIdentity,
    address: str,
    tls: Path | None,
    retry_timeout: float,
    output: Output,
    reads_stdin: bool = False,
    wait_for_room: bool = False,
) -> None:
    """Publish messages and print the outcome counts, also after an error or Ctrl-C.

    Raises `IncompleteError` if any was not stored.
    """
    async with connect(address, tls, retry_timeout=retry_timeout) as store:
        publisher = store.publisher(identity.publisher, identity.first, wait_for_room=wait_for_room)
        progress = showing_progress(
            lambda: f"{publisher.counts.confirmed} confirmed", typing=reads_stdin and os.isatty(0)
        )
        try:
            async with progress, publisher:
                await _send_all(publisher, template, batches)
        except NotStoredError as error:
            _print_outcomes(publisher, str(error), output)
            remedy = _how_to_continue(publisher, identity.first) if error.confirm.full else ""
            if error.confirm.outcome == pb.OUTCOME_UNROUTED:
                remedy = await _routing_remedy(store, template)
            raise IncompleteError(str(error), remedy) from error
        except (Exception, asyncio.CancelledError) as error:
            if sent := publisher.next_number - identity.first:
                _print_outcomes(publisher, str(error) or "interrupted", output)
                echo(_describe_progress(publisher, sent, identity.first), err=True)
            raise
    _print_outcomes(publisher, "", output)


async def _routing_remedy(store: Store, template: MessageTemplate) -> str:
    """Return advice for the user about a published message that was routed to no queue.

    If a queue is named like the routing key, the advice says how to publish directly to that queue.
    """
    host, exchange = split(template.exchange or "")
    queue = qualify(host, template.address)
    listing = "`forebay store bindings` lists what the queues receive."
    try:
        await store.queue(queue)
    except NotFoundError:
        if exchange not in ("", "amq.topic"):
            return listing
        return f"{listing} To create one for this routing key: forebay store declare-queue {shlex.quote(queue)}"
    except ServiceError:
        return listing
    return f"{queue} is a queue. To publish directly to it, use --exchange {shlex.quote(qualify(host, ''))}. {listing}"


async def _send_all(publisher: Publisher, template: MessageTemplate, batches: AsyncIterator[list[bytes]]) -> None:
    try:
        async for batch in batches:
            await publisher.send([template.build(body) for body in batch])
    except InputError, OSError:
        # Wait for the messages that were read before the error, so that the counts include them.
        await publisher.settled(publisher.next_number - 1)
        raise


def _describe_progress(publisher: Publisher, sent: int, first: int) -> str:
    if not publisher.has_connected:
        return "No message was sent."
    counts = publisher.counts
    text = f"{Count(counts.confirmed + counts.duplicate, 'message was', 'messages were')} confirmed."
    if unknown := sent - sum(outcome_counts(counts).values()):
        text += f" The last {Count(unknown, 'that was', 'that were')} read may or may not be stored."
    return f"{text} {_how_to_continue(publisher, first)}"


def _how_to_continue(publisher: Publisher, first: int) -> str:
    options = shlex.join(["--publisher", publisher.name, *(["--first", str(first)] if first != 1 else [])])
    return f"To continue without duplicates, publish the same input with {options}."


def _print_outcomes(publisher: Publisher, problem: str, output: Output) -> None:
    counts = outcome_counts(publisher.counts)
    if output is Output.JSON:
        print_json(counts | {"publisher": publisher.name, "problem": problem})
    else:
        print_listing([f">{name}" for name in counts], [tuple(counts.values())])


def outcome_counts(counts: PublishCounts) -> dict[str, Any]:
    """Return the number of messages for each outcome."""
    return {
        "confirmed": counts.confirmed,
        "duplicate": counts.duplicate,
        "unrouted": counts.unrouted,
        "refused": counts.refused,
    }
