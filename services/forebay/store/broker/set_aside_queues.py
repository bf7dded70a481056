"""Creates and recovers the queues that keep ("set aside") the dead letters that no target accepted."""

import asyncio
from collections.abc import Callable, Iterator
from math import inf
from uuid import uuid4

import structlog

from forebay.common.clock import Clock
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.service import Degradation
from forebay.store.broker.records import QUEUE, StoredQueue
from forebay.store.broker.table import Table
from forebay.store.queueing.dead_letters.set_aside import SET_ASIDE, is_set_aside_queue
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.live_queue import LiveQueue
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.spec import QueueSpec

log = structlog.stdlib.get_logger(__name__)

GROWTH, MIN_GROWTH_BYTES = 0.02, 64 << 10
"""How much a queue of undeliverable dead letters must change in size before disk space is measured again.

The change must reach both the fraction `GROWTH` of the previous size and `MIN_GROWTH_BYTES`. Measuring lets old dead
letters be dropped before a flood of them blocks publishers.
"""
OPENING_SECONDS = 10.0
"""Maximum seconds that undeliverable dead letters wait while the queue that will keep them is created.

It is also the minimum interval between attempts to create that queue.
"""


class SetAsideQueues:
    """Manages the queues, in all virtual hosts, that keep the dead letters which no target accepted.

    It implements `Holder`, so the Store can ask it to drop these messages to free disk space. Each queue's definition
    is stored in the format of a client-declared queue.
    """

    def __init__(self, hub: QueueHub, table: Table, clock: Clock) -> None:
        self.by_name: dict[str, QueueProcess] = {}
        self.on_growth: Callable[[], None] = lambda: None
        """Callback that measures the disk space after a queue of undeliverable dead letters has changed in size."""
        self._hub = hub
        self._table = table
        self._clock = clock
        self._opening: dict[str, tuple[asyncio.Task[None], float]] = {}
        """The task that creates each queue for undeliverable dead letters, and its start time, by name."""
        self._closed = False
        hub.listeners.started.append(self._watch)

    def _watch(self, live: LiveQueue) -> None:
        reported = 0

        def note_arrival() -> None:
            nonlocal reported
            size = live.core.backing.octets
            if abs(size - reported) >= max(reported * GROWTH, MIN_GROWTH_BYTES):
                reported = size
                asyncio.get_running_loop().call_soon(self.on_growth)

        if live.core.spec.sets_aside and split(live.core.spec.name)[1] == SET_ASIDE:
            live.readers.append(note_arrival)

    async def load(self) -> None:
        """Start the queues of undeliverable dead letters whose definitions are stored."""
        for name in QUEUE.keys(self._table):
            if is_set_aside_queue(name):
                self._register(await self._start(name, QUEUE.read(self._table, name).id))

    def prepare(self, name: str) -> bool:
        """Start creating the queue `name` for undeliverable dead letters, unless it exists.

        Return whether its creation is under way and likely to finish soon, so that dead letters should wait for it.
        """
        if name in self.by_name or self._closed:
            return False
        now = self._clock.monotonic()
        task, since = self._opening.get(name, (None, -inf))
        if task is None or (task.done() and now >= since + OPENING_SECONDS):
            task, since = self._opening[name] = asyncio.ensure_future(self._create(name)), now
        return not (task.done() or self._hub.disk_full) and now < since + OPENING_SECONDS

    async def _create(self, name: str) -> None:
        try:
            await self._table.queue.open()
            process = await self._start(name, str(uuid4()))
            declaration = pb.QueueDeclaration(name=name, durable=True)
            QUEUE.put(self._table, name, StoredQueue(process.spec.uid, declaration, own_id=True))
            await self._table.flush()
        except Exception:
            log.exception("a queue for dead letters could not be created", queue=name)
            return
        self._register(process)
        del self._opening[name]
        self._hub.retry_dead_letters()

    async def _start(self, name: str, uid: str) -> QueueProcess:
        (process,) = await self._hub.add([QueueSpec(name, uid, internal=True, sets_aside=True, always_persistent=True)])
        return process

    def _register(self, process: QueueProcess) -> None:
        self.by_name[process.spec.name] = process
        self._hub.set_name(process.spec.name, process)

    def sizes(self) -> dict[str, int]:
        """Return the bytes of undeliverable dead letters that may be dropped to free disk space, by virtual host."""
        return {
            split(name)[0]: queue.ready_bytes for name, queue in self.by_name.items() if split(name)[1] == SET_ASIDE
        }

    def may_drop(self, host: str) -> bool:
        """Return whether a virtual host has a queue of undeliverable dead letters that may be dropped."""
        return qualify(host, SET_ASIDE) in self.by_name

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Free disk space by dropping the oldest undeliverable dead letters of the source queues that have the most."""
        await self.by_name[qualify(host, SET_ASIDE)].shed(size, _queue_of)

    def degradations(self) -> Iterator[Degradation]:
        """Yield a warning if there are dead letters that no target has accepted."""
        holders = {name: process for name, process in self.by_name.items() if process.ready_messages}
        if not holders:
            return
        problem = f"dead letters that no target took are in {', '.join(sorted(holders)[:3])}"
        if dropped := sum(queue.live.core.counters.dropped for queue in holders.values() if queue.live):
            problem += f", and {dropped} older ones were dropped for lack of space"
        remedy = (
            "return them to their queues with `forebay store replay QUEUE`, "
            "repair their target and run `forebay store resend QUEUE`, or purge them"
        )
        yield Degradation("DeadLettersSetAside", f"{problem}: {remedy}")

    async def close(self) -> None:
        """Wait for the creations in progress."""
        self._closed = True
        await asyncio.gather(*(task for task, _ in self._opening.values()))


def _queue_of(letter: pb.Message) -> str:
    return letter.deaths[0].queue if letter.deaths else ""
