"""Restores the backup of one server into another, and reads the restored messages."""

from io import BytesIO

from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.client.backup import BackupClient
from support.common.direct import insecure_channel
from support.store.calls import take


async def clone(source, target):
    """Back up one server, and restore into the data directory of another."""
    parts = []

    async def receive(response):
        parts.append(response.data)

    async with BackupClient.connect(source.address) as client:
        await client.backup(receive)
    restore(ArchiveReader(BytesIO(b"".join(parts))), target.data)


async def take_all(server, queue):
    bodies = []
    async with insecure_channel(server.address) as channel:
        while batch := await take(channel, queue, 100):
            bodies += batch
    return bodies
