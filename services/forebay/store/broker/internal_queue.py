"""A queue of the Store's own, whose user holds and acknowledges its messages by position."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, cast

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import UnavailableError
from forebay.store.backing.positions import get_levels
from forebay.store.backing.run import Run
from forebay.store.backing.shelf import ID_BYTES
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.live_queue import LiveQueue
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.queueing.publishing.router import MessageRouter
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.spec import QueueSpec

if TYPE_CHECKING:
    from forebay.store.backing.variable_queue import VariableQueue

MAX_SHELVED_BYTES = ID_BYTES
"""The most that one message adds to `shelf_memory_bytes`."""


class RunningQueue:
    """An internal queue from one start until it stops or crashes. After the next start, all messages are unread."""

    def __init__(self, live: LiveQueue, router: MessageRouter) -> None:
        self._live = live
        self._router = router
        self._core = live.core
        self._backing = live.core.backing
        self._level = cast("VariableQueue", get_levels(self._backing)[0])
        self.may_deliver = live.dispatcher.may_deliver

    @property
    def ended(self) -> bool:
        """Whether the queue has stopped or crashed."""
        return bool(self._live.failed or self._live.ended)

    @property
    def end(self) -> int:
        """The position of the next message to be published."""
        return self._level.next_seq

    @property
    def committed_end(self) -> int:
        """The position after the last stored message."""
        return self.end - self._core.uncommitted

    @property
    def unread(self) -> int:
        """Number of stored messages that `read` has not returned yet."""
        return len(self._backing)

    @property
    def shelf_memory_bytes(self) -> int:
        """Estimated memory of the shelved messages."""
        return self._level.shelf.memory_bytes

    def check(self) -> None:
        """Raise `UnavailableError` if it has ended."""
        if self.ended:
            raise UnavailableError(f"the queue {self._core.spec.name} is restarting", reason="QUEUE_CRASHED")

    def notify(self, on_unread: Callable[[], None]) -> None:
        """Call a function whenever new messages can be read."""
        self._live.readers.append(on_unread)

    def skip_to(self, position: int) -> None:
        """Assign no lower position from now on."""
        self._level.skip_to(position)

    def append(self, records: Sequence[pb.Message]) -> None:
        """Publish messages. Like dead letters, they are synced in every fsync mode and may use the disk reserve."""
        messages = Messages.of_store(records, [(self._core.spec.name,)] * len(records))
        batch = IncomingBatch(messages, self._core.now_ms, letters=True)
        self._router.publish(batch, PendingConfirm(0, len(records), 0, lambda _: None))

    async def commit(self) -> None:
        """Wait until all changes so far are durable."""
        await self._live.committed()

    async def read(self, count: int, max_bytes: int, *, shelve: bool = False) -> dict[int, bytes]:
        """Hold the next messages, or put them on the `Shelf`, and return them by position."""
        if self._backing.cold:
            await self._backing.warm()
        self.check()
        runs = self._backing.fetch(count, max_bytes, counted=False)
        for run in runs if shelve else ():
            self._level.shelf.add(run)
        contents = _by_position(runs)
        self._core.grew(sum(map(len, contents.values())))
        return contents

    async def skip_unread(self) -> range:
        """Return the range of the unread messages, each of which then needs `shelve_unread` or `shelve_first`."""
        skipped = await self._level.hand_over()
        self.check()
        return skipped

    def stored(self, within: range) -> list[range]:
        """Return the positions that still have a message, for a range that has been read or skipped."""
        return self._level.shelf.stored(within)

    def shelve_unread(self, within: range, count: int, size_bytes: int) -> None:
        """Put skipped messages of this total size on the `Shelf`."""
        self._level.shelf.add_unread(within, count, size_bytes)

    async def shelve_first(self, positions: Sequence[int], max_bytes: int) -> tuple[dict[int, bytes], int]:
        """Shelve and return the first of these skipped messages, and the position from which to continue."""
        self.check()
        runs, stop = await self._level.shelf.add_first(positions, max_bytes)
        self.check()
        self._core.request_lazy_commit()
        return _by_position(runs), stop

    def can_remove(self, positions: Iterable[int]) -> bool:
        """Return whether `remove_shelved` may be called. A message that was never read can need `prepare_removal`."""
        return self._level.shelf.unidentified(positions) is None

    async def prepare_removal(self, positions: Iterable[int]) -> None:
        """Take one step toward `can_remove`."""
        if block := self._level.shelf.unidentified(positions):
            self.check()
            await self._level.shelf.identify(block)
            self.check()

    async def read_again(self, positions: Iterable[int]) -> dict[int, bytes]:
        """Return shelved messages by position, without the damaged ones."""
        self.check()
        runs = await self._level.shelf.read(positions)
        self.check()
        return _by_position(runs)

    def count_lost(self) -> None:
        """Report a damaged message in the queue's status."""
        self._core.counters.lost += 1

    def remove_shelved(self, positions: Sequence[int], size_bytes: int) -> None:
        """Remove shelved messages of this total size."""
        if positions:
            self._level.shelf.remove(positions, size_bytes)
            self._core.request_lazy_commit()


class InternalQueue:
    """It is created at its first use, so that a Store without it keeps its format."""

    def __init__(self, hub: QueueHub, spec: QueueSpec, before_creation: Callable[[], Awaitable[None]]) -> None:
        self.spec = spec
        self.process: QueueProcess | None = None
        self._hub = hub
        self._before_creation = before_creation
        self._opening = asyncio.Lock()
        self._running: RunningQueue | None = None

    async def recover(self) -> None:
        """Start the queue if it is on disk."""
        if self._hub.is_stored(self.spec.uid):
            await self._start()

    async def open(self) -> QueueProcess:
        """Return the queue, creating it if necessary. Must not be cancelled."""
        async with self._opening:
            if self.process:
                return self.process
            await self._before_creation()
            return await self._start()

    @property
    def is_running(self) -> bool:
        """Whether the queue exists and has not crashed."""
        return bool(self.process and self.process.live)

    @contextmanager
    def running(self) -> Iterator[RunningQueue]:
        """Provide the opened queue. Raises `UnavailableError` if it is not running or the block crashes it."""
        if self.process is None:
            raise UnavailableError(f"the queue {self.spec.name} does not exist yet")
        with self.process.running() as live:
            if self._running is None or self._running.ended:
                self._running = RunningQueue(live, self._hub.router)
            yield self._running

    async def _start(self) -> QueueProcess:
        (self.process,) = await self._hub.add([self.spec])
        self._hub.set_name(self.spec.name, self.process)
        return self.process


def _by_position(runs: Sequence[Run]) -> dict[int, bytes]:
    found: dict[int, bytes] = {}
    for run in runs:
        found.update(zip(run.seqs, run.contents or (), strict=True))
    return found
