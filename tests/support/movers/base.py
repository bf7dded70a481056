"""What the contract in tests/integration/movers needs to know about a component that moves messages."""

import asyncio
from pathlib import Path
from typing import ClassVar

from forebay.common.qualified_names import qualify
from support.common.eventually import eventually
from support.movers.store import InterruptibleStore

MESSAGES = 5
ROOM = 2
"""Messages that a refusing destination still takes."""
GRACE_SECONDS = 0.2
"""Time for a faulty mover to go on without the write that is held back. A correct one passes with any value."""


class Mover:
    """One tenant's use of a mover. By default, it moves from a queue of `source` to the same queue of `target`."""

    code: ClassVar[str]
    """The path of the module or package that it tests."""
    removes: ClassVar[bool] = True
    """Whether the messages leave their source."""
    may_repeat: ClassVar[bool] = False
    """Whether the manual allows duplicates after a crash."""

    def __init__(
        self, source: InterruptibleStore, target: InterruptibleStore, directory: Path, name: str, host: str
    ) -> None:
        """The tenants of one test differ only in `host`."""
        self.source = source
        self.target = target
        self.directory = directory
        self.name = name
        self.host = host
        self.queue = qualify(host, name)
        self.bodies = [f"message {number} of {name} in {host}".encode() for number in range(MESSAGES)]

    async def load(self) -> None:
        """Put `bodies` into the source, and create the destination."""
        await self.fill_source()
        await self.accept()

    async def fill_source(self) -> None:
        await self.source.configure(self.queue)
        await self.source.publish(self.queue, self.bodies)

    async def run(self) -> bool:
        """Run the mover from its start, and return whether it reports that everything has moved."""
        raise NotImplementedError

    async def refuse(self) -> None:
        """Make the destination refuse some or all of the messages."""
        await self.target.configure(self.queue, maxLength=ROOM, overflow="RejectPublish")

    async def accept(self) -> None:
        await self.target.configure(self.queue)

    async def arrived(self) -> list[bytes]:
        return await self.target.bodies(self.queue)

    async def waiting(self) -> int:
        """Return the number of messages in the source, if the mover `removes` them."""
        return await self.source.depth(self.queue)

    async def lose_power(self) -> None:
        """Restart the destination without what it has not synced."""
        await self.target.crash(loses_power=True)

    async def run_into_crash(self, *, loses_power: bool) -> None:
        """Run until the destination syncs the last message, and crash it there. Then let the run end in any way."""
        self.target.syncs.hold(self.bodies[-1])
        run = asyncio.ensure_future(self.run())
        await eventually(lambda: self.target.syncs.is_holding() or run.done())
        await asyncio.wait([run], timeout=GRACE_SECONDS)
        has_ended = run.done()
        has_removed = self.removes and self.source is not self.target and not await self.waiting()
        await self.target.crash(loses_power=loses_power)
        await run
        assert not has_ended, "the run ended before the last message was durable"
        assert not has_removed, "the last message left its source before it was durable"
