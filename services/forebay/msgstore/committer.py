"""Group commit: one thread commits, as a single batch, everything submitted during its previous commit."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from queue import Empty, SimpleQueue
from threading import Thread
from typing import NamedTuple

from forebay.msgstore.errors import StoreClosedError


class _Entry[T](NamedTuple):
    item: T
    weight: int
    done: asyncio.Future[None]


class Committer[T]:
    """Performs group commits: a background thread commits all waiting items as one batch.

    The higher the load, the larger the batches. The thread calls the function `commit` with the items in the order of
    their submission. If it raises, everyone who submitted an item of that batch gets the exception.

    Each item has a weight, such as its size. `limit` is the maximum total weight of uncommitted items. At the limit,
    submitters wait in FIFO order. An item that exceeds the limit by itself is committed alone. All submitters must use
    the same event loop.
    """

    def __init__(self, name: str, commit: Callable[[list[T]], None], *, limit: int) -> None:
        self._commit = commit
        self._limit = limit
        self._weight = 0
        self._turn = asyncio.Lock()
        self._capacity_freed = asyncio.Event()
        self._queue: SimpleQueue[_Entry[T] | None] = SimpleQueue()
        self._closed = False
        self._thread = Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    @property
    def weight(self) -> int:
        """The amount of work that is waiting to be committed to disk.

        It is the sum of the `weight` arguments with which that work was submitted.
        """
        return self._weight

    async def submit(self, item: T, weight: int = 1) -> None:
        """Add `item` to the next group commit, and wait until it is committed or the commit raises an error.

        The call first waits while too much uncommitted work is pending. If it is cancelled during that wait, the item
        is not submitted. After that wait, the item is committed even if the call is cancelled. Raises
        `StoreClosedError` after `close`.
        """
        async with self._turn:
            await self._wait_for_capacity(weight)
            done = self.send(item, weight)
        await done

    @asynccontextmanager
    async def turn(self, weight: int) -> AsyncIterator[None]:
        """Wait, in FIFO order, until the limit on uncommitted work has room for an item of size `weight`.

        Items that are passed to `send` inside the `with` block are committed in that order.
        """
        async with self._turn:
            await self._wait_for_capacity(weight)
            yield

    def send(self, item: T, weight: int = 1) -> asyncio.Future[None]:
        """Queue an item for the next commit, and return a future that completes when it is committed.

        Call this inside an `async with turn(...)` block, which first waits until there is room for the item.
        """
        done = asyncio.get_running_loop().create_future()
        self._weight += weight
        self._queue.put(_Entry(item, weight, done))
        return done

    def close(self) -> None:
        """Commit the pending items and stop the thread. Blocks. Call it on the submitters' event loop."""
        if not self._closed:
            self._closed = True
            self._capacity_freed.set()
            self._queue.put(None)
        self._thread.join()

    async def _wait_for_capacity(self, weight: int) -> None:
        while not self._closed and self._weight and self._weight + weight > self._limit:
            self._capacity_freed.clear()
            await self._capacity_freed.wait()
        if self._closed:
            raise StoreClosedError("the store is closed: reopen it")

    def _run(self) -> None:
        while (entry := self._queue.get()) is not None:
            batch = [entry]
            last = self._gather(batch)
            self._settle(batch, self._attempt(batch))
            if last:
                return
            del entry, batch  # An idle thread must not keep them in memory.

    def _gather(self, batch: list[_Entry[T]]) -> bool:
        try:
            while (entry := self._queue.get_nowait()) is not None:
                batch.append(entry)
        except Empty:
            return False
        return True

    def _attempt(self, batch: list[_Entry[T]]) -> Exception | None:
        try:
            self._commit([entry.item for entry in batch])
        except Exception as error:  # noqa: BLE001 - passed on to the submitters
            return error
        return None

    def _settle(self, batch: list[_Entry[T]], error: Exception | None) -> None:
        # If the loop is closed, nobody is waiting.
        with suppress(RuntimeError):
            batch[0].done.get_loop().call_soon_threadsafe(self._resolve, batch, error)

    def _resolve(self, batch: list[_Entry[T]], error: Exception | None) -> None:
        for _, weight, done in batch:
            self._weight -= weight
            if done.done():
                continue
            if error is None:
                done.set_result(None)
            else:
                done.set_exception(error)
        self._capacity_freed.set()
