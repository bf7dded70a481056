"""Archives all queues of a job, either once or repeatedly at an interval.

Each queue has its own thread, so that a slow queue does not delay the others.
"""

import logging
import math
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial

from forebay.common.errors import ForebayError
from forebay_spark.archive.job.archiver import ArchiveRun, QueueArchiver
from forebay_spark.archive.job.status import COUNTER_NAMES, ArchiveStatus, QueueStatus, StatusCallback
from forebay_spark.archive.sources import Source
from forebay_spark.archive.tasks import SparkStoppedError, has_stopped

log = logging.getLogger(__name__)

QUEUES_PER_STORE = 4
"""Maximum number of queues of one Store that are archived at the same time.

A queue does not count while it commits a batch or waits to do so.
"""
GATHERING_SECONDS = 5.0
"""Maximum seconds that a commit waits for the batches of other queues, so that they can share it.

The time counts from the start of each pass over the queues.
"""
COMPACTION_SECONDS = 600.0
STOP_SECONDS = 20.0
"""Seconds that the batches in progress get to finish when the archive job stops.

After that they are abandoned. This is safe, because the job recovers from it as it does from a crash.
"""
POLL_SECONDS = 0.05


class _Worker:
    """A long-lived thread that runs one task, such as archiving a queue, when `start` is called while it is idle."""

    def __init__(
        self, name: str, work: Callable[[], None], slot: AbstractContextManager[object], *, quiet: bool
    ) -> None:
        self._name, self._work, self._slot, self._quiet = name, work, slot, quiet
        self._due = threading.Event()
        self._ended = False
        self.busy = False
        self.error = ""
        self.fatal: BaseException | None = None
        # A call that hangs must not keep the process from exiting.
        threading.Thread(target=self._serve, name=f"archive {name}", daemon=True).start()

    def start(self) -> None:
        if not self.busy:
            self.busy = True
            self._due.set()

    def end(self) -> None:
        self._ended = True
        self._due.set()

    def _serve(self) -> None:
        while self._due.wait() and not self._ended:
            self._due.clear()
            try:
                with self._slot:
                    self._work()
                self._set_error("")
            except BaseException as error:  # noqa: BLE001 - the main thread raises what is unexpected
                if isinstance(error, ForebayError | OSError) and not isinstance(error, SparkStoppedError):
                    self._set_error(str(error) or type(error).__name__)
                else:
                    self.fatal = error
            self.busy = False

    def _set_error(self, error: str) -> None:
        if error != self.error and not self._quiet:
            log.warning("%s: %s", self._name, error or "recovered")
        self.error = error


@contextmanager
def _released(slot: threading.Semaphore) -> Iterator[None]:
    """Release a semaphore during the block, so that another queue can write its batch."""
    slot.release()
    try:
        yield
    finally:
        slot.acquire()


class Rounds:
    """Runs the archivers of all queues in repeated passes.

    Setting `stop` ends the job after the batches in progress.
    """

    def __init__(
        self, run: ArchiveRun, sources: Sequence[Source], report: StatusCallback, stop: threading.Event
    ) -> None:
        self._run = run
        self._report = report
        self._stop = stop
        self._lock = threading.Lock()
        self._totals = Counter(dict.fromkeys(COUNTER_NAMES, 0))
        self._slots = {source.store: threading.Semaphore(QUEUES_PER_STORE) for source in sources}
        self._archivers = [
            QueueArchiver(run, source, self._count, partial(_released, self._slots[source.store])) for source in sources
        ]
        self._compaction_due: set[Source] = set()
        self._reported: ArchiveStatus | None = None

    def run(self, interval: float | None) -> ArchiveStatus:
        """Archive once, or every `interval` seconds, and return the final status. Raises `SparkStoppedError`."""
        slots = self._slots
        once = interval is None
        self._workers = [
            _Worker(str(one.source), partial(self._archive, one, once=once), slots[one.source.store], quiet=once)
            for one in self._archivers
        ]
        maintain = partial(self._run.archive.maintain, self._count, self._stop.is_set)
        self._maintenance = _Worker("maintenance", maintain, nullcontext(), quiet=once)
        try:
            self._publish()
            self._run_rounds(interval)
        finally:
            self._shut_down()
        return self._publish()

    def _run_rounds(self, interval: float | None) -> None:
        next_compaction = -math.inf
        while not self._stop.is_set():
            began = time.monotonic()
            if compact := began >= next_compaction:
                next_compaction = began + COMPACTION_SECONDS
                self._compaction_due.update(archiver.source for archiver in self._archivers)
            self._start_round(min(GATHERING_SECONDS, interval or math.inf))
            deadline = began + (math.inf if interval is None else interval)
            self._wait(self._workers, deadline)
            if compact:
                self._maintenance.start()
            self._publish()
            self._wait([self._maintenance], deadline)
            if interval is None:
                return
            if not self._stop.wait(deadline - time.monotonic()):
                self._check_spark()

    def _start_round(self, seconds: float) -> None:
        """Start a new pass over the queues by waking the idle worker threads, one per queue.

        Their batches share one commit, which waits up to `seconds` for them. It does not wait for a worker whose last
        attempt failed, or that is still busy with the previous pass.
        """
        pairs = zip(self._archivers, self._workers, strict=True)
        healthy = [archiver.source for archiver, worker in pairs if not worker.busy and not worker.error]
        self._run.archive.begin_round(healthy, seconds)
        for worker in self._workers:
            worker.start()

    def _check_spark(self) -> None:
        """Raise `SparkStoppedError` if a worker has failed and Spark has stopped.

        The errors alone do not show this, since a dead JVM looks like any unreachable server.
        """
        spark = self._run.destination.spark
        if spark and any(worker.error for worker in (*self._workers, self._maintenance)) and has_stopped(spark):
            raise SparkStoppedError("Spark has ended: look for the cause in its log, and start the job again")

    def _archive(self, archiver: QueueArchiver, *, once: bool) -> None:
        compact = archiver.source in self._compaction_due
        self._compaction_due.discard(archiver.source)
        try:
            if not self._stop.is_set():
                archiver.archive(self._stop.is_set, compact=compact)
        finally:
            self._run.archive.end_turn(archiver.source)
        if once:
            archiver.close()

    def _wait(self, workers: Sequence[_Worker], deadline: float) -> None:
        """Wait until the worker threads are idle, the deadline passes or the job is stopped.

        Publish the job's status whenever it changes meanwhile.
        """
        while True:
            busy = any(worker.busy for worker in workers)
            for worker in (*self._workers, self._maintenance):
                if worker.fatal:
                    raise worker.fatal
            if self._status() != self._reported:
                self._publish()
            if not busy or time.monotonic() >= deadline or self._stop.wait(POLL_SECONDS):
                return

    def _shut_down(self) -> None:
        workers = (*self._workers, self._maintenance)
        deadline = time.monotonic() + (STOP_SECONDS if self._stop.is_set() else 0)
        self._stop.set()
        while any(worker.busy for worker in workers) and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
        for worker in workers:
            worker.end()
        for archiver, worker in zip(self._archivers, self._workers, strict=True):
            if not worker.busy:
                archiver.close()

    def _count(self, figures: Mapping[str, int]) -> None:
        with self._lock:
            self._totals.update(figures)

    def _status(self) -> ArchiveStatus:
        queues = tuple(
            QueueStatus(
                archiver.source.store,
                archiver.source.queue,
                archiver.lag,
                archiver.last_commit,
                worker.error,
                archiver.misfits.percent,
                archiver.gaps,
                archiver.new_gaps,
                archiver.omissions,
            )
            for archiver, worker in zip(self._archivers, self._workers, strict=True)
        )
        gaps = sum(len(queue.gaps) for queue in queues)
        with self._lock:
            return ArchiveStatus({**self._totals, "gaps": gaps}, queues, self._maintenance.error)

    def _publish(self) -> ArchiveStatus:
        self._reported = status = self._status()
        self._report(status)
        return status
