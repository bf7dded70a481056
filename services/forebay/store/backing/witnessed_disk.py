"""Access to a Store's data directory that detects at startup if a queue's directory is missing.

Each queue directory has an empty marker file, called its witness. The marker is created after the directory, and
durably deleted before it. A marker without its directory therefore means lost data. A crash can only leave a directory
without its marker, which the next start then adds.

The markers are kept under the directory `SCRATCH`. Backups leave that directory out.
"""

from contextlib import suppress
from urllib.parse import quote, unquote

from forebay.msgstore import RealDisk
from forebay.msgstore.damage_log import DamageLog
from forebay.store.backing.queue_directory import QUEUES, level_names, queue_path, uid_of
from forebay.store.backing.scratch_disk import SCRATCH

WITNESSES = f"{SCRATCH}/witnesses"


class WitnessedDisk(RealDisk):
    """A `RealDisk` that keeps a witness (marker) file for each queue directory, to detect its loss.

    All methods block.
    """

    def make_folder(self, name: str) -> None:
        """Create a directory.

        For a queue's directory, also create the marker files that reveal its loss, without a sync.
        """
        is_new_index = name.startswith(f"{QUEUES}/") and not self.exists(name)
        super().make_folder(name)
        if is_new_index:
            self._add_witness(queue_path(uid_of(name)))
            self._add_witness(name)

    def remove_folder(self, name: str) -> None:
        """Remove a directory.

        For a queue's directory, first durably delete the queue's marker files, or the next start would report the queue
        as lost. A queue is always erased as a whole, so the markers of all its priority levels are deleted together,
        with one sync.
        """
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
        """Report missing queue directories to `damage`, and return the UIDs of entirely missing queues.

        A directory counts as missing if its marker file still exists. That marker is then deleted, so each loss is
        reported only once. Directories that have no marker get one.

        Call this before any queue is created. The caller must record the loss of the returned queues.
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
