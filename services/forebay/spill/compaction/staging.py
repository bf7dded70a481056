"""Writes a compaction's output to staging streams, which expire unless they are committed in time."""

import secrets
import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from forebay.spill import blocks
from forebay.spill.compaction.plan import Output
from forebay.spill.errors import SpillAnswerError, SpillCheckError, SpillError, SpillUnavailableError
from forebay.spill.keys import Kind, OwnerKeys, Reason
from forebay.spill.redis import scripts
from forebay.spill.redis.blocking import BlockingClient, PendingReply
from forebay.spill.redis.replies import parse_info
from forebay.spill.redis.scripts import BATCH_BYTES, BATCH_ENTRIES, batches
from forebay.spill.redis.session import evicts_expiring_keys

if TYPE_CHECKING:
    from forebay.spill.redis.scripts import Argument, Script

TEMPORARY_TTL = 600.0
"""Seconds until a staging stream expires after its last write or refresh."""
FIELD = b"e"
DROPPED_PER_ENTRY = 100
"""Dropped entries packed into one stream entry, to reduce the load on Redis."""
BLOCK_ENTRIES = 1000
"""Maximum entries per block."""
MAX_IN_FLIGHT = 8
"""Batches that may be awaiting a reply."""


class InFlightBatch(NamedTuple):
    """A batch that is awaiting its reply."""

    pending: PendingReply
    stream: str
    entries: int
    """Expected length of the stream after this batch."""


class StagingWriter:
    """Writes staging streams of one kind with pipelined batches."""

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, reason: Reason | None, force: bool) -> None:
        """With `force`, the streams must survive on a full Redis."""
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
        """Confirm all writes at the end of the block, or delete them if anything fails."""
        try:
            yield
            self._confirm(0)
        except BaseException:
            with suppress(SpillError):
                abandon(self._client, self.outputs)
            raise

    def begin(self) -> None:
        """Start a new stream."""
        stream = self._keys.temporary(self._run, len(self.outputs))
        self.outputs.append(Output(self._kind, stream, 0, 0, b"", self._reason))

    def send(self, script: "Script", args: Sequence["Argument"], added: Output, field: bytes = FIELD) -> None:
        """Append a batch to the last stream. `added` describes the stream after the append."""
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
        """Wait until at most `limit` batches are in flight."""
        while len(self._sent) > limit:
            pending, stream, entries = self._sent.popleft()
            if pending.result() != entries:
                raise SpillUnavailableError(
                    f"{stream} has expired or was discarded by a failover: run the compaction again"
                )


class EntryStager:
    """Stages retained entries, starting a new stream whenever one reaches `rotate_bytes`."""

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, rotate_bytes: float, force: bool) -> None:
        self._script = scripts.STAGE_FORCED if force else scripts.STAGE
        self._writer = StagingWriter(client, keys, kind, None, force)
        self._rotate_bytes = rotate_bytes

    def write(self, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Write rows in order, and delete them all on failure.

        Stream IDs must increase, so a row that is older than its predecessor gets the predecessor's time.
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
        """Return the maximum size of the next batch in bytes."""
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
    """Stages entries as blocks, starting a new stream once one has `rotate_bytes` of entries."""

    def __init__(self, writer: StagingWriter, header_bytes: int, rotate_bytes: float, force: bool) -> None:
        self._script = scripts.STAGE_FORCED if force else scripts.STAGE
        self._writer = writer
        self._header_bytes = header_bytes
        self._rotate_bytes = rotate_bytes

    def write(self, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Write rows of append time and data in order, and delete them all on failure."""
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
    """Stages dropped entries in one stream, packing many into each stream entry."""

    def __init__(self, client: BlockingClient, keys: OwnerKeys, kind: Kind, reason: Reason, force: bool) -> None:
        self._script = scripts.STAGE_DROPPED_FORCED if force else scripts.STAGE_DROPPED
        self._writer = StagingWriter(client, keys, kind, reason, force)

    def write(self, entries: Iterable[bytes]) -> list[Output]:
        """Write entries in order, and delete them all on failure."""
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
    """Return the reply to INFO MEMORY of an owner's server; nothing if the ACL denies it."""
    try:
        info = client.submit(keys.meta, "INFO", "memory").result()
    except (SpillAnswerError, SpillCheckError):
        return {}
    return parse_info(info) if isinstance(info, bytes) else info


def refresh(client: BlockingClient, outputs: Iterable[Output]) -> None:
    """Reset the expiry of staging streams."""
    _run_on_each(client, outputs, "PEXPIRE", round(TEMPORARY_TTL * 1000))


def abandon(client: BlockingClient, outputs: Iterable[Output]) -> None:
    """Delete staging streams, after any writes to them that are in flight."""
    _run_on_each(client, outputs, "UNLINK")


def _run_on_each(client: BlockingClient, outputs: Iterable[Output], command: str, *args: int) -> None:
    for pending in [client.submit(output.stream, command, output.stream, *args) for output in outputs]:
        pending.result()
