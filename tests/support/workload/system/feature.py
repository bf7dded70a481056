"""The interface of a feature, which is one path of messages through the installation."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Any, ClassVar

from forebay.client import Store
from support.workload.system.clients import PROTOCOLS, Client, DisconnectedError
from support.workload.system.installation import TENANTS, Installation, until
from support.workload.system.ledger import PROPERTIES, Ledger, number_of, properties_of

PACE_SECONDS = 0.03
"""Pause between the messages of a burst that is meant to overlap an action."""
SUSTAINED_PACE_SECONDS = 0.15
SUSTAINED_LIMIT = 200
"""Number of messages by which a burst may grow, so that no default limit is reached on a slow machine."""


@dataclass
class Traffic:
    """What the clients do and tolerate in the current step."""

    count: int = 0
    size: int = 0
    paced: bool = False
    sustained: bool = False
    """While it is set, the bursts of `count` messages go on slowly."""
    may_disconnect: bool = False
    meets_crash: bool = False
    """Whether the action kills the Store `main`."""


class Feature:
    """In each step, the calls are `prepare`, `send`, `rest`, `check_backlog` and `finish`.

    The step's action runs beside `send` or after `rest`. `consume` starts before `send` or before `finish`.
    """

    destinations: Sequence[str] = ()
    repeats: ClassVar[bool] = False
    """Whether a Shovel's destination cannot skip a batch that is sent again, as it may be after any timeout."""
    exactly_once: ClassVar[Sequence[str]] = ()
    """The destinations at which not even a crash may repeat a message."""
    deduplicated: ClassVar[Sequence[str]] = ()
    """The destinations at which an interrupted confirm may not repeat a message."""
    unordered: ClassVar[Sequence[str]] = ()
    """The destinations for which no order is promised."""
    kept_properties: ClassVar[Sequence[str]] = PROPERTIES
    """Those that every service on the path passes on."""

    def __init__(self, site: Installation, ledger: Ledger, traffic: Traffic, random: Random) -> None:
        self.site = site
        self.ledger = ledger
        self.traffic = traffic
        self.random = random
        self.tenant = random.choice(TENANTS)
        self.publisher = PROTOCOLS[random.choice(["grpc", "amqp", "mqtt"])]
        self.consumer = PROTOCOLS[random.choice(["grpc", "amqp"])]

    async def install(self) -> None:
        """Add the definitions and manifests."""

    async def prepare(self) -> None:
        """Do what must not overlap the action."""

    async def send(self) -> None:
        """Publish a burst."""

    async def rest(self) -> None:
        """Wait until the burst has got as far as it can without a consumer."""

    async def check_backlog(self) -> None:
        """Compare the status with the ledger, if no consumer has run in this step."""

    async def consume(self) -> None:
        """Record what arrives, until cancelled."""

    async def finish(self) -> None:
        """Do what must follow the action."""

    async def publish(
        self,
        connect: Callable[[], Client],
        address: str,
        *,
        count: int = 0,
        size: int = 0,
        **options: Any,
    ) -> None:
        """Publish a burst for all destinations. A message with an unknown outcome is not sent again."""
        length = count or self.traffic.count
        limit = count or length + SUSTAINED_LIMIT
        sent = 0

        async def publish_rest(client: Client) -> None:
            nonlocal sent
            while sent < (limit if self.traffic.sustained else length):
                sent += 1
                await self.publish_one(client, address, size or self.traffic.size, **options)
                pause = PACE_SECONDS if sent <= length else SUSTAINED_PACE_SECONDS
                await asyncio.sleep(pause if self.traffic.paced else 0)

        await self.reconnecting(connect, publish_rest)

    async def publish_one(
        self,
        client: Client,
        address: str,
        size: int,
        *,
        may_be_refused: bool = False,
        wrap: Callable[[bytes], bytes] = bytes,
    ) -> None:
        body = self.ledger.issue(self.destinations, size, self.kept_properties if client.has_properties else ())
        properties = properties_of(number_of(body)) if client.has_properties else {}
        if await client.publish(address, wrap(body), **properties):
            self.ledger.confirm(self.destinations, body)
        elif not self.traffic.may_disconnect:
            # A Store that is stopping can refuse a message that it has stored.
            assert may_be_refused, f"a message to {address} was refused"
            self.ledger.withdraw(self.destinations, body)

    async def receive(self, connect: Callable[[], Client], source: str, destination: str) -> None:
        record = partial(self.ledger.receive, destination)
        await self.reconnecting(connect, lambda client: client.consume(source, record))

    async def queue(self, name: str, store: str = "main") -> Any:
        async with Store.connect(self.site.address(store)) as client:
            return (await until(partial(client.queue, name))).status

    async def until_empty(self, name: str, store: str = "main") -> None:
        async def is_empty() -> None:
            assert not (count := depth(await self.queue(name, store))), f"{name} still holds {count} messages"

        await until(is_empty)

    async def until_arrived(self, *destinations: str) -> None:
        async def is_balanced() -> None:
            self.ledger.assert_balanced(*destinations or self.destinations)

        await until(is_balanced)

    async def reconnecting(self, connect: Callable[[], Client], work: Callable[[Client], Any]) -> None:
        while True:
            try:
                async with connect() as client:
                    return await work(client)
            except DisconnectedError as error:
                assert self.traffic.may_disconnect, f"a client of {type(self).__name__} was cut off: {error}"  # noqa: PT017
                await asyncio.sleep(0.1)


def depth(queue: Any) -> int:
    return queue.ready + queue.unacked + queue.delayed + queue.dead_letters_pending


@asynccontextmanager
async def running(*coroutines: Coroutine[Any, Any, None]) -> AsyncIterator[None]:
    """Run coroutines beside a block, and cancel them at its end. The failure of one ends the block."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each) for each in coroutines]
        yield
        for task in tasks:
            task.cancel()
