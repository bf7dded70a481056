"""Queue indexes under test: those of durable queues, on a write-ahead log, and the plain ones of temporary queues."""

from contextlib import contextmanager, suppress

from forebay.msgstore import Disk, MessageStoreError, QueueEntry, QueueIndex
from forebay.msgstore.bodies.deferred import DeferredBodies
from forebay.msgstore.bodies.store import PERSISTENT
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.queue_index.usage import IndexUsage
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.wal.log import WriteAheadLog
from forebay.msgstore.wal.logged_indexes import LoggedIndexes

DIRECTORY = "queues/q"


class NoBodies:
    """A fake of an empty message store, which needs no threads."""

    def __init__(self, disk, damage=None):
        disk.make_folder(PERSISTENT)
        self.damage = damage or DamageLog()
        self.fault = DiskFault()
        self.deferred = DeferredBodies()
        self.postponed = {}

    def count_damage(self, count, places):
        """Leave the damage to the log's own report."""


class DurableIndexes:
    """Recovers the log of a disk and opens indexes on it, as `Storage` does, but without background work."""

    def __init__(self, disk: Disk, bodies=None, *, usage=None, reserve=None, damage=None):
        bodies = bodies or NoBodies(disk, damage)
        reserve = reserve or Reserve()
        self.disk = disk
        self.wal = WriteAheadLog(disk, bodies.deferred, reserve, bodies.fault)
        self._logged = LoggedIndexes(disk, self.wal, bodies, usage or IndexUsage(), reserve, bodies.fault)
        self._recovered = self._logged.recover()

    def open(self, directory=DIRECTORY):
        return self._recovered.pop(directory) if directory in self._recovered else self._logged.open(directory)

    def close(self):
        """Close the log after its indexes, and delete the files that the next start does not need."""
        self._logged.close()
        self.wal.close()
        self.wal.delete([file for file in self.wal.files if self._is_saved(file)])

    def _is_saved(self, file):
        return all(self._logged.saved_section(name) >= section for name, section in file.sections.items())


def entry(seq, *, embedded=True, persistent=True):
    body = b"body %d" % seq if embedded else None
    return QueueEntry(seq, seq.to_bytes(16, "big"), 10, seq * 3, persistent, body)


def entries(seqs, **options):
    return [entry(seq, **options) for seq in seqs]


def open_index(disk: Disk, directory=DIRECTORY, **options):
    """Open the index of a durable queue, as the only one on its disk."""
    return DurableIndexes(disk, **options).open(directory)


@contextmanager
def opened(disk: Disk, directory=DIRECTORY, **options):
    """Like `open_index`, with a clean stop on exit that ignores disk errors."""
    with _closing(DurableIndexes(disk, **options)) as indexes, _closing(indexes.open(directory)) as index:
        yield index


def opened_plain(disk: Disk, directory=DIRECTORY):
    """Like `opened`, for an index that writes its own journal, as all did before there was a log."""
    return _closing(QueueIndex(disk, directory))


@contextmanager
def _closing(part):
    try:
        yield part
    finally:
        with suppress(OSError, MessageStoreError):
            part.close()


def all_entries(index):
    return index.read(range(index.low_seq, index.next_seq))


def seqs(index):
    return [entry.seq for entry in all_entries(index)]
