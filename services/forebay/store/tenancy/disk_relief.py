"""Drops expendable data when virtual hosts are short of disk space.

The kinds of data are dropped in this order:

- Messages of deleted queues, which were kept only so that the deletion can be undone.
- Failed jobs of queues with RabbitMQ's rules. All may go, so that they never stop an application's publishers.
- Refused MQTT messages, which were never accepted for delivery.
- Dead letters that no target queue accepted, which RabbitMQ would have dropped.
- Undelivered messages of offline MQTT sessions, if `TrimOffline` allows it. They come last, because a device may
  reconnect to receive them.

Within each kind, the source with the most data loses its oldest data first. The loss thus falls on whoever has used the
space.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import NamedTuple, Protocol

import structlog

from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError
from forebay.store.tenancy.shortage import Space, divide
from forebay.store.tenancy.undo_space import UndoSpace

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 5.0


class Holder(Protocol):
    """The interface of a component that stores one kind of data that may be dropped when disk space is short."""

    def sizes(self) -> Mapping[str, int]:
        """Return the bytes of droppable data that this object holds, by virtual host."""
        ...

    def may_drop(self, host: str) -> bool:
        """Return whether this component's data in the virtual host `host` may currently be dropped to free space."""
        ...

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Free disk space by dropping about `size()` bytes of a virtual host's data, largest sources first.

        `size` is a function because finding those sources can take long, and the need may change meanwhile.
        """
        ...


class _Kind(NamedTuple):
    name: str
    holder: Holder
    minimum: float
    """Fraction of a virtual host's disk space below which this kind of droppable data is never reduced."""
    is_shared: bool
    """Whether all virtual hosts share one protected amount of this kind of droppable data.

    If so, the fraction `minimum` is divided by the number of virtual hosts that have such data.
    """


class DiskRelief:
    """Drops expendable data in a fixed order when disk space is short.

    There is a separate task for each kind of data in each virtual host, so that a slow one does not delay the others.
    """

    def __init__(
        self, undo: UndoSpace, clock: Clock, *, failed: Holder, refused: Holder, set_aside: Holder, backlogs: Holder
    ) -> None:
        self._undo = undo
        self._kinds = (
            _Kind("failed jobs", failed, minimum=0, is_shared=False),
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
        """The virtual hosts whose data is being dropped to free space."""
        return {host for _, host in self._tasks}

    def relieve(self, spaces: Mapping[str, Space], urgent: int, protected: Callable[[str], int]) -> None:
        """Start dropping expendable data in the virtual hosts that are short of disk space.

        The Store keeps the messages of deleted queues so that the deletion can be undone. They are erased only if that
        avoids dropping other data, or to free the `urgent` bytes that publishers need. `protected(host)` returns how
        many bytes of those messages a virtual host may keep.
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
        """Cancel the tasks that are dropping data to free disk space, and start no more."""
        self._closed = True
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def _offer(kind: _Kind, short: Mapping[str, Space]) -> dict[str, int]:
    """Return how many bytes of one kind of data may be dropped in each virtual host that is short of space.

    Each virtual host keeps a minimum amount of that data.
    """
    sizes = {host: size for host, size in kind.holder.sizes().items() if size}
    minimum = kind.minimum / len(sizes) if kind.is_shared and sizes else kind.minimum
    spare = {host: size - int(short[host].total * minimum) for host, size in sizes.items() if host in short}
    return {host: size for host, size in spare.items() if size > 0 and kind.holder.may_drop(host)}
