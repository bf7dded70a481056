"""A running Store for tests whose code blocks, as Spark's does."""

import asyncio
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from io import BytesIO
from itertools import count
from pathlib import Path

from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import RESTORED, restore
from forebay.client import make_message
from forebay.client.backup import BackupClient
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from support.store.server import StoreServer


def numbered(stop: int, start: int = 0) -> list[bytes]:
    return [b"%06d" % number for number in range(start, stop)]


class BlockingStore:
    """A Store process, and blocking calls to it."""

    def __init__(self, server: StoreServer, runner: asyncio.Runner, connection: StoreConnection) -> None:
        self.server = server
        self.run = runner.run
        self.call = connection.call
        self.options = connection.endpoint.options()
        self._names = count()

    def new_queue(self, **spec) -> str:
        """Create a queue that is bound to its own name, and return the name."""
        name = f"queue-{next(self._names)}"
        self.server.queue(name, **spec)
        self.run(self.server.applied())
        return name

    def recreate(self, queue: str, *, same_uid: bool = False) -> None:
        """Purge a queue and create it again. Outside Kubernetes, it has the same UID."""
        if same_uid:
            del self.server.queues[queue]
        else:
            self.server.forget(queue)
        self.run(self.server.applied())
        self.run(self.server.purge_detached())
        self.server.queue(queue)
        self.run(self.server.applied())

    def back_up(self) -> bytes:
        """Return a backup of the running Store."""
        parts = []

        async def receive(response):
            parts.append(response.data)

        async def fetch():
            async with BackupClient.connect(self.server.address) as client:
                await client.backup(receive)

        self.run(fetch())
        return b"".join(parts)

    def restore(self, backup: bytes, *, as_snapshot: bool = False) -> None:
        """Replace the Store's data. A volume snapshot has the same files, and no sign of the restore."""
        self.run(self.server.kill())
        shutil.rmtree(self.server.data)
        restore(ArchiveReader(BytesIO(backup)), self.server.data)
        if as_snapshot:
            (self.server.data / RESTORED).unlink()
        self.run(self.server.start())

    def publish(self, address: str, bodies: Sequence[bytes], **fields) -> None:
        async def send(store):
            async with store.publisher() as publisher:
                await publisher.send([make_message(address, body, **fields) for body in bodies])

        self.call(send)

    def messages(self, queue: str) -> list:
        async def browse(store):
            return [delivery.message async for delivery in store.browse(queue)]

        return self.call(browse)

    def bodies(self, queue: str) -> list[bytes]:
        return [message.body for message in self.messages(queue)]

    def status(self, queue: str):
        return self.call(lambda store: store.queue(queue)).status

    def lose(self, queue: str, count: int) -> None:
        """Take messages from under the reader, as a consumer can after a release."""
        self.call(lambda store: store.release(queue))
        self.call(lambda store: store.get(queue, count))


@contextmanager
def blocking_store(server: StoreServer, tls: Path | None = None) -> Iterator[BlockingStore]:
    """Run a server during the block."""
    with asyncio.Runner() as runner:
        runner.run(server.start())
        try:
            with StoreConnection(StoreEndpoint(server.address, tls)) as connection:
                yield BlockingStore(server, runner, connection)
        finally:
            runner.run(server.kill())
