"""Implementation of `forebay router send`, which attaches a short-lived process to send one message."""

import asyncio
import os
import secrets
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.client.router import (
    BadNameError,
    Dropped,
    Event,
    Flag,
    Message,
    Process,
    ProcessSettings,
    RegistrationError,
    Thread,
    ThreadError,
)

CONNECT_TIMEOUT = 5.0
"""Seconds to wait for the router."""
SETTINGS = ProcessSettings(patience=CONNECT_TIMEOUT)


@dataclass(frozen=True)
class SendOptions:
    """The arguments of `forebay router send`."""

    recipient: str
    name: str
    body: str
    """`-` means standard input."""
    fields: Sequence[str]
    group: bool
    urgent: bool
    ttl: int
    reply: float | None
    """Seconds to wait for a reply; None to send a one-way message."""
    sender: str

    def body_bytes(self) -> bytes:
        """Return the body, reading standard input if requested."""
        return sys.stdin.buffer.read() if self.body == "-" else self.body.encode()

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
    if options.group and options.reply is not None:
        raise InputError("--group and --reply exclude each other: a group cannot reply", "Remove one of them.")
    body, fields = options.body_bytes(), options.parsed_fields()
    dropped: list[Dropped] = []

    def on_event(_: Thread, event: Event) -> None:
        if isinstance(event, Dropped):
            dropped.append(event)

    name = options.sender or f"cli-{os.getpid()}-{secrets.token_hex(3)}"
    try:
        async with Process.connect(address, name, tls=tls, settings=SETTINGS) as process:
            thread = await process.thread(name, on_event=on_event)
            if options.reply is not None:
                reply = await thread.request(
                    options.recipient, options.name, body, fields, within=options.reply, ttl=options.ttl
                )
                _print_reply(reply, output)
                return
            _send(thread, options, body, fields)
            async with asyncio.timeout(SETTINGS.farewell):
                await process.flushed(thread)
            # Let the thread handle a drop notice before it ends.
            await asyncio.sleep(0)
    except (BadNameError, RegistrationError) as error:
        raise InputError(str(error)) from error
    except (ThreadError, TimeoutError) as error:
        raise IncompleteError(
            str(error) or "timed out waiting for a receipt: the message may have been delivered"
        ) from error
    for event in dropped:
        raise IncompleteError(f"{event.name}: {event.extra}")
    if output is Output.JSON:
        print_json({"recipient": options.recipient, "received": not options.group})
    elif not options.group:
        print(f"delivered to {options.recipient}")


def _send(thread: Thread, options: SendOptions, body: bytes, fields: dict[str, str]) -> None:
    urgent = Flag.URGENT if options.urgent else Flag.NONE
    if options.group:
        thread.multicast(options.recipient, options.name, body, fields, flags=urgent, ttl=options.ttl)
    else:
        flags = urgent | Flag.NOTIFY_DROP
        thread.send(options.recipient, options.name, body, fields, flags=flags, ttl=options.ttl)


def _print_reply(reply: Message, output: Output) -> None:
    fields = {name: value.hex() if isinstance(value, bytes) else value for name, value in reply.fields.items()}
    if output is Output.JSON:
        body = reply.body.decode(errors="replace")
        print_json({"name": reply.name, "sender": reply.sender, "fields": fields, "body": body})
        return
    print(reply.body.decode(errors="replace"))
    for name, value in fields.items():
        print(f"{name}={value}")
