"""Where the files of a store are, and what is done to folders of queues as a whole."""

import asyncio
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

from forebay.msgstore import Disk

T = TypeVar("T")

DATA = "data"
"""Folder of messages and queues within that of the store."""
FOLDER = "queues"
"""Each queue has a folder of the name of its identity in it."""
LEVEL = re.compile(r"p\d+")
"""Names of the folders that a queue with priorities has in its own, one for each level."""


def folder_of(uid: str) -> str:
    """Where the queue of an identity lives."""
    return f"{FOLDER}/{uid}"


def levels_in(disk: Disk, folder: str) -> list[str]:
    """Names of the levels in the folder of a queue; none where it has no priorities."""
    return [name for name in disk.names(folder) if LEVEL.fullmatch(name)]


def index_directories(disk: Disk, folder: str) -> list[str]:
    """Return the directories of a stored queue that hold an index: its priority levels, its own, or both."""
    levels = [f"{folder}/{name}" for name in levels_in(disk, folder)]
    has_files = len(disk.names(folder)) > len(levels)
    return [*levels, folder] if has_files or not levels else levels


def max_priority_of(names: Iterable[str]) -> int:
    """Return the `maxPriority` of a queue whose directory has these entries."""
    return max((int(name[1:]) for name in names if LEVEL.fullmatch(name)), default=0)


def stored_queues(store_directory: Path) -> dict[str, int]:
    """Return the `maxPriority` of each queue on disk, by uid. Blocks, but only lists directories."""
    root = store_directory / DATA / FOLDER
    queues = sorted(path for path in root.iterdir() if path.is_dir()) if root.is_dir() else []
    return {queue.name: max_priority_of(entry.name for entry in queue.iterdir()) for queue in queues}


def erase(disk: Disk, folder: str) -> None:
    """Delete a folder and what is in it, down to the levels of a queue; blocks."""
    if not disk.exists(folder):
        return
    for name in disk.names(folder):
        path = f"{folder}/{name}"
        if LEVEL.fullmatch(name):
            erase(disk, path)
        else:
            disk.unlink(path)
    disk.remove_folder(folder)


async def in_thread(work: Callable[[], T]) -> T:
    """Do what blocks."""
    return await asyncio.get_running_loop().run_in_executor(None, work)
