"""An in-memory disk that can fill up, or lose power at any operation and discard unsynced data."""

import errno
import random
from collections.abc import Callable, Sequence
from threading import RLock

from forebay.msgstore.disk import Buffer, CachedFile, File


class PowerLoss(OSError):  # noqa: N818 - an event, not a kind of error
    """Raised by the operation at which power is lost, and by all later ones."""

    def __init__(self) -> None:
        super().__init__(errno.EIO, "power loss")


class Inode:
    """A file's content: `durable` is what a sync has covered."""

    def __init__(self, durable: bytes = b"") -> None:
        self.data = bytearray(durable)
        self.durable = durable
        self.dropped: set[int] = set()
        """The offsets whose write has failed. As in Linux, they count as written, and only the cache has them."""

    def written(self) -> bytes:
        """Return what the disk holds once everything that the cache counts as unwritten has been written."""
        if not self.dropped:
            return bytes(self.data)
        content = bytearray(self.data)
        for offset in self.dropped:
            content[offset] = 0
        return bytes(content)

    def fail_writes(self) -> None:
        """Drop everything that a sync would write."""
        start = len(self.durable) if self.data.startswith(self.durable) else 0
        self.dropped.update(range(start, len(self.data)))

    def survivor(self, chance: random.Random | None) -> bytes:
        """Return the content after a power loss: the synced part, and randomly a torn or zeroed part of the rest."""
        if chance is None or self.data == self.durable:
            return self.durable
        if not self.data.startswith(self.durable):
            return chance.choice([self.durable, self.written()])
        rest = self.written()[len(self.durable) :]
        cut = chance.randrange(len(rest) + 1)
        return self.durable + chance.choice([b"", rest, rest[:cut], bytes(cut), bytes(cut) + rest[cut:]])


class PowerLossDisk:
    """A `Disk` on which only synced content under synced names survives a power loss.

    `crash_at` is the number of the operation (from 1) at which power is lost, or None for never. An interrupted
    append writes part of its data. `limit` is the capacity in bytes. `sync_errors` is the number of upcoming syncs
    that fail, and `fail_at` the number of a single one (from 1, as `syncs` counts). A failed sync drops its pages.
    With `killed_in_sync`, the process ends before it sees the error.
    """

    def __init__(self, *, crash_at: int | None = None, limit: int = 1 << 40) -> None:
        self.has_barrier = True
        self.crash_at = crash_at
        self.limit = limit
        self.sync_errors = 0
        self.syncs = 0
        self.fail_at: int | None = None
        self.killed_in_sync = False
        self.operations = 0
        self.crashed = False
        self.before: PowerLossDisk | None = None
        """The disk as it was before the power loss."""
        self.lock = RLock()
        self._names: dict[str, Inode] = {}
        self._durable: dict[str, Inode] = {}
        self._pending: list[Callable[[dict[str, Inode]], None]] = []
        self._directories: set[str] = {""}

    def after_power_loss(self, chance: random.Random | None = None) -> PowerLossDisk:
        """Return the disk after a reboot. With `chance`, some unsynced data survives, possibly torn."""
        with self.lock:
            self.crashed = True
            names = dict(self._durable)
            if chance is not None:
                for change in self._pending[: chance.randrange(len(self._pending) + 1)]:
                    change(names)
            disk = PowerLossDisk(limit=self.limit)
            disk.before = self
            survivors = {inode: Inode(inode.survivor(chance)) for inode in names.values()}
            disk._names = {name: survivors[inode] for name, inode in names.items()}
            disk._durable = dict(disk._names)
            disk._directories = set(self._directories)
            return disk

    def after_kill(self) -> PowerLossDisk:
        """Treat the interruption as the end of the process instead: unsynced data stays, and is still unsynced."""
        self.crashed, self.crash_at = False, None
        return self

    def contents(self, name: str) -> bytearray:
        """Return a file's current content, which a test can corrupt in place."""
        return self._inode(name).data

    def settle(self) -> None:
        """Make everything durable, the damage done to `contents` included."""
        for inode in self._names.values():
            inode.dropped.clear()
            inode.durable = bytes(inode.data)
        self._durable = dict(self._names)
        self._pending.clear()

    def step(self) -> bool:
        """Count an operation, and return whether power is lost during it."""
        if self.crashed:
            raise PowerLoss
        self.operations += 1
        self.crashed = self.operations == self.crash_at
        return self.crashed

    def checked_step(self) -> None:
        """Count an operation that has no effect if power is lost during it."""
        if self.step():
            raise PowerLoss

    def used(self) -> int:
        """Return the total size of all files in bytes."""
        return sum(len(inode.data) for inode in self._names.values())

    def create(self, name: str) -> File:
        with self.lock:
            self.checked_step()
            if name in self._names:
                raise FileExistsError(errno.EEXIST, name)
            self._check_directory(name)
            inode = Inode()
            self._change(lambda names: names.__setitem__(name, inode))
            return PowerLossFile(self, name, inode)

    def open(self, name: str) -> File:
        with self.lock:
            return PowerLossFile(self, name, self._inode(name))

    def names(self, directory: str = "") -> list[str]:
        with self.lock:
            start = f"{directory}/" if directory else ""
            below = [name for name in (*self._names, *self._directories) if name and name.startswith(start)]
            return sorted({name[len(start) :].partition("/")[0] for name in below})

    def exists(self, name: str) -> bool:
        with self.lock:
            return name in self._names or name in self._directories

    def make_folder(self, name: str) -> None:
        with self.lock:
            self.checked_step()
            parts = name.split("/")
            self._directories.update("/".join(parts[: depth + 1]) for depth in range(len(parts)))

    def remove_folder(self, name: str) -> None:
        with self.lock:
            self.checked_step()
            if self.names(name):
                raise OSError(errno.ENOTEMPTY, name)
            self._directories.discard(name)

    def rename(self, old: str, new: str) -> None:
        with self.lock:
            self.checked_step()
            inode = self._inode(old)

            def change(names: dict[str, Inode]) -> None:
                if names.get(old) is inode:
                    del names[old]
                names[new] = inode

            self._change(change)

    def unlink(self, name: str) -> None:
        with self.lock:
            self.checked_step()
            self._inode(name)

            def change(names: dict[str, Inode]) -> None:
                names.pop(name, None)

            self._change(change)

    def sync_folder(self, directory: str = "") -> None:
        with self.lock:
            self.sync_step()
            # All directories share one journal, as in ext4 and XFS.
            self._durable = dict(self._names)
            self._pending.clear()

    def barrier(self) -> PowerLossBarrier:
        return PowerLossBarrier(self)

    def sync_all(self) -> None:
        """Sync all files and names at once."""
        with self.lock:
            self.sync_step(*self._names.values())
            self._durable = dict(self._names)
            self._pending.clear()

    def free_bytes(self) -> int:
        with self.lock:
            return max(self.limit - self.used(), 0)

    def sync_step(self, *inodes: Inode) -> None:
        """Sync these files, or fail if the test asked for it."""
        self.checked_step()
        self.syncs += 1
        if self.sync_errors or self.syncs == self.fail_at:
            self.sync_errors = max(0, self.sync_errors - 1)
            self.crashed = self.killed_in_sync
            for inode in inodes:
                inode.fail_writes()
            raise OSError(errno.EIO, "sync failed")
        for inode in inodes:
            inode.durable = inode.written()

    def _change(self, change: Callable[[dict[str, Inode]], None]) -> None:
        change(self._names)
        self._pending.append(change)

    def _check_directory(self, name: str) -> None:
        directory = name.rpartition("/")[0]
        if directory not in self._directories:
            raise FileNotFoundError(errno.ENOENT, directory)

    def _inode(self, name: str) -> Inode:
        try:
            return self._names[name]
        except KeyError:
            raise FileNotFoundError(errno.ENOENT, name) from None


class PowerLossBarrier:
    """A `Barrier` of a `PowerLossDisk`."""

    def __init__(self, disk: PowerLossDisk) -> None:
        self.sync = lambda stopping: disk.sync_all()

    def close(self) -> None:
        pass


class PowerLossFile(CachedFile):
    """A file of a `PowerLossDisk`."""

    def __init__(self, disk: PowerLossDisk, name: str, inode: Inode) -> None:
        self._disk = disk
        self._name = name
        self._inode = inode

    @property
    def name(self) -> str:
        return self._name

    def append(self, buffers: Sequence[Buffer]) -> int:
        data = b"".join(buffers)
        with self._disk.lock:
            start = len(self._inode.data)
            if self._disk.step():
                self._inode.data += data[: len(data) // 2]
                raise PowerLoss
            if self._disk.used() + len(data) > self._disk.limit:
                raise OSError(errno.ENOSPC, "no space left")
            self._inode.data += data
            return start

    def copy_from(self, source: File, size: int, offset: int) -> int:
        return self.append([source.pread(size, offset)])

    def pread(self, size: int, offset: int) -> bytes:
        with self._disk.lock:
            if self._disk.crashed:
                raise PowerLoss
            return bytes(self._inode.data[offset : offset + size])

    def pread_into(self, buffer: memoryview, offset: int, *, wait: bool) -> int | None:
        data = self.pread(len(buffer), offset)
        buffer[: len(data)] = data
        return len(data)

    def drop_cache(self) -> None:
        with self._disk.lock:
            self._inode.data[:] = self._inode.written()
            self._inode.dropped.clear()

    def _flush(self) -> None:
        with self._disk.lock:
            self._disk.sync_step(self._inode)

    def _overwrite(self, data: bytes, offset: int) -> None:
        with self._disk.lock:
            self._disk.checked_step()
            self._inode.data[offset : offset + len(data)] = data
            self._inode.dropped.difference_update(range(offset, offset + len(data)))

    def size(self) -> int:
        return len(self._inode.data)

    def _truncate(self, size: int) -> None:
        with self._disk.lock:
            self._disk.checked_step()
            del self._inode.data[size:]
            self._inode.dropped = {offset for offset in self._inode.dropped if offset < size}

    def close(self) -> None:
        pass
