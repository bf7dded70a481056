"""Recovers the feed log at startup: reads the segments and the journal, and skips corrupt records."""

from array import array
from contextlib import closing
from dataclasses import dataclass

from forebay.feed_log_format.frames import Gap, content_start, scan, torn_tail
from forebay.feed_log_format.log_segment import DIRECTORY as LOG_DIRECTORY
from forebay.feed_log_format.log_segment import SLOT_MASK, Entry, segment_name, segment_number
from forebay.feed_log_format.releases import DIRECTORY as JOURNAL_DIRECTORY
from forebay.feed_log_format.releases import KIND, journal_name, journal_number, replay, state
from forebay.feed_log_format.segment_bits import SegmentBits
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import Disk, settle
from forebay.msgstore.errors import FormatError
from forebay.outfeed.log.disk_files import read_file, truncate_file
from forebay.outfeed.log.log_files import LogFiles
from forebay.outfeed.log.ownership import GroupNames, Ownership
from forebay.outfeed.log.ownership_journal import OwnershipJournal
from forebay.outfeed.log.peer_numbers import NAME as PEERS_NAME
from forebay.outfeed.log.peer_numbers import PeerNumbers

CLEAN = "clean"
"""Name of the marker file that indicates a clean shutdown."""


@dataclass(slots=True)
class Recovered:
    """The state of the log after recovery."""

    files: LogFiles
    ownership: Ownership
    journal: OwnershipJournal
    peers: PeerNumbers
    next_number: int
    """The number of the segment file in which the feed log continues after recovery.

    It is always a new segment, so that the sequence numbers of partly written or corrupt records are not reused.
    """
    was_clean: bool


def recover(disk: Disk, damage: DamageLog) -> Recovered:
    """Read the feed log from disk at startup, and return its state.

    If a crash interrupted the last append, the incomplete data is cut off. Other corrupt records are listed in
    `files.damage` of the result. Raises `FormatError` if a file was written by a newer release, or if the file of peer
    numbers is missing while peers still need articles.
    """
    was_clean = _consume_clean_marker(disk)
    _prepare(disk, LOG_DIRECTORY)
    _prepare(disk, JOURNAL_DIRECTORY)
    if not was_clean:
        _sync_leftovers(disk)
    files = LogFiles(disk, damage)
    ownership = Ownership()
    numbers = sorted(number for name in disk.names(LOG_DIRECTORY) if (number := segment_number(name)) is not None)
    sizes: dict[int, array[int]] = {}
    for number in numbers:
        may_be_torn = number == numbers[-1] and not was_clean
        entries = _load(disk, files, number, may_be_torn=may_be_torn)
        ownership.segments[number] = _bits(number, entries, ownership.groups)
        sizes[number] = array("I", [entry.size for entry in entries])
    journal = _recover_journal(disk, ownership, files, was_clean=was_clean)
    peers = _recover_peers(disk, ownership)
    ownership.touched.update(ownership.segments)
    if _clear_unknown_peers(ownership, set(peers.items().values())):
        journal.replace(state(list(ownership.segments.values()), ownership.checkpoints))
    for number, segment in ownership.segments.items():
        ownership.owed_bytes.update(segment.owed_bytes(sizes[number]))
    next_number = numbers[-1] + 1 if numbers else 0
    return Recovered(files, ownership, journal, peers, next_number, was_clean)


def write_clean_marker(disk: Disk) -> None:
    """Record that the log was closed with everything on disk."""
    disk.create(CLEAN).close()
    disk.sync_folder()


def _consume_clean_marker(disk: Disk) -> bool:
    if not disk.exists(CLEAN):
        return False
    disk.unlink(CLEAN)
    disk.sync_folder()
    return True


def _prepare(disk: Disk, directory: str) -> None:
    disk.make_folder(directory)
    for name in disk.names(directory):
        if name.endswith(".new"):
            disk.unlink(f"{directory}/{name}")


def _sync_leftovers(disk: Disk) -> None:
    """Sync the feed log's files after a crash, because their last writes may be only in the page cache.

    The service will treat the articles in those files as already received, and refuse them if they are offered again.
    They must therefore survive a later power failure.
    """
    for directory, number_of in ((LOG_DIRECTORY, segment_number), (JOURNAL_DIRECTORY, journal_number)):
        for name in disk.names(directory):
            if number_of(name) is not None:
                with closing(disk.open(f"{directory}/{name}")) as file:
                    settle(file)
        disk.sync_folder(directory)
    disk.sync_folder()  # for the peer numbers


def _load(disk: Disk, files: LogFiles, number: int, *, may_be_torn: bool) -> list[Entry]:
    entries, data, gaps = files.load(number)
    name = segment_name(number)
    files.indexes[number].size = _handle_damage(disk, name, data, gaps, files, may_be_torn=may_be_torn)
    return entries


def _handle_damage(disk: Disk, name: str, data: bytes, gaps: list[Gap], files: LogFiles, *, may_be_torn: bool) -> int:
    """Deal with the corrupt regions `gaps` of a log file, and return the file's resulting size.

    If `may_be_torn` is set, an incomplete write at the end of the file is cut off. All other regions are reported as
    damage.
    """
    size = len(data)
    tail = torn_tail(data, gaps) if may_be_torn else None
    if tail is not None:
        truncate_file(disk, name, tail)
        gaps.pop()
        size = tail
    files.note(name, gaps)
    return size


def _bits(number: int, entries: list[Entry], groups: GroupNames) -> SegmentBits:
    slots = [entry.seq & SLOT_MASK for entry in entries]
    width = max((len(entry.peers) for entry in entries), default=1)
    bits = b"".join([entry.peers.ljust(width, b"\0") for entry in entries])
    names = array("H", [groups.number(entry.group) for entry in entries])
    dense = slots == list(range(len(slots)))
    return SegmentBits(number, range(len(slots)) if dense else array("H", slots), bits, width, names)


def _recover_journal(disk: Disk, ownership: Ownership, files: LogFiles, *, was_clean: bool) -> OwnershipJournal:
    numbers = sorted(number for name in disk.names(JOURNAL_DIRECTORY) if (number := journal_number(name)) is not None)
    if not numbers:
        return OwnershipJournal.create(disk, 0, [])
    for number in numbers[:-1]:
        disk.unlink(journal_name(number))
    name = journal_name(numbers[-1])
    data = read_file(disk, name)
    gaps: list[Gap] = []
    for begin, end in scan(data, gaps, content_start(data, KIND, name)):
        replay(data, begin, end, ownership.segments, ownership.checkpoints)
    _handle_damage(disk, name, data, gaps, files, may_be_torn=not was_clean)
    return OwnershipJournal.open(disk, numbers[-1])


def _recover_peers(disk: Disk, ownership: Ownership) -> PeerNumbers:
    if not disk.exists(PEERS_NAME) and not all(segment.dead for segment in ownership.segments.values()):
        raise FormatError(
            f"{PEERS_NAME} is missing: restore it, or remove the directories {LOG_DIRECTORY} and {JOURNAL_DIRECTORY}"
        )
    peers = PeerNumbers.open(disk)
    for number in peers.items().values():
        ownership.checkpoints.setdefault(number, -1)
    return peers


def _clear_unknown_peers(ownership: Ownership, known: set[int]) -> bool:
    """Clear the bitmap bits of the peer numbers that belong to no peer, and return whether any were set.

    A corrupt journal can leave such bits.
    """
    cleared = False
    for segment in ownership.segments.values():
        for peer in set(segment.peers) - known:
            if segment.count_owed(peer):
                cleared = True
                segment.clear_run(peer, 0, SLOT_MASK + 1)
    for peer in ownership.checkpoints.keys() - known:
        del ownership.checkpoints[peer]
    return cleared
