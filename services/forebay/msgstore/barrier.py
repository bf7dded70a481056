"""Syncs all files of a disk with one call. Not every `Disk` supports that."""

import os
from concurrent.futures import Future, wait
from pathlib import Path
from threading import Event, Thread
from typing import Protocol, runtime_checkable

from forebay.runtime.file_system_sync import sync_file_system

POLL_SECONDS = 0.1


class Barrier(Protocol):
    """A handle that syncs all files of a disk with one call.

    Open it before writing the files, or the sync may miss their write errors.
    """

    def sync(self, stopping: Event) -> None:
        """Make the content and the names of all files durable. Raises `OSError`.

        Once `stopping` is set, the call may return before they are durable.
        """

    def close(self) -> None:
        """Release the barrier's resources."""


@runtime_checkable
class BarrierDisk(Protocol):
    """A `Disk` that may be able to sync all its files at once, through a `Barrier`."""

    has_barrier: bool

    def barrier(self) -> Barrier:
        """Open a `Barrier`, a handle that syncs all files of this disk with one call. Raises `OSError`."""
        ...


class FileSystemBarrier:
    """A `Barrier` for the file system of a directory."""

    def __init__(self, directory: Path) -> None:
        self._descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)

    def sync(self, stopping: Event) -> None:
        """Call `syncfs` in a thread of its own, because the call cannot be interrupted."""
        result: Future[None] = Future()
        Thread(target=_sync_and_close, args=(os.dup(self._descriptor), result), name="syncfs", daemon=True).start()
        while not stopping.is_set():
            if wait([result], POLL_SECONDS).done:
                result.result()
                return

    def close(self) -> None:
        """Release the barrier's resources."""
        os.close(self._descriptor)


def _sync_and_close(descriptor: int, result: Future[None]) -> None:
    try:
        sync_file_system(descriptor)
    except Exception as error:  # noqa: BLE001 - the waiting thread raises it
        result.set_exception(error)
    else:
        result.set_result(None)
    finally:
        os.close(descriptor)
