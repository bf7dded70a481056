"""The checkpoint of a logged index while it runs in a group, with the index free for reads between its steps."""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from threading import Lock

from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.errors import MessageStoreError, StoreFailedError
from forebay.msgstore.queue_index.checkpoint import Steps, run_steps


class PendingCheckpoint:
    """A `SteppedCheckpoint`. `writing` takes `disk_lock`, and `on_end` is called without it after the last step."""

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
        """What the last step has written, even if it then ran out of space."""

    def advance(self) -> bool:
        """See `SteppedCheckpoint`."""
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
        """See `SteppedCheckpoint`."""
        with self._disk_lock:
            self._abort(error)

    def _abort(self, error: MessageStoreError) -> None:
        self.running = False
        with suppress(MessageStoreError):
            self._steps.throw(error)

    def finish(self) -> None:
        """Take the remaining steps at once, with their own syncs. The caller holds the disk lock.

        A checkpoint that has left its group for lack of space is synced too: no later one writes its segments again.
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
        """Leave the files as a crash would. The caller holds the disk lock."""
        self.running = False
        self._unsynced.clear()
        self._steps.close()
