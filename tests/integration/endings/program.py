"""The side of a cell that runs in the program's own process, and the journal that it shares with the test."""

import asyncio
import atexit
import inspect
import signal
import sys
import threading
import time
from dataclasses import dataclass
from enum import StrEnum, auto
from pathlib import Path

SLOW_SECONDS = 0.02
"""The time that a receiver takes for an item."""
INTERRUPTED = 128 + signal.SIGINT


class Ending(StrEnum):
    """The columns of the table."""

    RETURN = auto()
    EXIT = auto()
    """`sys.exit(0)` inside the client's block."""
    SIGTERM = auto()
    """The program's own signal handler makes it leave the block."""
    ERROR = auto()
    CTRL_C = auto()
    """Under asyncio, this is a cancellation."""
    RESTART = auto()
    """Ctrl-C, and then a second run under the same names, which ends successfully."""
    SERVICE_RESTART = auto()
    """The service stops gracefully and starts again. The program then ends successfully."""


@dataclass(frozen=True)
class Journal:
    """What has happened to each item: it was `sent`, `handled`, `kept` by the service, or `reported` as failed."""

    path: Path

    def note(self, fact: str, *items: bytes) -> None:
        with self.path.open("ab", buffering=0) as file:
            file.write(b"".join(b"%s %s\n" % (fact.encode(), item) for item in items))

    def read(self, fact: str) -> list[bytes]:
        lines = self.path.read_bytes().split(b"\n")[:-1] if self.path.exists() else []
        return [item for noted, _, item in (line.partition(b" ") for line in lines) if noted == fact.encode()]

    async def handle(self, item: bytes) -> None:
        """Be a slow receiver."""
        await asyncio.sleep(SLOW_SECONDS)
        self.note("handled", item)

    def handle_blocking(self, item: bytes) -> None:
        time.sleep(SLOW_SECONDS)
        self.note("handled", item)


@dataclass(frozen=True)
class Run:
    """One run of a program."""

    number: int
    ending: Ending
    address: str
    journal: Journal
    items: list[bytes]
    """What is to be sent during this run. No other run has the same items."""

    def mark(self, stage: str) -> None:
        self.journal.note(stage, b"%d" % self.number)

    def has_reached(self, stage: str) -> bool:
        return b"%d" % self.number in self.journal.read(stage)

    def has_handled_some(self) -> bool:
        return not set(self.items).isdisjoint(self.journal.read("handled"))

    async def receive(self) -> None:
        """Ask the test for the items, and end once the first is handled."""
        self.mark("ready")
        await _until(self.has_handled_some)
        await self.end()

    def receive_blocking(self) -> None:
        self.mark("ready")
        _block_until(self.has_handled_some)
        self.end_blocking()

    async def end(self) -> None:
        """End as the column says. Call it as the last statement in the client's block, with work in flight."""
        self._begin_to_end()
        await _until(self._may_return)

    def end_blocking(self) -> None:
        self._begin_to_end()
        _block_until(self._may_return)

    def _begin_to_end(self) -> None:
        if self.ending is Ending.SIGTERM:
            earlier = signal.signal(signal.SIGTERM, lambda *_: self.mark("released"))
            assert earlier == signal.SIG_DFL, "a library has installed a signal handler"
        self.mark("busy")
        if self.ending is Ending.EXIT:
            sys.exit(0)
        if self.ending is Ending.ERROR:
            raise RuntimeError("the program's own error")

    def _may_return(self) -> bool:
        return self.ending is Ending.RETURN or self.has_reached("released")


async def _until(condition) -> None:
    while not condition():  # noqa: ASYNC110 - another process changes it
        await asyncio.sleep(SLOW_SECONDS / 2)


def _block_until(condition) -> None:
    while not condition():
        time.sleep(SLOW_SECONDS / 2)


def main(program, run: Run) -> None:
    """Run a program in a fork as Python runs a script."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        if inspect.iscoroutinefunction(program):
            asyncio.run(program(run))
        else:
            program(run)
    except KeyboardInterrupt as error:
        sys.last_value = error
        sys.exit(INTERRUPTED)
    except Exception as error:
        sys.last_value = error
        raise
    finally:
        threading._shutdown()
        atexit._run_exitfuncs()
