"""Has data give way, in one order, when virtual hosts are short of disk space.

1. Undo copies, because somebody has already deleted their queues.
2. Refused MQTT messages, which were never accepted for delivery.
3. Dead letters that are set aside, which RabbitMQ would have dropped.
4. Backlogs of offline MQTT sessions, if `TrimOffline` allows it. They come last, because a device may return for them.

Within a kind, the largest source loses its oldest data first, so that whoever has used the space pays for it.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import NamedTuple, Protocol

import structlog

from forebay.runtime.clock import Clock
from forebay.runtime.errors import UnavailableError
from forebay.store.tenancy.shortage import Space, divide
from forebay.store.tenancy.undo_space import UndoSpace

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 5.0


class Holder(Protocol):
    """The owner of one kind of data that may be dropped for lack of space."""

    def sizes(self) -> Mapping[str, int]:
        """Return the bytes of that data, by virtual host."""
        ...

    def may_drop(self, host: str) -> bool:
        """Return whether `free` can drop any of them now."""
        ...

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Drop about `size` bytes, of the largest sources first. Finding those can take long, and `size` may change."""
        ...


class _Kind(NamedTuple):
    name: str
    holder: Holder
    minimum: float
    """The part of a virtual host's space that this data keeps in any case."""
    is_shared: bool
    """Whether the minimum is divided by the number of virtual hosts that have such data."""


class DiskRelief:
    """The order in which data gives way: the undo copies, and then the kinds that the constructor lists.

    Each kind of each virtual host frees its space in a task of its own, so that a slow one holds up no other.
    """

    def __init__(self, undo: UndoSpace, clock: Clock, *, refused: Holder, set_aside: Holder, backlogs: Holder) -> None:
        self._undo = undo
        self._kinds = (
            _Kind("refused MQTT messages", refused, minimum=0.1, is_shared=True),
            _Kind("dead letters that are set aside", set_aside, minimum=0.1, is_shared=True),
            _Kind("offline MQTT backlogs", backlogs, minimum=0.25, is_shared=False),
        )
        self._clock = clock
        # By kind and virtual host. Undo copies belong to none.
        self._wanted: dict[tuple[str, str], int] = {}
        self._tasks: dict[tuple[str, str], asyncio.Task[None]] = {}
        self._closed = False

    @property
    def busy_hosts(self) -> set[str]:
        """The virtual hosts whose data is giving way."""
        return {host for _, host in self._tasks}

    def relieve(self, spaces: Mapping[str, Space], urgent: int, protected: Callable[[str], int]) -> None:
        """Begin to free what virtual hosts lack. `protected` is that of `UndoSpace.choose`.

        Undo copies stay while no other data would go instead, except for the `urgent` bytes that publishers need.
        """
        short = {host: space for host, space in spaces.items() if space.is_short}
        offers = [_offer(kind, short) if short else {} for kind in self._kinds]
        needed = max([urgent, *(short[host].volume_shortage for offer in offers for host in offer)])
        copies = self._undo.choose(needed, protected) if needed else {}
        if copies:
            self._start("undo copies", "", partial(self._undo.erase, list(copies)))
        self._wanted = {}
        for kind, sizes in zip(self._kinds, divide(short, offers, sum(copies.values())), strict=True):
            for host, size in sizes.items():
                self._wanted[kind.name, host] = size
                self._start(kind.name, host, partial(kind.holder.free, host, partial(self._size, kind.name, host)))

    def _size(self, name: str, host: str) -> int:
        return self._wanted.get((name, host), 0)

    def _start(self, name: str, host: str, free: Callable[[], Awaitable[None]]) -> None:
        if not self._closed and (name, host) not in self._tasks:
            self._tasks[name, host] = asyncio.ensure_future(self._run(name, host, free))

    async def _run(self, name: str, host: str, free: Callable[[], Awaitable[None]]) -> None:
        try:
            await free()
        except UnavailableError:
            pass  # The queue is restarting, and offers its messages again once it runs.
        except Exception:
            log.exception("disk space could not be freed", data=name, virtual_host=host)
            await self._clock.sleep(RETRY_SECONDS)
        finally:
            del self._tasks[name, host]

    async def close(self) -> None:
        """Stop freeing space."""
        self._closed = True
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def _offer(kind: _Kind, short: Mapping[str, Space]) -> dict[str, int]:
    """Return the bytes above its minimum that a kind can drop in each short virtual host."""
    sizes = {host: size for host, size in kind.holder.sizes().items() if size}
    minimum = kind.minimum / len(sizes) if kind.is_shared and sizes else kind.minimum
    spare = {host: size - int(short[host].total * minimum) for host, size in sizes.items() if host in short}
    return {host: size for host, size in spare.items() if size > 0 and kind.holder.may_drop(host)}
