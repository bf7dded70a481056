"""Protects the newest feed log records, which are not synced to disk yet, against a power failure.

Backup copies of them are kept in the message store until the log is synced, and lost records are restored from those
copies at startup.
"""

from collections import deque
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from itertools import compress
from threading import Lock

from forebay.feed_log_format.frames import scan
from forebay.feed_log_format.log_segment import DIRECTORY, segment_name
from forebay.feed_log_format.record_copies import GUARD, Marker, completed, find_marker, marker_frame
from forebay.msgstore import MessageStore
from forebay.msgstore.disk import Disk, File, replace, settle
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.reserve import Reserve
from forebay.outfeed.log.disk_files import disk_failure, sync_names


@dataclass(slots=True)
class _MarkedSegment:
    file: File
    marker: Marker
    first_message_file: int = 0


class UnsyncedTail:
    """Protects feed log records that are not yet synced to disk against a power failure.

    It keeps backup copies of them in the message store until the log is synced.

    `sync` is the only method that may run while another thread appends to the log.
    """

    def __init__(self, disk: Disk, store: MessageStore, fault: DiskFault) -> None:
        self._disk = disk
        self._store = store
        self._fault = fault
        self._segment: _MarkedSegment | None = None
        self._copies: deque[tuple[bytes, int]] = deque()
        """The backup copies whose records are not yet synced in the log, oldest first.

        Each item has the copy's ID, and the message store file that was being appended to after the copy was written.
        """
        self._lock = Lock()

    @property
    def has_copies(self) -> bool:
        """Whether some feed log records are not synced yet, and rely on their backups in the message store."""
        return bool(self._copies)

    def begin(self, number: int, file: File) -> Marker:
        """Start using backup copies for the unsynced records of the log segment `number`.

        This creates a marker file unless there is one already, and returns the marker. Recovery uses the copies only
        while that file exists. Raises `OSError` or `StoreFailedError`.
        """
        if self._segment is None:
            marker = Marker.new(number)
            self._disk.make_folder(GUARD)
            self._disk.create(marker.name).close()
            sync_names(self._disk, GUARD)
            self._segment = _MarkedSegment(file, marker)
        return self._segment.marker

    def add(self, copy_id: bytes) -> None:
        """Remember the backup copy `copy_id`, whose records were just appended to the feed log without a sync.

        The copy is kept in the message store until the log is synced.
        """
        self._copies.append((copy_id, self._store.current_file))

    def sync(self) -> None:
        """Sync the current feed log segment, and remove its records' backup copies from the message store.

        Raises `StoreFailedError`.
        """
        with self._lock:
            if self._fault.error:
                raise self._fault.error
            if self._segment and self._copies:
                self._sync(self._segment)

    def end(self) -> None:
        """Sync the current log segment, and stop using the backup copies of its records for recovery.

        This also works on a full disk.
        """
        with self._lock:
            if self._segment:
                self._sync(self._segment)
            self._segment = None
            try:
                _remove_guard(self._disk)
            except OSError as error:
                raise self._fault.record(disk_failure(error)) from error

    def _sync(self, segment: _MarkedSegment) -> None:
        if self._fault.error:
            raise self._fault.error  # After a failed sync, the success of another proves nothing.
        copies = [self._copies.popleft() for _ in range(len(self._copies))]
        try:
            segment.file.datasync()
        except OSError as error:
            raise self._fault.record(disk_failure(error)) from error
        self._store.remove_notes([copy_id for copy_id, _ in copies])
        message_file = max((number for _, number in copies), default=0)
        if message_file > segment.first_message_file:
            segment.first_message_file = message_file
            # It only shortens the search of readers that have no index.
            with suppress(OSError), closing(self._disk.open(segment.marker.name)) as marker:
                marker.append([marker_frame(message_file)])


def restore_tail(disk: Disk, store: MessageStore, reserve: Reserve) -> None:
    """Restore feed log records that were lost in a power failure, from backups in the message store.

    Call this before opening the feed log. Also call it before the message store recomputes its reference counts,
    because that deletes the backups. Raises `OSError`.
    """
    marker = find_marker(disk.names(GUARD))
    if marker and disk.exists(segment_name(marker.segment)):
        _restore_segment(disk, store, reserve, marker)
    _remove_guard(disk)


def _restore_segment(disk: Disk, store: MessageStore, reserve: Reserve, marker: Marker) -> None:
    def find_stored(keys: Sequence[bytes]) -> set[bytes]:
        return set(compress(keys, store.read_blocking(keys)))

    with closing(disk.open(segment_name(marker.segment))) as file:
        settle(file)
        disk.sync_folder(DIRECTORY)  # An earlier attempt may have replaced it.
        found = file.pread(file.size(), 0)
        copies = filter(None, store.read_blocking(marker.copy_ids()))
        whole = completed(found, copies, find_stored)
        if whole == found:
            return
        intact = _without_torn_tail(found)
        if whole.startswith(intact):  # Appending needs less space than replacing.
            lost = whole[len(intact) :]
            file.truncate(len(intact))
            reserve.retry(lambda: file.append([lost]), len(lost))
            file.datasync()
        else:
            reserve.retry(lambda: replace(disk, file.name, whole), len(whole))


def _without_torn_tail(data: bytes) -> bytes:
    end = max((end for _, end in scan(data, [], 0)), default=0)
    return data[:end]


def _remove_guard(disk: Disk) -> None:
    if disk.exists(GUARD):
        for name in disk.names(GUARD):
            disk.unlink(f"{GUARD}/{name}")
        disk.sync_folder(GUARD)
        disk.remove_folder(GUARD)
        disk.sync_folder(DIRECTORY)
