"""The exceptions that public functions document, and those that some calls really raise."""

import asyncio
import inspect
import re
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from compat.surface import is_ours, public_objects
from forebay.client.conduit import ConduitNodeSettings, Node
from support.common.ports import free_port
from support.router.server import RouterServer
from support.router.threads import Inbox

SECTION = re.compile(r"^Raises:\n((?: .*\n?)+)", re.MULTILINE)
ENTRY = re.compile(r"^ {4}(\w[\w., ]*):", re.MULTILINE)
SENTENCE = re.compile(r"Raises\s+(`.*?)(?:\.\s|\.$)", re.DOTALL)
NAME = re.compile(r"\b[A-Z]\w*(?:Error|Exception)\b")
UNASSIGNED = "192.0.2.10"
"""An address for documentation, which no interface has. The nodes only bind it."""


def documented_exceptions() -> dict[str, str]:
    """Return an entry for each exception in the docstring of each public name."""
    return {f"{name} raises {error}": "documented" for name, text in _docstrings() for error in exceptions_in(text)}


def exceptions_in(docstring: str) -> set[str]:
    """Return the exceptions of a section `Raises:`, and of sentences that begin with "Raises"."""
    entries = [entry for section in SECTION.findall(docstring) for entry in ENTRY.findall(section)]
    return set(NAME.findall(" ".join([*entries, *SENTENCE.findall(docstring)])))


def _docstrings() -> Iterator[tuple[str, str]]:
    for name, value in public_objects(internal=False):
        if isinstance(value, property) or (callable(value) and is_ours(value)):
            yield name, inspect.getdoc(value) or ""
        for method in ("__enter__", "__aenter__", "__anext__") if inspect.isclass(value) else ():
            if hasattr(value, method):
                yield f"{name}.{method}", inspect.getdoc(getattr(value, method)) or ""


def raised_exceptions() -> dict[str, str]:
    """Return the built-in class of the exception that each call raises. A docstring does not say when that happens."""
    return asyncio.run(_provoke())


async def _provoke() -> dict[str, str]:
    port = free_port()
    group = f"udp/239.255.0.1:{port}"
    nodes = {
        "a missing listen address": {"listen": f"udp/{UNASSIGNED}:0"},
        "a missing TCP address": {"listen": "udp/127.0.0.1:0", "streams": f"tcp/{UNASSIGNED}:0"},
        "a missing interface": {"listen": "udp/127.0.0.1:0", "group": group, "interface": UNASSIGNED},
    }
    found = {f"Node with {problem}": await _outcome(_open, options) for problem, options in nodes.items()}
    found["Node with a port that is in use"] = await _outcome(_open_twice, {"listen": f"udp/127.0.0.1:{port}"})
    with TemporaryDirectory() as directory:
        router = RouterServer(Path(directory), "main")
        await router.start()
        try:
            found["Thread.reply to an ordinary message"] = await _outcome(_reply_to_ordinary_message, router)
        finally:
            await router.close()
    return found


async def _outcome(call: Callable[..., Awaitable[None]], argument: object) -> str:
    try:
        await call(argument)
    except (OSError, ValueError) as error:
        return "OSError" if isinstance(error, OSError) else "ValueError"
    return "nothing"


async def _open(options: dict) -> None:
    async with Node(ConduitNodeSettings(**options)):
        pass


async def _open_twice(options: dict) -> None:
    async with Node(ConduitNodeSettings(**options)):
        await _open(options)


async def _reply_to_ordinary_message(router: RouterServer) -> None:
    inbox = Inbox()
    async with router.process("one") as process:
        bob = await process.thread("bob", inbox)
        (await process.thread("alice")).send("bob", "hello")
        [message] = await inbox.wait_for_messages(1)
        bob.reply(message, "answer")
