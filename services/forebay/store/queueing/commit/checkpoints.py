"""Runs the checkpoints that queues ask for after a commit, in the background."""

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from math import inf

from forebay.common.clock import Clock
from forebay.store.queueing.commit import full_disk
from forebay.store.queueing.commit.participant import CommitParticipant


class Checkpoints:
    """Runs the queues' checkpoints in the background, at most one per queue at a time.

    When one finishes, `on_finished` is called with the queue and with the error, if any.
    """

    def __init__(
        self, pool: Executor, clock: Clock, on_finished: Callable[[CommitParticipant, Exception | None], None]
    ) -> None:
        self.running: dict[CommitParticipant, asyncio.Task[None]] = {}
        self._pool = pool
        self._clock = clock
        self._on_finished = on_finished
        self._paused_until = -inf

    def start(self, participant: CommitParticipant) -> None:
        """Start a queue's checkpoint, unless it has one running or checkpoints are paused."""
        if participant not in self.running and self._clock.monotonic() >= self._paused_until:
            self.running[participant] = asyncio.ensure_future(self._run(participant))

    def pause(self) -> None:
        """Start no checkpoints for one retry interval, because the disk is full."""
        self._paused_until = self._clock.monotonic() + full_disk.RETRY_SECONDS

    async def wait_for(self, participant: CommitParticipant) -> None:
        """Wait until a queue's running checkpoint, if any, has finished."""
        if task := self.running.get(participant):
            await asyncio.wait([task])

    async def wait_for_all(self) -> None:
        """Wait until the running checkpoints have finished."""
        if self.running:
            await asyncio.wait(self.running.values())

    async def _run(self, participant: CommitParticipant) -> None:
        error: Exception | None = None
        try:
            await asyncio.get_running_loop().run_in_executor(self._pool, participant.checkpoint)
        except Exception as failure:  # noqa: BLE001 - passed on
            error = failure
        finally:
            del self.running[participant]
        self._on_finished(participant, error)
