"""Sending one message by a router, from a process that lives for as long as that takes."""

import asyncio
import os
import secrets
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.errors import InputError, UndoneError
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
"""Seconds that the router may be away."""
SETTINGS = ProcessSettings(patience=CONNECT_TIMEOUT)


@dataclass(frozen=True)
class SendOptions:
    """A message, as the command line has it."""

    recipient: str
    name: str
    body: str
    """`-`: it is read from standard input."""
    fields: Sequence[str]
    group: bool
    urgent: bool
    ttl: int
    reply: float | None
    """Seconds to wait for one; None: there is to be none."""
    sender: str

    def body_bytes(self) -> bytes:
        """The body."""
        return sys.stdin.buffer.read() if self.body == "-" else self.body.encode()

    def parsed_fields(self) -> dict[str, str]:
        """The fields by name. Raises `InputError`."""
        return dict(map(_parse_field, self.fields))


def _parse_field(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not (name and equals):
        raise InputError(f"--field {text}: give NAME=VALUE, as room=12")
    return name, value


async def send_message(options: SendOptions, address: str, tls: Path | None, output: Output) -> None:
    """Send it, and tell what became of it. Raises `InputError`, and `UndoneError` when it was dropped."""
    if options.group and options.reply is not None:
        raise InputError("--group and --reply exclude each other: nobody of a group replies", "Leave one out.")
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
            # A notice that has come is handled before the thread ends.
            await asyncio.sleep(0)
    except (BadNameError, RegistrationError) as error:
        raise InputError(str(error)) from error
    except (ThreadError, TimeoutError) as error:
        raise UndoneError(str(error) or "no receipt has come: the recipient may have it, or not") from error
    for event in dropped:
        raise UndoneError(f"{event.name}: {event.extra}")
    if output is Output.JSON:
        print_json({"recipient": options.recipient, "received": not options.group})
    elif not options.group:
        print(f"{options.recipient} has it")


def _send(thread: Thread, options: SendOptions, body: bytes, fields: dict[str, str]) -> None:
    urgent = Flag.URGENT if options.urgent else Flag.NONE
    if options.group:
        thread.multicast(options.recipient, options.name, body, fields, flags=urgent, ttl=options.ttl)
    else:
        flags = urgent | Flag.NOTIFY_DROP
        thread.send(options.recipient, options.name, body, fields, flags=flags, ttl=options.ttl)


def _print_reply(reply: Message, output: Output) -> None:
    """Print a reply."""
    fields = {name: value.hex() if isinstance(value, bytes) else value for name, value in reply.fields.items()}
    if output is Output.JSON:
        body = reply.body.decode(errors="replace")
        print_json({"name": reply.name, "sender": reply.sender, "fields": fields, "body": body})
        return
    print(reply.body.decode(errors="replace"))
    for name, value in fields.items():
        print(f"{name}={value}")
