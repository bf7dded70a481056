"""The outcome log: JSON lines that record each article's outcome at each peer, and samples of backlog depth.

    {"time":…,"peer":…,"outcome":…,"reason":…,"message_id":…,"group":…,"size":…}
    {"time":…,"peer":…,"backlog":{"queued":…,…}}

Times are milliseconds since the epoch. The log is only for reports, so it never delays an article: outcomes that
cannot be written are dropped and counted.
"""

import json
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from threading import Event, Thread
from typing import NamedTuple

import structlog

from forebay.common.clock import Clock, wall_ms
from forebay.msgstore.disk import Disk
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.log.outcome_files import OutcomeFiles, OutcomeLogSettings

log = structlog.stdlib.get_logger(__name__)

TICK = 0.25
"""Polling interval of the writer thread, in seconds. Waking it for each batch would slow the event loop."""
WRITE_BATCH = 256
"""Maximum number of buffered items that are written to the outcome log file at once.

An item is what one call of `OutcomeLog.add` or `OutcomeLog.sample` has recorded.
"""
_PLAIN = bytes(set(range(0x20, 0x7F)) - {ord('"'), ord("\\")})
"""Bytes that need no escaping in a JSON string."""


class _Outcomes(NamedTuple):
    time: int
    peer: str
    outcome: str
    reason: str
    tokens: Sequence[ArticleRef]
    groups: Sequence[bytes]

    def lines(self) -> bytes:
        head = b'{"time":%d,%b' % (self.time, _shared_fields(self.peer, self.outcome, self.reason))
        # One join: formatting each article takes four times as long, and this thread holds the GIL meanwhile.
        parts = [head, b',"message_id":', b"", b',"group":', b"", b',"size":', b"", b"}\n"] * len(self.tokens)
        parts[2::8] = _quoted([token.message_id for token in self.tokens])
        parts[4::8] = _quoted(self.groups)
        parts[6::8] = str([token.size for token in self.tokens]).encode()[1:-1].split(b", ")
        return b"".join(parts)


class _Sample(NamedTuple):
    time: int
    peer: str
    backlog: Mapping[str, int]
    tokens: Sequence[ArticleRef] = ()

    def lines(self) -> bytes:
        return _json({"time": self.time, "peer": self.peer, "backlog": dict(self.backlog)}) + b"\n"


class OutcomeLog:
    """Buffers outcomes from the event loop, and formats and writes them in a background thread."""

    def __init__(
        self,
        disk: Disk,
        settings: OutcomeLogSettings,
        clock: Clock,
        groups_of: Callable[[Iterable[int]], list[bytes]],
    ) -> None:
        """Start the thread that writes the log of delivery outcomes.

        `groups_of` takes the feed log sequence numbers of articles, and returns the first newsgroup of each article.
        """
        self.lost = 0
        """Outcomes dropped because the buffer was full."""
        self.unwritten = 0
        """Outcomes dropped because a write failed."""
        self._settings = settings
        self._clock = clock
        self._groups_of = groups_of
        self._files = OutcomeFiles(disk, settings, clock)
        self._waiting: deque[_Outcomes | _Sample] = deque()
        self._closing = Event()
        self._added = 0
        self._taken = 0
        self._failing = False
        self._thread = Thread(target=self._run, name="outcome-log", daemon=True)
        self._thread.start()

    @property
    def deleted_files(self) -> int:
        """Number of files deleted to stay within the size limit."""
        return self._files.deleted

    def add(self, peer: str, outcome: str, reason: str, tokens: Sequence[ArticleRef]) -> None:
        """Record an outcome for articles at a peer."""
        if not tokens:
            return
        if self._added - self._taken + len(tokens) > self._settings.pending:
            self.lost += len(tokens)
            return
        self._added += len(tokens)
        groups = self._groups_of([token.seq for token in tokens])
        self._waiting.append(_Outcomes(self._now(), peer, outcome, reason, tokens, groups))

    def sample(self, peer: str, backlog: Mapping[str, int]) -> None:
        """Log how many articles are waiting for a peer, as given by the counts in `backlog`. Call once per minute."""
        self._waiting.append(_Sample(self._now(), peer, backlog))

    def close(self) -> None:
        """Write the buffered outcomes and close the file. Blocks until done."""
        self._closing.set()
        self._thread.join()

    def _now(self) -> int:
        return wall_ms(self._clock)

    def _run(self) -> None:
        self._try(self._files.recover)
        while not self._closing.wait(TICK):
            self._write_waiting()
        self._write_waiting()
        self._try(self._files.close)

    def _write_waiting(self) -> None:
        while batch := [self._waiting.popleft() for _ in range(min(len(self._waiting), WRITE_BATCH))]:
            articles = sum(len(item.tokens) for item in batch)
            self._taken += articles
            if not self._try(lambda: self._write(batch)):
                self.unwritten += articles
        self._try(self._files.rotate)

    def _write(self, batch: Sequence[_Outcomes | _Sample]) -> None:
        self._files.write(b"".join([item.lines() for item in batch]))

    def _try(self, work: Callable[[], None]) -> bool:
        try:
            work()
        except OSError as error:
            if not self._failing:
                log.warning("cannot write the outcome log; outcomes are being lost", error=str(error))
            self._failing = True
            return False
        self._failing = False
        return True


def _json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


@lru_cache(1024)
def _shared_fields(peer: str, outcome: str, reason: str) -> bytes:
    return _json({"peer": peer, "outcome": outcome, "reason": reason})[1:-1]


def _quoted(names: Sequence[bytes]) -> list[bytes]:
    """Encode one or more names as JSON strings, with a fast path if none needs escaping."""
    if not b"".join(names).translate(None, _PLAIN):
        return (b'"' + b'"\n"'.join(names) + b'"').split(b"\n")
    return [_json(name.decode("utf-8", "replace")) for name in names]
