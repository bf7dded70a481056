"""Buffers the input of `forebay channel` in a journal file.

INN's innd, which writes that input, can then continue writing for as long as the outfeed service is unavailable.
"""

import asyncio
from collections import deque
from collections.abc import Sequence
from contextlib import suppress

import structlog

from forebay.cli.channel.batch_files import BatchFiles, report_cut
from forebay.cli.channel.default_journals import DefaultJournals
from forebay.cli.channel.journal import Journal
from forebay.cli.channel.lines import LineSource, UnendedLine, is_instruction

RETRY_SECONDS = 1.0
"""Time between attempts to write to a full disk."""
BATCH_RETRY_SECONDS = 30.0
TAKEOVER_SECONDS = 5.0
"""Time between two searches for default journals that other channels have left with lines in them."""
MAX_INSTRUCTIONS = 10_000
"""Maximum number of innd commands, such as `!flush`, that wait in memory. Reading pauses at this limit."""
MAX_LINES_AFTER_STOP = 10_000
"""Maximum number of unread journal lines that `forebay channel` still processes after a request to stop.

If more lines are waiting, it leaves them in the journal file for its next start, because sending their articles could
take hours.
"""

log = structlog.stdlib.get_logger(__name__)


class JournaledInput:
    """A source of input lines that buffers them on disk.

    Each article line is appended to the journal file as it arrives, and `take` reads it back from there. Commands wait
    in memory. If the file cannot be written, lines are passed to `take` directly, and the input is read only as fast as
    `take` is called.
    """

    def __init__(
        self,
        source: LineSource,
        journal: Journal,
        batches: BatchFiles | None = None,
        others: DefaultJournals | None = None,
    ) -> None:
        self.ended = source.ended
        self._source = source
        self._journal = journal
        self._batches = batches
        self._others = others
        self._instructions: deque[tuple[int, str]] = deque()
        """Commands that wait to be run, each with the number of journal lines that precede it."""
        self._unwritten: list[str] = []
        self._has_bypassed = False
        """Whether `take` has returned lines that are not in the journal file, because writing them failed.

        The outfeed may not have confirmed those lines yet, so the journal may be missing unconfirmed input.
        """
        self._is_failing = False
        self._is_stopped = False
        self._added = asyncio.Event()
        self._taken = asyncio.Event()
        self._tasks = [
            asyncio.ensure_future(work) for work in (self._move_batches(), self._take_over(), self._follow())
        ]
        self._following = self._tasks[-1]
        self._following.add_done_callback(lambda _: self._added.set())

    async def take(self) -> list[str]:
        """Wait for and return the next lines, or an empty list at the end of the input. Raises `OSError`.

        After `stop`, the list is also empty if the journal has more than `MAX_LINES_AFTER_STOP` unread lines.
        """
        if self._is_stopped and self._journal.unread > MAX_LINES_AFTER_STOP:
            return []
        while not (lines := self._next()):
            if self._following.done():
                self._following.result()
                break
            self._added.clear()
            await self._added.wait()
        self._taken.set()
        return lines

    def _next(self) -> list[str]:
        journal = self._journal
        limit = self._instructions[0][0] - journal.taken if self._instructions else journal.unread
        if limit:
            return journal.read(limit)
        if self._instructions:
            return [self._instructions.popleft()[1]]
        lines = self._unwritten
        self._unwritten = []
        self._has_bypassed |= bool(lines)
        return lines

    def stop(self) -> None:
        """Stop reading input."""
        self._is_stopped = True
        self._source.stop()

    def needs_compaction(self, *, is_settled: bool) -> bool:
        """Return whether the journal file should be rewritten without its confirmed lines.

        `is_settled` means that no line awaits the outfeed's response.
        """
        # A full disk has no room for a copy, and may be full of confirmed lines. Emptying the journal needs no room.
        return self._journal.needs_compaction or (self._is_failing and is_settled and not self._journal.unread)

    def compact(self, unconfirmed: Sequence[str]) -> bool:
        """Remove the lines already read from the journal, except `unconfirmed`. Returns whether that succeeded."""
        try:
            self._journal.rewrite(unconfirmed)
        except OSError as error:
            self._warn(error)
            return False
        self._has_bypassed = False
        return True

    def secure(self, unconfirmed: Sequence[str]) -> bool:
        """Return whether the input has ended and is safely stored in the journal file.

        `unconfirmed` has the input lines that the outfeed has not confirmed. If the journal may lack some of them, this
        method first tries to write them.
        """
        return self._following.done() and (not self._has_bypassed or self.compact(unconfirmed))

    async def close(self, unconfirmed: Sequence[str]) -> tuple[int, bool]:
        """Stop reading, and save the remaining input in the journal file.

        Returns the number of lines that the outfeed has not confirmed, and whether the journal contains all of them.
        """
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._source.stop()
        while lines := await self._source.take():
            self._unwritten += self._without_cut(lines)
        self._unwritten = [line for line in self._unwritten if not is_instruction(line)]
        self._instructions.clear()
        self.compact(unconfirmed)
        self._write()
        count = len(unconfirmed) + self._journal.unread + len(self._unwritten)
        return count, not (self._has_bypassed or self._unwritten)

    async def _follow(self) -> None:
        while lines := await self._source.take():
            self._unwritten = self._without_cut(lines)
            while not self._write():
                self._added.set()
                self._taken.clear()
                with suppress(TimeoutError):
                    async with asyncio.timeout(RETRY_SECONDS):
                        await self._taken.wait()
            self._added.set()

    def _without_cut(self, lines: list[str]) -> list[str]:
        if isinstance(last := lines[-1], UnendedLine):
            with suppress(OSError):
                if self._batches and self._batches.keep_cut(self._journal, last):
                    return lines[:-1]
            report_cut(last)
        return lines

    def _write(self) -> bool:
        """Append the pending article lines to the journal file, and queue the commands among them in memory.

        Returns False if the file cannot be written, or if `MAX_INSTRUCTIONS` commands are already waiting.
        """
        if not self._unwritten:
            return True
        if len(self._instructions) >= MAX_INSTRUCTIONS:
            return False
        position = self._journal.added
        try:
            self._journal.add(line for line in self._unwritten if not is_instruction(line))
        except OSError as error:
            self._warn(error)
            return False
        for line in self._unwritten:
            if is_instruction(line):
                self._instructions.append((position, line))
            else:
                position += 1
        self._unwritten = []
        self._is_failing = False
        return True

    def _warn(self, error: OSError) -> None:
        if not self._is_failing:
            self._is_failing = True
            message = "cannot write the journal, so the input waits for the outfeed: free disk space"
            log.warning(message, path=str(self._journal.path), problem=error.strerror)

    async def _move_batches(self) -> None:
        while self._batches:
            try:
                self._batches.move_into(self._journal)
            except OSError as error:
                log.warning("cannot move innd's batch file into the journal; will retry", problem=str(error))
            else:
                return
            finally:
                self._added.set()
            await asyncio.sleep(BATCH_RETRY_SECONDS)

    async def _take_over(self) -> None:
        """Move the lines that other channels have left into the journal: at the start, and until the input ends."""
        while self._others:
            try:
                self._others.move_into(self._journal)
                delay = TAKEOVER_SECONDS
            except OSError as error:
                log.warning("cannot take over the journal of an earlier channel; will retry", problem=str(error))
                delay = BATCH_RETRY_SECONDS
            self._added.set()
            await asyncio.sleep(delay)
            if self.ended.is_set():
                return
