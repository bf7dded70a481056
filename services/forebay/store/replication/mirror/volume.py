"""Manages a pod's data volume, which holds its replica and the replica's state file.

A new full copy of the primary's data is received beside the replica, and then replaces it.
"""

import asyncio
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

import structlog

from forebay.api.v1alpha1 import IndexStorage, StoreSpec
from forebay.common.clock import Clock
from forebay.lifecycle import catalog_file
from forebay.lifecycle.catalog import Catalog
from forebay.msgstore import MessageStoreError, RealDisk
from forebay.msgstore.bodies.recovery import kept_name, snapshot_name
from forebay.msgstore.bodies.store import PERSISTENT
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.queue_index import summary
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.config.changes import Identity
from forebay.runtime.tasks import finished, in_thread
from forebay.store.backing.queue_directory import DATA, QUEUES
from forebay.store.replication.history import History
from forebay.store.replication.lease import Position
from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.storage import closed_on_error

log = structlog.stdlib.get_logger(__name__)

INCOMING = "incoming"
"""Directory that receives a full copy of the primary's data, until the copy replaces the replica."""
DISCARDED = "discarded"
"""Directory that holds a replica's old data, to be deleted, after a new copy of the primary's data replaces it."""
RETAINED = "retained"
"""Directory that keeps a mirror's old data if it came from another cluster, or from an abandoned history.

The data moves here when a copy from the primary replaces it. Only an administrator deletes it.
"""
ROOM_FACTOR = 2
"""A volume has room for a primary if this multiple of `spec.storage.freeLimit` is free."""
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


class Volume:
    """A pod's data volume.

    Methods raise `MessageStoreError` or `OSError`. Methods that write to the volume must not run concurrently, except
    for `save`.
    """

    def __init__(self, directory: Path, service: Identity, clock: Clock, disk: DiskMonitor) -> None:
        self.directory = directory
        self.disk = disk
        self.index_location = IndexStorage.MEMORY
        self._spec = StoreSpec()
        self.state = pb.ReplicaState()
        self.is_open = False
        self.verified = False
        """Whether the replica has caught up with a primary since it was opened."""
        self.damage_is_located = True
        """Whether it is known exactly which messages this replica has lost to disk damage, if any.

        Only then can other replicas be asked for those messages.
        """
        self.replica: Replica
        self._service = service
        self._clock = clock
        self._incoming: Replica | None = None
        self._incoming_cluster = ""
        self._saving = asyncio.Lock()

    def configure(self, spec: StoreSpec) -> None:
        """Apply a Store's settings to the replica.

        A change of `spec.index`, the location of the message index, takes effect at the next `open`.
        """
        self._spec, self.index_location = spec, spec.index
        if self.is_open:
            self.replica.storage.configure(spec)

    async def open(self) -> None:
        """Open and recover the replica's files, and note in its state file if it may have lost data."""
        stored = await in_thread(lambda: state_file.read(self.directory))
        self.state = state = stored or pb.ReplicaState()
        suspect = state.suspect or state.unsynced_boot not in ("", boot_id())
        # Recovery reports damage only once, so a crash before that is recorded must leave a trace.
        await self.save(suspect=True)
        await in_thread(lambda: _finish_swap(self.directory, state))
        self.replica = await Replica.open(self.directory, self._clock, self.index_location)
        self.replica.storage.configure(self._spec)
        async with closed_on_error(self.replica.storage):
            await self._record_losses(suspect=suspect)
        self.is_open = True
        self.verified = False

    async def _record_losses(self, *, suspect: bool) -> None:
        state = self.state
        catalog = await self.read_catalog()
        lacks_queue = any(
            entry.expected and len(self.replica.queues.get(entry.id, ())) <= entry.immutable.get("maxPriority", 0)
            for entry in catalog.entries.values()
        )
        damaged = state.damaged or self.damage.pending or (lacks_queue and not state.incomplete)
        if damaged:
            log.error("this replica is damaged, and will be replaced by a copy from the primary")
        suspect = suspect or self.replica.was_cut_off()
        self.damage_is_located = not (state.damaged or lacks_queue) and self.replica.can_locate_damage()
        await self.save(suspect=suspect, damaged=damaged, unsynced_boot="")

    async def save(self, **changes: Any) -> None:
        """Change fields of the replica's state, such as its epoch, and return once they are on disk.

        The fields in memory change at once.
        """
        for name, value in changes.items():
            if name == "in_sync":
                self.state.in_sync.CopyFrom(value)
            else:
                setattr(self.state, name, value)
        async with self._saving:
            state = pb.ReplicaState.FromString(self.state.SerializeToString())
            await finished(in_thread(lambda: state_file.write(self.directory, state)))

    def move_to(self, position: Position, history: History) -> None:
        """Set the replica's position, together with the history that leads to it. The next `save` stores both."""
        self.state.position.CopyFrom(position.message())
        del self.state.history[:]
        self.state.history.extend(history)

    async def close(self) -> None:
        """Write all pending changes to disk, and close the replica.

        A partly received copy of the primary's data is deleted.
        """
        await self.discard_incoming()
        if self.is_open:
            self.is_open = False
            await self.replica.close()
            await self.save(unsynced_boot="")

    async def reopen_if_needed(self) -> None:
        """Close and reopen the replica if it is closed, has failed, or has a full copy to move into place.

        Reopening recovers it from its files.
        """
        if not self.is_open or self.replica.failed or self.state.swap_to:
            await self.close()
            await self.open()

    async def check_damage(self) -> None:
        """If new damage has been found in a mirror's data, store that fact and raise `MessageStoreError`.

        The mirror then needs a new copy from the primary.
        """
        if self.damage.pending and not self.state.damaged:
            await self.save(damaged=True)
            raise MessageStoreError("it is damaged, and needs a new copy")

    def retained(self) -> list[str]:
        """Return the paths of replaced data with another history, which is kept until an administrator deletes it."""
        return sorted(map(str, (self.directory / RETAINED).glob("*")))

    @property
    def free_limit(self) -> int:
        """The free bytes below which a primary blocks its publishers."""
        return self._spec.storage.free_limit

    def free_bytes(self) -> int:
        """Return the free space on the volume."""
        return self.replica.storage.disk.free_bytes()

    def space(self) -> pb.ReplicaSpace:
        """Describe the space on the volume, for choosing a primary."""
        free = self.free_bytes()
        capacity = free + self.replica.storage.size_bytes
        return pb.ReplicaSpace(has_room=free >= ROOM_FACTOR * self.free_limit, capacity_bytes=capacity)

    # As the source of a primary
    async def size(self) -> int:
        """Return the approximate bytes that a full copy of this replica needs."""
        storage = self.replica.storage
        indexes = await in_thread(lambda: _size_of(self.directory / DATA / QUEUES))
        return indexes + storage.indexes.total.memory + storage.persistent.stats.live_bytes

    @property
    def damage(self) -> DamageLog:
        """The log of the damage found in this replica."""
        return self.replica.storage.damage

    async def read_catalog(self, replica: Replica | None = None) -> Catalog:
        """Read the data catalog of `replica`, or by default that of this volume's own replica."""
        directory = replica.directory if replica else self.directory
        return await in_thread(lambda: catalog_file.read(directory, self._service))

    async def write_catalog(self, catalog: Catalog) -> None:
        """Replace the replica's catalog file, which holds metadata about its stored data.

        Call it only before the queues are opened.
        """
        await in_thread(lambda: catalog_file.write(self.directory, catalog_file.CatalogEncoder().encode(catalog)))

    # Full copies
    async def incoming(self, cluster: str) -> Replica:
        """Return the replica into which this pod receives a full copy of the primary's data.

        An unfinished copy for the same `cluster` is continued. Otherwise a new one is started.
        """
        if self._incoming is None or self._incoming.failed or cluster != self._incoming_cluster:
            await self.discard_incoming()
            self._incoming = await Replica.open(self.directory / INCOMING, self._clock, self.index_location)
            self._incoming.storage.configure(self._spec)
            self._incoming_cluster = cluster
        return self._incoming

    async def missing_bytes(self, required: int) -> int:
        """Return how many more bytes must be freed on the volume to receive a full copy of the primary's data.

        `required` is the size of the whole copy. The part that has already been received is subtracted.
        """
        present = await in_thread(lambda: _size_of(self.directory / INCOMING))
        return max(0, required - present - self.free_bytes())

    async def discard_incoming(self) -> None:
        """Delete the unfinished full copy of the primary's data that this pod was receiving, if any."""
        incoming, self._incoming = self._incoming, None
        if incoming:
            await incoming.close()
            await in_thread(lambda: shutil.rmtree(incoming.directory))

    async def verify_incoming(self) -> None:
        """Read a fully received copy of the primary's data back from disk, to check that it is intact.

        Raises `MessageStoreError` if it is damaged or differs from what was written.
        """
        assert self._incoming  # noqa: S101 - a copy has just been finished
        directory, written = self._incoming.directory, self._incoming.inventory()
        await self._incoming.close()
        self._incoming.failed = True
        for name in (snapshot_name(PERSISTENT), kept_name(PERSISTENT)):  # without them, recovery reads every body
            (directory / DATA / name).unlink(missing_ok=True)
        await in_thread(lambda: _delete_summaries(directory))
        self._incoming = await Replica.open(directory, self._clock, self.index_location)
        if self._incoming.storage.damage.pending or self._incoming.inventory() != written:
            self._incoming.failed = True
            raise MessageStoreError("the new copy does not read back as it was written: check the disk")

    async def commit_incoming(self, state: pb.ReplicaState, *, retain: bool) -> None:
        """Switch this pod to the full copy of the primary's data that it has just received.

        `state` becomes the replica's state. The copy's files are moved into place later, by `reopen_if_needed`. With
        `retain`, the old data is kept instead of being deleted.
        """
        assert self._incoming  # noqa: S101 - a copy has just been finished
        old, self.replica, self._incoming = self.replica, self._incoming, None
        self.state = state
        await self.save(swap_to=f"{RETAINED}/{uuid4()}" if retain else DISCARDED)
        await old.close()


async def leave_cluster(directory: Path) -> None:
    """Detach a data directory from its replicated Store, so that it can be used without mirrors.

    The directory gets a new cluster ID, which is the ID that replicas with a common history share. Data that it stores
    from now on is thus not mistaken for data of its former replica set. A directory that has never been a replica is
    left unchanged.
    """

    def leave() -> None:
        if state := state_file.read(directory):
            _finish_swap(directory, state)
            state_file.write(directory, pb.ReplicaState(cluster=str(uuid4()), epoch=state.epoch))

    await in_thread(leave)


def boot_id() -> str:
    """Return an ID that changes whenever the machine reboots.

    A changed ID shows that writes which were not synced to disk may have been lost. If the system provides no boot ID,
    every call returns a new random one.
    """
    try:
        return BOOT_ID.read_text().strip()
    except OSError:
        return str(uuid4())


def _finish_swap(directory: Path, state: pb.ReplicaState) -> None:
    """Move a received full copy of the primary's data into place, and delete leftover files.

    It can be repeated after a crash at any point.
    """
    disk = RealDisk(directory)
    if state.swap_to:
        if disk.exists(f"{INCOMING}/{DATA}"):
            disk.make_folder(state.swap_to)
            for name in filter(disk.exists, (catalog_file.NAME, DATA)):
                disk.rename(name, f"{state.swap_to}/{name}")
            disk.sync_folder(state.swap_to)
            disk.rename(f"{INCOMING}/{DATA}", DATA)
        if disk.exists(f"{INCOMING}/{catalog_file.NAME}"):
            disk.rename(f"{INCOMING}/{catalog_file.NAME}", catalog_file.NAME)
        disk.sync_folder()
        state.swap_to = ""
        state_file.write(directory, state)
    for name in (INCOMING, DISCARDED):
        shutil.rmtree(directory / name, ignore_errors=True)


def _delete_summaries(directory: Path) -> None:
    """Delete the summary files of all queue indexes, so that the next startup reads each index in full."""
    for path in list((directory / DATA / QUEUES).rglob(summary.NAME)):
        path.unlink()


def _size_of(directory: Path) -> int:
    size = 0
    for path in directory.rglob("*"):
        with suppress(FileNotFoundError):
            size += path.stat().st_size if path.is_file() else 0
    return size
