"""The data directory of a Store, which notices at a start that the directory of a queue has vanished.

Each directory of a queue has a *witness*: an empty file that is created after it, and durably deleted before it. A
crash can therefore leave a directory without a witness, which the next start adds, but never the opposite.

The witnesses are below `SCRATCH`. Backups omit that, and releases that would not maintain them delete it at startup.
"""

from contextlib import suppress
from urllib.parse import quote, unquote

from forebay.msgstore import RealDisk
from forebay.msgstore.damage_log import DamageLog
from forebay.store.backing.queue_directory import QUEUES, level_names, queue_path, uid_of
from forebay.store.backing.scratch_disk import SCRATCH

WITNESSES = f"{SCRATCH}/witnesses"


class WitnessedDisk(RealDisk):
    """A `RealDisk` that keeps the witnesses. All methods block."""

    def make_folder(self, name: str) -> None:
        """See `Disk`. The witness is not synced."""
        is_new_index = name.startswith(f"{QUEUES}/") and not self.exists(name)
        super().make_folder(name)
        if is_new_index:
            self._add_witness(queue_path(uid_of(name)))
            self._add_witness(name)

    def remove_folder(self, name: str) -> None:
        """See `Disk`. A queue is only erased as a whole, so its priority levels share one sync."""
        if self.exists(_witness_of(name)):
            for directory in self._directories_of(uid_of(name)):
                with suppress(FileNotFoundError):
                    self.unlink(_witness_of(directory))
            self.sync_folder(WITNESSES)
        super().remove_folder(name)

    def clear_scratch(self) -> None:
        """Delete the files of temporary queues."""
        for name in self.names(SCRATCH):
            if (path := f"{SCRATCH}/{name}") != WITNESSES:
                with suppress(OSError):
                    self.unlink(path)
        if self.exists(WITNESSES):
            self.sync_folder(WITNESSES)  # A killed process may have left a deletion unsynced.

    def report_vanished(self, damage: DamageLog) -> set[str]:
        """Report each vanished directory once, and add the missing witnesses. Call it before any queue is created.

        Returns the UIDs of the queues that have vanished as a whole. The caller records their loss.
        """
        witnessed = set(map(unquote, self.names(WITNESSES)))
        present = set()
        for uid in self.names(QUEUES):
            try:
                present.update(self._directories_of(uid))
            except OSError:  # Opening the queue reports that.
                witnessed = {directory for directory in witnessed if uid_of(directory) != uid}
        vanished = set()
        for directory in sorted(witnessed - present):
            if queue_path(uid_of(directory)) in present:
                damage.add(directory, records=1)
            else:
                damage.add(directory)
                vanished.add(uid_of(directory))
            self.unlink(_witness_of(directory))
        if unwitnessed := sorted(present - witnessed):
            self.sync_folder(QUEUES)
            for directory in unwitnessed:
                self._add_witness(directory)
        return vanished

    def _directories_of(self, uid: str) -> list[str]:
        path = queue_path(uid)
        return [path, *(f"{path}/{level}" for level in level_names(self, path))]

    def _add_witness(self, directory: str) -> None:
        with suppress(OSError):  # It exists, or the disk is full and the next start tries again.
            (self.path / WITNESSES).mkdir(parents=True, exist_ok=True)
            self.create(_witness_of(directory)).close()


def _witness_of(directory: str) -> str:
    return f"{WITNESSES}/{quote(directory, safe='')}"
