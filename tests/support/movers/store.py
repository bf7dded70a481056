"""A Store process whose writes a test can hold back, and that can lose power."""

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from forebay.client import make_message
from forebay.common.qualified_names import qualify, split
from forebay.msgstore import disk, reserve
from forebay.store.amqp.handshake import SERVER_PROPERTIES, start_frame
from support.store.server import IDENTITY, StoreServer


class FakeSyncs:
    """Keeps a copy of what each sync makes durable. Names count as durable at once; the storage tests cover those.

    Its state is in a directory, which the test and the Store's process share.
    """

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self._directory = directory
        self._marker = directory / "marker"
        self._holding = directory / "holding"

    def hold(self, marker: bytes) -> None:
        """Never complete a sync that adds these bytes to a file."""
        draft = self._directory / "draft"
        draft.write_bytes(marker)
        draft.replace(self._marker)

    def is_holding(self) -> bool:
        return self._holding.exists()

    def is_armed(self) -> bool:
        return self._marker.exists()

    def disarm(self) -> None:
        self._marker.unlink(missing_ok=True)
        self._holding.unlink(missing_ok=True)

    def sync(self, descriptor: int) -> None:
        """Stand in for `fsync`."""
        file = Path(f"/proc/self/fd/{descriptor}")
        if file.is_dir() or file.readlink().name == reserve.NAME:
            return
        content = file.read_bytes()
        if self.is_armed():
            marker = self._marker.read_bytes()
            if content.count(marker) > self._durable(file).count(marker):
                self._holding.touch()
                threading.Event().wait()
        copy = self._copy_of(file)
        if not copy.exists():
            with suppress(FileNotFoundError, FileExistsError):  # The link keeps a new file from reusing the inode.
                copy.with_suffix(".link").hardlink_to(file.readlink())
        draft = copy.with_suffix(f".{threading.get_ident()}")
        draft.write_bytes(content)
        draft.replace(copy)

    def discard_unsynced(self, data: Path) -> None:
        for file in data.rglob("*"):
            if file.is_file() and file.name != reserve.NAME:
                file.write_bytes(self._durable(file))

    def _durable(self, file: Path) -> bytes:
        copy = self._copy_of(file)
        return copy.read_bytes() if copy.exists() else b""

    def _copy_of(self, file: Path) -> Path:
        return self._directory / str(file.stat().st_ino)


def _create(factory: Callable, syncs: FakeSyncs):
    os.fsync = os.fdatasync = syncs.sync
    disk.can_sync_file_system = lambda _: False
    # It is also the fake RabbitMQ of the migration, which refuses to read from a Store.
    SERVER_PROPERTIES.update(cluster_name=IDENTITY[1])
    start_frame.cache_clear()
    return factory()


class InterruptibleStore(StoreServer):
    """A Store with all protocols and the virtual hosts `/` and `shop`. Queues are given by qualified name."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory, virtualHosts=[{"name": "shop"}], storage={"freeLimit": "64MiB"})
        self.syncs = FakeSyncs(directory / "syncs")
        self.enable_amqp()
        self.enable_mqtt()
        self.listen("management")
        self.user("guest", "guest", tags=["administrator"])

    def factory(self):
        return partial(_create, super().factory(), self.syncs)

    async def crash(self, *, loses_power: bool) -> None:
        """Kill the process, and start it again."""
        await self.kill()
        self.syncs.disarm()
        if loses_power:
            self.syncs.discard_unsynced(self.data)
        await self.start()

    async def reset(self) -> None:
        """Undo what a test has left."""
        if self.syncs.is_armed() or not self.is_running:
            await self.crash(loses_power=False)
        if self.queues:
            self.queues.clear()
            await self.applied()
            await self.purge_detached()

    async def configure(self, queue: str, **spec) -> None:
        """Create or change a queue that is bound to its own name."""
        host, name = split(queue)
        self.queue(queue.replace("::", "-"), virtualHost=host, queueName=name, bindings=[name], **spec)
        await self.applied()

    async def publish(self, queue: str, bodies: list[bytes], **fields) -> None:
        host, name = split(queue)
        exchange = qualify(host, "amq.topic")
        async with self.client() as store, store.publisher() as publisher:
            await publisher.send([make_message(name, body, exchange=exchange, **fields) for body in bodies])

    async def bodies(self, queue: str) -> list[bytes]:
        async with self.client() as store:
            return [each.message.body async for each in store.browse(queue)]

    async def depth(self, queue: str) -> int:
        async with self.client() as store:
            status = (await store.queue(queue)).status
        return status.ready + status.unacked
