"""The volume of a pod: its replica, the replica's state, and a full copy that is built beside it."""

import asyncio
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

import structlog

from forebay.api.v1alpha1 import IndexStorage, StoreSpec
from forebay.lifecycle import catalog_file
from forebay.lifecycle.catalog import Catalog
from forebay.msgstore import MessageStoreError, RealDisk
from forebay.msgstore.bodies.recovery import kept_name, snapshot_name
from forebay.msgstore.bodies.store import PERSISTENT
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.queue_index import summary
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.runtime.config.changes import Identity
from forebay.runtime.tasks import finished, in_thread
from forebay.store.backing.queue_directory import DATA, QUEUES
from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.storage import closed_on_error

log = structlog.stdlib.get_logger(__name__)

INCOMING = "incoming"
"""Directory of a full copy until it is swapped in."""
DISCARDED = "discarded"
"""Directory of the data that it has replaced, until that is deleted."""
RETAINED = "retained"
"""Directory of replaced data that belongs to another cluster. Only an administrator deletes it."""
UNFINISHED = "copying"
"""File by which a release without replica states marks a partial copy."""
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


class Volume:
    """A pod's data volume.

    Methods raise `MessageStoreError` or `OSError`. Only `save` may be called while another one is running.
    """

    def __init__(self, directory: Path, service: Identity, clock: Clock, disk: DiskMonitor) -> None:
        self.directory = directory
        self.disk = disk
        self.index_location = IndexStorage.MEMORY
        self._spec = StoreSpec()
        self.state = pb.ReplicaState()
        self.is_open = False
        self.verified = False
        """The replica has caught up with a primary since it was opened."""
        self.damage_is_located = True
        """The messages that its damage concerns are known, so that other replicas can be asked for them."""
        self.replica: Replica
        self._service = service
        self._clock = clock
        self._incoming: Replica | None = None
        self._incoming_cluster = ""
        self._saving = asyncio.Lock()

    def configure(self, spec: StoreSpec) -> None:
        """Apply a Store's settings. The location of the index applies from the next `open`."""
        self._spec, self.index_location = spec, spec.index
        if self.is_open:
            self.replica.storage.configure(spec)

    async def open(self) -> None:
        """Recover the replica, and record any sign that it has lost data."""
        stored = await in_thread(lambda: state_file.read(self.directory))
        self.state = state = stored or pb.ReplicaState(incomplete=(self.directory / UNFINISHED).exists())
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
        # Only release 0.4.0 kept the synced size here instead of with the log.
        if self.replica.storage.wal.ends_before(state.log_file, state.log_synced_bytes):
            log.error("the write-ahead log has lost synced records: check the disk")
            suspect = True
        suspect = suspect or self.replica.was_cut_off()
        self.damage_is_located = not (state.damaged or lacks_queue) and self.replica.can_locate_damage()
        await self.save(suspect=suspect, damaged=damaged, unsynced_boot="", log_file=0, log_synced_bytes=0)

    async def save(self, **changes: Any) -> None:
        """Change fields of the state at once, and return when it is durable."""
        for name, value in changes.items():
            if name in ("position", "in_sync"):
                getattr(self.state, name).CopyFrom(value)
            else:
                setattr(self.state, name, value)
        async with self._saving:
            state = pb.ReplicaState.FromString(self.state.SerializeToString())
            await finished(in_thread(lambda: state_file.write(self.directory, state)))

    async def close(self) -> None:
        """Write everything and close it. An unfinished copy is deleted."""
        await self.discard_incoming()
        if self.is_open:
            self.is_open = False
            await self.replica.close()
            await self.save(unsynced_boot="")

    async def reopen_if_needed(self) -> None:
        """Recover from a failed step, or move a committed copy into place."""
        if not self.is_open or self.replica.failed or self.state.swap_to:
            await self.close()
            await self.open()

    async def check_damage(self) -> None:
        """On a mirror, mark the replica if damage has been found since it was opened, and raise `MessageStoreError`."""
        if self.damage.pending and not self.state.damaged:
            await self.save(damaged=True)
            raise MessageStoreError("it is damaged, and needs a new copy")

    def retained(self) -> list[str]:
        """Return the paths of the data that was set aside."""
        return sorted(map(str, (self.directory / RETAINED).glob("*")))

    # As the source of a primary
    async def size(self) -> int:
        """See `Source`."""
        storage = self.replica.storage
        indexes = await in_thread(lambda: _size_of(self.directory / DATA / QUEUES))
        return indexes + storage.indexes.total.memory + storage.persistent.stats.live_bytes

    @property
    def damage(self) -> DamageLog:
        """See `Source`."""
        return self.replica.storage.damage

    async def read_catalog(self, replica: Replica | None = None) -> Catalog:
        """Return the catalog of this volume's replica, or of a copy."""
        directory = replica.directory if replica else self.directory
        return await in_thread(lambda: catalog_file.read(directory, self._service))

    async def write_catalog(self, catalog: Catalog) -> None:
        """Replace the catalog, before the queues are opened."""
        await in_thread(lambda: catalog_file.write(self.directory, catalog_file.CatalogEncoder().encode(catalog)))

    # Full copies
    async def incoming(self, cluster: str) -> Replica:
        """Return the copy that is being built for a cluster, or an empty one. Without a cluster it is always empty."""
        if self._incoming is None or self._incoming.failed or not cluster or cluster != self._incoming_cluster:
            await self.discard_incoming()
            self._incoming = await Replica.open(self.directory / INCOMING, self._clock, self.index_location)
            self._incoming.storage.configure(self._spec)
            self._incoming_cluster = cluster
        return self._incoming

    async def missing_bytes(self, required: int) -> int:
        """Return how much more free space the rest of a full copy needs."""
        present = await in_thread(lambda: _size_of(self.directory / INCOMING))
        return max(0, required - present - self.replica.storage.disk.free_bytes())

    async def discard_incoming(self) -> None:
        """Delete the copy that is being built."""
        incoming, self._incoming = self._incoming, None
        if incoming:
            await incoming.close()
            await in_thread(lambda: shutil.rmtree(incoming.directory))

    async def verify_incoming(self) -> None:
        """Read the finished copy back, with all checksums and references."""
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
        """Make the copy this pod's replica. `reopen_if_needed` moves it into place. `retain` keeps the old data."""
        assert self._incoming  # noqa: S101 - a copy has just been finished
        old, self.replica, self._incoming = self.replica, self._incoming, None
        self.state = state
        await self.save(swap_to=f"{RETAINED}/{uuid4()}" if retain else DISCARDED)
        await old.close()


async def leave_cluster(directory: Path) -> None:
    """Prepare a former replica for use without mirrors: what it stores from now on is not part of its cluster."""

    def leave() -> None:
        if state := state_file.read(directory):
            _finish_swap(directory, state)
            state_file.write(directory, pb.ReplicaState(cluster=str(uuid4()), epoch=state.epoch))

    await in_thread(leave)


def boot_id() -> str:
    """Return a value that changes when the machine restarts, and loses what was not synced."""
    try:
        return BOOT_ID.read_text().strip()
    except OSError:
        return str(uuid4())


def _finish_swap(directory: Path, state: pb.ReplicaState) -> None:
    """Move a committed copy into place and delete leftovers. It can be repeated after a crash at any point."""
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
    (directory / UNFINISHED).unlink(missing_ok=True)
    for name in (INCOMING, DISCARDED):
        shutil.rmtree(directory / name, ignore_errors=True)


def _delete_summaries(directory: Path) -> None:
    """Make the next recovery read every index in full."""
    for path in list((directory / DATA / QUEUES).rglob(summary.NAME)):
        path.unlink()


def _size_of(directory: Path) -> int:
    size = 0
    for path in directory.rglob("*"):
        with suppress(FileNotFoundError):
            size += path.stat().st_size if path.is_file() else 0
    return size
