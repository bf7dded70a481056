"""Layout of a store's data directory, and operations on whole queue directories."""

import re
from collections.abc import Iterable
from pathlib import Path

from forebay.msgstore import Disk
from forebay.msgstore.queue_index import erasure

DATA = "data"
"""Subdirectory of the store's directory that holds messages and queues."""
QUEUES = "queues"
"""Subdirectory of `DATA` with one directory per queue, named by its UID."""
LEVEL = re.compile(r"p\d+")
"""Pattern for the names of a priority queue's subdirectories, one per level."""


def queue_path(uid: str) -> str:
    """Return a queue's directory, relative to `DATA`."""
    return f"{QUEUES}/{uid}"


def uid_of(directory: str) -> str:
    """Return the UID of the queue that an index directory belongs to."""
    return directory.removeprefix(f"{QUEUES}/").partition("/")[0]


def level_of(directory: str) -> int:
    """Return the priority level of an index directory."""
    return int(directory.removeprefix(f"{QUEUES}/").partition("/p")[2] or 0)


def level_names(disk: Disk, directory: str) -> list[str]:
    """Return the level subdirectories of a queue; empty if it has no priorities."""
    return [name for name in disk.names(directory) if LEVEL.fullmatch(name)]


def index_directories(disk: Disk, directory: str) -> list[str]:
    """Return the directories that contain the indexes of the queue stored in `directory`.

    These are the subdirectories of its priority levels, `directory` itself, or both.
    """
    levels = [f"{directory}/{name}" for name in level_names(disk, directory)]
    has_files = len(disk.names(directory)) > len(levels)
    return [*levels, directory] if has_files or not levels else levels


def stored_max_priority(names: Iterable[str]) -> int:
    """Return the `maxPriority` of a queue whose directory has these entries."""
    return max((int(name[1:]) for name in names if LEVEL.fullmatch(name)), default=0)


def stored_queues(store_directory: Path) -> dict[str, int]:
    """Return the `maxPriority` of each queue on disk, by uid. Blocks, but only lists directories."""
    root = store_directory / DATA / QUEUES
    queues = sorted(path for path in root.iterdir() if path.is_dir()) if root.is_dir() else []
    return {queue.name: stored_max_priority(entry.name for entry in queue.iterdir()) for queue in queues}


def erase(disk: Disk, directory: str) -> None:
    """Delete a queue's directory, including its levels. Blocks."""
    if not disk.exists(directory):
        return
    for name in level_names(disk, directory):
        erase(disk, f"{directory}/{name}")
    erasure.erase(disk, directory)
