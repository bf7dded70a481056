"""Writes a compaction's output to temporary Redis streams, called staging streams.

A commit makes them part of the queue. Streams that are not committed in time expire, or a later compaction deletes
them.
"""

import secrets
import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import islice
from typing import NamedTuple

from forebay.spill import blocks
from forebay.spill.compaction.plan import Output
from forebay.spill.errors import SpillAnswerError, SpillCheckError, SpillError, SpillUnavailableError
from forebay.spill.keys import Kind, OwnerKeys, Reason
from forebay.spill.redis import scripts
from forebay.spill.redis.blocking import BlockingClient, PendingReply
from forebay.spill.redis.replies import parse_info
from forebay.spill.redis.scripts import BATCH_BYTES, BATCH_ENTRIES, Argument, Script, batches
from forebay.spill.redis.session import evicts_expiring_keys

TEMPORARY_TTL = 600.0
"""Seconds after which an unused temporary stream of a compaction expires in Redis.

Writing to the stream or refreshing it restarts this time.
"""
FIELD = b"e"
DROPPED_PER_ENTRY = 100
"""Number of dropped queue entries that a compaction stores together in one Redis stream entry.

Combining them reduces the load on Redis.
"""
BLOCK_ENTRIES = 1000
"""Maximum entries per block."""
MAX_IN_FLIGHT = 8
"""Maximum number of batches that may be awaiting a reply."""


class InFlightBatch(NamedTuple):
    """A batch of entries that was sent to a temporary Redis stream, and whose reply has not been read."""

    pending: PendingReply
    stream: str
    entries: int
    """The length that the temporary Redis stream should have once this batch has been appended."""


class StagingWriter:
    """Writes batches of a compaction's output to temporary Redis streams, pipelining the commands.

    One writer handles either backlog entries or deferred entries.
    """

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, reason: Reason | None, force: bool) -> None:
        """Create a writer of temporary Redis streams for a compaction's output.

        `force` means that the writes may exceed Redis' memory limit. Under a `volatile-*` eviction policy, Redis would
        then evict keys that have an expiry time. In that case the streams get none, and their deadline is recorded in
        the queue's metadata instead.
        """
        self._may_expire = not (force and evicts_expiring_keys(memory_info(client, keys).get("maxmemory_policy", "")))
        self.outputs: list[Output] = []
        self._client = client
        self._keys = keys
        self._kind = kind
        self._reason = reason
        self._run = secrets.token_hex(8)
        self._refreshed = time.monotonic()
        self._sent: deque[InFlightBatch] = deque()

    @contextmanager
    def deleted_on_failure(self) -> Iterator[None]:
        """Wait for Redis to confirm all writes when the `with` block ends.

        If anything fails, delete the temporary streams that were written.
        """
        try:
            yield
            self._confirm(0)
        except BaseException:
            with suppress(SpillError):
                abandon(self._client, self.outputs)
            raise

    def begin(self) -> None:
        """Start a new temporary Redis stream, to which the compaction's next entries are written."""
        stream = self._keys.temporary(self._run, len(self.outputs))
        self.outputs.append(Output(self._kind, stream, 0, 0, b"", self._reason))

    def send(self, script: Script, args: Sequence[Argument], added: Output, field: bytes = FIELD) -> None:
        """Append a batch of entries to the current temporary Redis stream, without waiting for the reply.

        `added` gives the counts and sizes that the stream will have after this append.
        """
        before = self.outputs[-1]
        keys = [before.stream]
        lifetime = TEMPORARY_TTL
        if not self._may_expire:
            keys.append(self._keys.meta)
            lifetime += time.time()
        command = script.call(keys, [round(lifetime * 1000), before.length, field, *args])
        pending = self._client.submit(before.stream, *scripts.with_text(command))
        self._sent.append(InFlightBatch(pending, added.stream, added.length))
        self.outputs[-1] = added
        self._confirm(MAX_IN_FLIGHT)
        if self._may_expire and time.monotonic() - self._refreshed > TEMPORARY_TTL / 4:
            refresh(self._client, self.outputs)
            self._refreshed = time.monotonic()

    def _confirm(self, limit: int) -> None:
        """Read and check Redis' replies until at most `limit` sent batches are still unanswered."""
        while len(self._sent) > limit:
            pending, stream, entries = self._sent.popleft()
            if pending.result() != entries:
                raise SpillUnavailableError(
                    f"{stream} has expired or was discarded by a failover: run the compaction again"
                )


class EntryStager:
    """Writes the entries that a compaction keeps to temporary Redis streams, without compression.

    It starts a new stream whenever one reaches `rotate_bytes`.
    """

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, rotate_bytes: float, force: bool) -> None:
        self._script = scripts.STAGE_FORCED if force else scripts.STAGE
        self._writer = StagingWriter(client, keys, kind, None, force)
        self._rotate_bytes = rotate_bytes

    def write(self, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Write queue entries to temporary Redis streams in order, and return descriptions of those streams.

        If writing fails, the streams are deleted.

        Each of `rows` is an entry's append time and data. Stream IDs must increase, so an entry that is older than the
        previous one gets the previous entry's time.
        """
        with self._writer.deleted_on_failure():
            self._write(rows)
        return self._writer.outputs

    def _write(self, rows: Iterable[tuple[int, bytes]]) -> None:
        newest, number, nbytes = 0, 0, 0
        limit = self._batch_capacity()
        batch: list[bytes] = []
        for appended, data in rows:
            newest, number = (appended, 0) if appended > newest else (newest, number + 1)
            batch += (b"%d-%d" % (newest, number), data)
            nbytes += len(data)
            if nbytes >= limit or len(batch) == 2 * BATCH_ENTRIES:
                self._flush(batch, nbytes)
                batch, nbytes, limit = [], 0, self._batch_capacity()
        if batch:
            self._flush(batch, nbytes)

    def _batch_capacity(self) -> float:
        """Return the size in bytes at which the next batch of entries is written to Redis.

        It is the batch size limit, or the space left in the stream that the batch goes to if that is less. The batch's
        last entry may take it over this size.
        """
        outputs = self._writer.outputs
        used = outputs[-1].bytes if outputs else 0
        return min(BATCH_BYTES, self._rotate_bytes - used if used < self._rotate_bytes else self._rotate_bytes)

    def _flush(self, batch: Sequence[bytes], nbytes: int) -> None:
        outputs = self._writer.outputs
        if not outputs or outputs[-1].bytes >= self._rotate_bytes:
            self._writer.begin()
        _, _, entries, size, *_ = output = outputs[-1]
        added = output._replace(entries=entries + len(batch) // 2, bytes=size + nbytes, last=batch[-2])
        self._writer.send(self._script, batch, added)


class BlockStager:
    """Compresses queue entries into blocks, and writes them to temporary Redis streams.

    It starts a new stream once the current one has `rotate_bytes` of entries.
    """

    def __init__(self, writer: StagingWriter, header_bytes: int, rotate_bytes: float, force: bool) -> None:
        self._script = scripts.STAGE_FORCED if force else scripts.STAGE
        self._writer = writer
        self._header_bytes = header_bytes
        self._rotate_bytes = rotate_bytes

    def write(self, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Compress (append time, data) rows into temporary Redis streams, and describe those streams.

        If anything fails, the streams are deleted.
        """
        with self._writer.deleted_on_failure():
            for times, entries in blocks.gather(rows, BLOCK_ENTRIES):
                self._send(times, entries)
        return self._writer.outputs

    def _send(self, times: list[int], entries: list[bytes]) -> None:
        outputs = self._writer.outputs
        if not outputs or outputs[-1].bytes >= self._rotate_bytes:
            self._writer.begin()
        output = outputs[-1]
        block = blocks.Block(output.entries + 1, times, entries)
        data = blocks.encode(block, self._header_bytes)
        added = output._replace(
            entries=output.entries + len(entries),
            bytes=output.bytes + sum(map(len, entries)),
            last=block.id,
            blocks=output.blocks + 1,
            stored=output.stored + len(data),
            since=output.since or times[0],
        )
        self._writer.send(self._script, [block.id, data], added, blocks.FIELD)


class DroppedEntryStager:
    """Writes the queue entries that a compaction drops to one temporary Redis stream.

    Many dropped entries are combined into each entry of that stream.
    """

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, reason: Reason, force: bool) -> None:
        self._script = scripts.STAGE_DROPPED_FORCED if force else scripts.STAGE_DROPPED
        self._writer = StagingWriter(client, keys, kind, reason, force)

    def write(self, entries: Iterable[bytes]) -> list[Output]:
        """Write dropped queue entries to a temporary Redis stream in order, and return its description.

        If anything fails, the stream is deleted.
        """
        rest = iter(entries)
        with self._writer.deleted_on_failure():
            while chunk := list(islice(rest, BATCH_ENTRIES)):
                for batch in batches(chunk):
                    self._flush(batch)
        return self._writer.outputs

    def _flush(self, batch: Sequence[bytes]) -> None:
        if not self._writer.outputs:
            self._writer.begin()
        _, _, entries, size, *_ = output = self._writer.outputs[-1]
        entries += -(-len(batch) // DROPPED_PER_ENTRY)
        size += sum(map(len, batch))
        added = output._replace(entries=entries, bytes=size, last=b"0-%d" % entries)
        self._writer.send(self._script, [DROPPED_PER_ENTRY, *batch], added)


def memory_info(client: BlockingClient, keys: OwnerKeys) -> dict[str, str]:
    """Return the INFO MEMORY fields of the Redis server that holds these keys.

    The result is empty if the Redis ACL denies that command.
    """
    try:
        info = client.submit(keys.meta, "INFO", "memory").result()
    except SpillAnswerError, SpillCheckError:
        return {}
    return parse_info(info) if isinstance(info, bytes) else info


def refresh(client: BlockingClient, outputs: Iterable[Output]) -> None:
    """Restart the expiry time of a compaction's temporary Redis streams, so that Redis keeps them."""
    _run_on_each(client, outputs, "PEXPIRE", round(TEMPORARY_TTL * 1000))


def abandon(client: BlockingClient, outputs: Iterable[Output]) -> None:
    """Delete a compaction's temporary Redis streams.

    The deletion runs after any writes to them that were already sent.
    """
    _run_on_each(client, outputs, "UNLINK")


def _run_on_each(client: BlockingClient, outputs: Iterable[Output], command: str, *args: int) -> None:
    for pending in [client.submit(output.stream, command, output.stream, *args) for output in outputs]:
        pending.result()
