"""Implements `forebay router send`, which connects to a router as a client just to send one message."""

import asyncio
import os
import secrets
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.blocking_input import STANDARD_INPUT, read_input
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.terminal import echo, echo_body
from forebay.client.router import (
    MAX_MESSAGE_BYTES,
    BadNameError,
    Dropped,
    DroppedError,
    Flag,
    Message,
    MessageTooLargeError,
    Process,
    ProcessSettings,
    RegistrationError,
    Thread,
    ThreadError,
)
from forebay.protocols.router.events import Event, Failure
from forebay.protocols.router.skal import DROP_SHUTDOWN

CONNECT_TIMEOUT = 5.0
"""Seconds to wait for the router."""
RECEIPT_TIMEOUT = 30.0
"""Seconds to wait for the router to report whether the message was delivered.

The report can be slow, because a newly started router waits for an unknown recipient to register.
"""
SETTINGS = ProcessSettings(retry_timeout=CONNECT_TIMEOUT)


@dataclass(frozen=True)
class SendOptions:
    """The arguments of `forebay router send`."""

    recipient: str
    name: str
    body: str
    """The message body, or `-` to read it from standard input."""
    fields: Sequence[str]
    group: bool
    urgent: bool
    ttl: int
    reply: float | None
    """Seconds to wait for a reply; None to send a one-way message."""
    sender: str
    balanced: bool = False
    handled: float | None = None
    """Seconds to wait until the recipient has finished handling the message, or None without `--handled`."""

    def check(self) -> None:
        """Raise `InputError` if options contradict each other."""
        if self.group and self.reply is not None:
            raise InputError("--group and --reply exclude each other: a group cannot reply", "Remove one of them.")
        if self.group and (self.balanced or self.handled is not None):
            raise InputError(
                "--group sends to all members, without a receipt",
                "Remove it, and use --balanced to send to one member.",
            )
        if self.reply is not None and self.handled is not None:
            raise InputError("--reply and --handled exclude each other", "Remove one of them.")

    async def body_bytes(self) -> bytes:
        """Return the body, reading standard input if requested."""
        return await read_input(STANDARD_INPUT, MAX_MESSAGE_BYTES + 1) if self.body == "-" else self.body.encode()

    def parsed_fields(self) -> dict[str, str]:
        """Return the fields by name. Raises `InputError`."""
        return dict(map(_parse_field, self.fields))


def _parse_field(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not (name and equals):
        raise InputError(f"--field {text}: expected NAME=VALUE, e.g. room=12")
    return name, value


async def send_message(options: SendOptions, address: str, tls: Path | None, output: Output) -> None:
    """Send the message and print the outcome. Raises `InputError`, or `IncompleteError` if it was dropped."""
    options.check()
    body, fields = await options.body_bytes(), options.parsed_fields()
    if len(body) > MAX_MESSAGE_BYTES:
        raise InputError(f"the body exceeds the limit of {MAX_MESSAGE_BYTES} bytes", "Split it into several messages.")
    name = options.sender or f"cli-{os.getpid()}-{secrets.token_hex(3)}"
    try:
        async with _attached(address, name, tls) as process:
            events: list[Event] = []
            thread = await process.thread(name, on_event=lambda _, event: events.append(event))
            if options.reply is not None:
                reply = await thread.request(
                    options.recipient,
                    options.name,
                    body,
                    fields,
                    timeout=options.reply,
                    ttl=options.ttl,
                    balanced=options.balanced,
                    urgent=options.urgent,
                )
                _print_reply(reply, output)
                return
            await _send(thread, options, body, fields)
            if options.group:
                await _check_broadcast(process, thread, events)
    except (BadNameError, MessageTooLargeError, RegistrationError) as error:
        raise InputError(str(error)) from error
    except (ThreadError, TimeoutError) as error:
        raise IncompleteError(
            str(error) or "timed out waiting for a receipt: the message may have been delivered"
        ) from error
    handled = options.balanced or options.handled is not None
    if output is Output.JSON:
        print_json(
            {"recipient": options.recipient, "received": not options.group} | ({"handled": True} if handled else {})
        )
    elif not options.group:
        echo(f"{'handled by' if handled else 'delivered to'} {options.recipient}")


@asynccontextmanager
async def _attached(address: str, name: str, tls: Path | None) -> AsyncIterator[Process]:
    """Connect to a router under the process name `name`, for the duration of the block.

    The connection is closed gracefully even if sending fails. Otherwise the router would report to the rest of its
    domain that this process has crashed.
    """
    failure: Exception | None = None
    async with Process.connect(address, name, tls=tls, settings=SETTINGS) as process:
        try:
            yield process
        except (BadNameError, MessageTooLargeError, ThreadError, TimeoutError) as error:
            failure = error
            process.outboxes.abandon(Failure(DROP_SHUTDOWN, "the command has stopped waiting"))
    if failure:
        raise failure


async def _send(thread: Thread, options: SendOptions, body: bytes, fields: dict[str, str]) -> None:
    urgent = Flag.URGENT if options.urgent else Flag.NONE
    if options.group:
        thread.multicast(options.recipient, options.name, body, fields, flags=urgent, ttl=options.ttl)
        return
    async with asyncio.timeout(RECEIPT_TIMEOUT if options.handled is None else options.handled):
        await thread.send_confirmed(
            options.recipient,
            options.name,
            body,
            fields,
            flags=urgent,
            ttl=options.ttl,
            balanced=options.balanced,
            handled=options.handled is not None,
        )


async def _check_broadcast(process: Process, thread: Thread, events: Sequence[Event]) -> None:
    """Wait until the router has processed a broadcast message, and raise `DroppedError` if it refused it.

    This does not prove delivery, because a router does not report a broadcast that is lost in any other way.
    """
    async with asyncio.timeout(RECEIPT_TIMEOUT):
        await process.synchronize(thread)
    for event in events:
        if isinstance(event, Dropped):
            raise DroppedError(event)


def _print_reply(reply: Message, output: Output) -> None:
    fields = {name: value.hex() if isinstance(value, bytes) else value for name, value in reply.fields.items()}
    if output is Output.JSON:
        body = reply.body.decode(errors="replace")
        print_json({"name": reply.name, "sender": reply.sender, "fields": fields, "body": body})
        return
    echo_body(reply.body)
    for name, value in fields.items():
        echo(f"{name}={value}")
