"""Runs a queue index's checkpoint in steps, so that a group of checkpoints can share each disk sync.

The index can be read between the steps.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from threading import Lock

from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.errors import MessageStoreError, StoreFailedError
from forebay.msgstore.queue_index.checkpoint import Steps, run_steps


class PendingCheckpoint:
    """A queue index's checkpoint in progress, which a `CheckpointGroup` runs one step at a time.

    Each step runs inside the context manager `writing`, which acquires `disk_lock`. After the last step, the callback
    `on_end` is called with the lock released.
    """

    def __init__(
        self,
        steps: Steps,
        health: DiskHealth,
        disk_lock: Lock,
        writing: Callable[[], AbstractContextManager[None]],
        on_end: Callable[[], None],
    ) -> None:
        self.running = True
        self._steps = steps
        self._health = health
        self._disk_lock = disk_lock
        self._writing = writing
        self._on_end = on_end
        self._unsynced: set[str] = set()
        """Names of the files that the checkpoint's latest step wrote, which still have to be synced.

        They are listed even if that step then ran out of disk space.
        """

    def advance(self) -> bool:
        """Run the next step of a queue index checkpoint, and return whether another step follows.

        The caller must first sync what the previous step wrote.
        """
        with self._writing():
            self._unsynced.clear()
            with self._health.deferring(self._unsynced):
                while self.running and not self._unsynced:
                    self._step()
            needs_sync = bool(self._unsynced)
        if not needs_sync:
            self._on_end()
        return needs_sync

    def _step(self) -> None:
        self.running = False
        for _ in self._steps:
            self.running = True
            return

    def fail(self, error: StoreFailedError) -> None:
        """Abort the checkpoint, because its last step may not have reached the disk."""
        with self._disk_lock:
            self._abort(error)

    def _abort(self, error: MessageStoreError) -> None:
        self.running = False
        with suppress(MessageStoreError):
            self._steps.throw(error)

    def finish(self) -> None:
        """Complete the checkpoint now, and sync its files without waiting for a group of checkpoints.

        The caller must hold the disk lock. If the checkpoint has already stopped for lack of disk space, the files that
        it wrote are still synced. A later checkpoint would not write those segments again.
        """
        try:
            self._sync()
        except StoreFailedError as error:
            self._abort(error)
            raise
        self._unsynced.clear()
        self.running = False
        run_steps(self._steps)

    def _sync(self) -> None:
        try:
            self._health.sync_deferred(self._unsynced)
        except OSError as error:
            raise self._health.translate_error(error) from error

    def cancel(self) -> None:
        """Stop the checkpoint without syncing or cleaning up, which leaves its files as a crash would.

        The caller must hold the disk lock.
        """
        self.running = False
        self._unsynced.clear()
        self._steps.close()
