"""Lets a compaction job atomically replace the Redis streams (segments) of a queue with new ones.

The API is blocking and takes no lease, so the service that owns the queue keeps appending and reading meanwhile. The
job writes its output to temporary streams. One Lua script then commits them, by swapping them for the input streams.
Conflicts and failures are handled as follows:

- If the job dies before the commit, the inputs are untouched, and the temporary streams are deleted later.
- If the service has begun to deliver an input, or has deleted or changed it, the commit is refused. It could otherwise
  bring back entries that are already gone.
- If the job only compresses a segment, and the service has only dropped some of its oldest entries, the commit can
  succeed and mark those entries as removed. A backlog at its size limit drops entries all the time, and could
  otherwise never be compressed.
- If the service's lease has ended, `commit_packed` is refused, because the job compresses only under the lease that
  it found in the field `reader`.
- If the reply to a commit is lost, the commit can be sent again. The script recognizes it by its ID.
"""

import json
import math
import secrets
import time
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from types import TracebackType

from forebay.spill import blocks
from forebay.spill.compaction.plan import Batch, Commit, Extent, Input, Output, Plan, Remainder
from forebay.spill.compaction.staging import (
    BlockStager,
    DroppedEntryStager,
    EntryStager,
    StagingWriter,
    abandon,
    memory_info,
    refresh,
)
from forebay.spill.compaction.table_compactor import TableCompactor
from forebay.spill.keys import Kind, OwnerKeys, Reason, adopted_key, decode_owner, registry_key, start_after
from forebay.spill.redis import scripts
from forebay.spill.redis.blocking import BlockingClient, PendingReply
from forebay.spill.redis.replies import Entry, parse_entries
from forebay.spill.settings import TlsFiles
from forebay.spill.spool.context import MAX_RELOADS, too_many_reloads
from forebay.spill.spool.metadata import Depth, Segment, SpoolMetadata, SpoolState
from forebay.spill.spool.removed_positions import RemovedPositions

KINDS = (Kind.BACKLOG, Kind.DEFERRED)
RESEND_HEAD = 1000
"""Number of entries that stay in the Redis stream being delivered when it is split for a compaction.

The service can keep sending them while the compaction processes the rest of the stream.
"""
SPLIT_TIMEOUT = 10.0
"""Seconds that a compaction waits for services to split the Redis streams that they are delivering.

Splitting moves a stream's unread end back to the backlog, where it can be compacted. A service looks for split requests
periodically, and this is long enough for two of those checks.
"""
POLL_INTERVAL = 0.1


class Compactor:
    """The Redis operations with which a job compacts the backlogs of one service.

    A compaction selects streams, writes their replacements to temporary streams, and then swaps those in. The methods
    raise `SpillUnavailableError`, `SpillFullError`, `SpillCheckError` or `SpillAnswerError`.
    """

    def __init__(self, client: BlockingClient, service: str, uid: str) -> None:
        self._client = client
        self._service = service
        self._uid = uid

    @classmethod
    def connect(cls, url: str, service: str, uid: str, tls: TlsFiles | None = None) -> Compactor:
        """Create a compactor for the Redis backlogs of one service, identified by `service` and `uid`.

        It connects to Redis on its first command. Raises `SpillSettingsError` if the URL is invalid.
        """
        return cls(BlockingClient(url, tls or TlsFiles()), service, uid)

    def __enter__(self) -> Compactor:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection to Redis.

        Any temporary streams that were written but not committed expire, or a later `seal` deletes them.
        """
        self._client.close()

    def owners(self) -> list[str]:
        """Return the names of all owners, such as peers or recipients, that may have a backlog in Redis."""
        return sorted(map(decode_owner, self._client.run("SMEMBERS", registry_key(self._service, self._uid))))

    def adopted_uids(self) -> list[str]:
        """Return the UIDs of this service's predecessors, whose data in Redis it has taken over.

        A predecessor is an earlier resource with the same name.
        """
        return sorted(uid.decode() for uid in self._client.run("SMEMBERS", adopted_key(self._service, self._uid)))

    def with_uid(self, uid: str) -> Compactor:
        """Return a compactor for the backlogs that are stored under the resource UID `uid`.

        It uses the same Redis connection as this compactor.
        """
        return Compactor(self._client, self._service, uid)

    def table(self, owner: str) -> TableCompactor:
        """Return the compactor for the backlog named `owner`, which must be stored as a table.

        A table is a Redis sorted set and hash with batches of messages. Other backlogs are stored as streams.
        """
        return TableCompactor(self._client, self._keys(owner))

    def seal(self, owner: str) -> None:
        """Close a queue's open Redis streams, so that a compaction can process them.

        The service then appends to new streams. Also delete the temporary streams of earlier compactions whose deadline
        in the queue's metadata has passed.
        """
        keys = self._keys(owner)
        now = time.time() * 1000
        abandoned = [stream for stream, deadline in self._metadata(keys).staged.items() if deadline < now]
        self._client.run_script(scripts.SEAL.call([keys.meta, *abandoned]))

    def split_resend(self, owner: str, keep: int = RESEND_HEAD) -> None:
        """Make most of the stream that a service is delivering available for compaction.

        All but its first `keep` entries are moved back to the backlog. If any entries move, the service has to load the
        queue again, and then reads the unacknowledged entries a second time.

        This does nothing if the stream is compressed, or if the service has already split it in response to
        `request_splits`.
        """
        keys = self._keys(owner)
        for _ in range(MAX_RELOADS):
            segment = self._metadata(keys).last + 1
            streams = [keys.meta, keys.resend, keys.stream(Kind.BACKLOG, segment)]
            if self._client.run_script(scripts.SPLIT_RESEND.call(streams, [segment, max(1, keep)]))[0] == b"OK":
                return

    def request_splits(self, owners: Iterable[str], *, packed: bool = False) -> None:
        """Ask running services to make the streams that they are delivering available for compaction.

        Each service moves the unread end of its stream back to the backlog, and this call waits up to `SPLIT_TIMEOUT`
        for that. Compressed streams are included only if `packed` is true.
        """
        waiting: dict[str, int] = {}
        for owner in owners:
            resend = self.metadata(owner).splittable
            if resend is None or (resend.packing and not packed) or not self.reader(owner):
                continue
            if self._client.run_script(scripts.REQUEST_SPLIT.call([self._keys(owner).meta], [resend.id])):
                waiting[owner] = resend.id
        deadline = time.monotonic() + SPLIT_TIMEOUT
        for owner, segment in waiting.items():
            while time.monotonic() < deadline and (resend := self.metadata(owner).splittable) and resend.id == segment:
                time.sleep(POLL_INTERVAL)

    def metadata(self, owner: str) -> SpoolMetadata:
        """Return the metadata of an owner's Redis queue."""
        return self._metadata(self._keys(owner))

    def state(self, owner: str) -> SpoolState:
        """Return the entry counts and sizes of an owner's Redis queue."""
        return self.metadata(owner).state()

    def _metadata(self, keys: OwnerKeys) -> SpoolMetadata:
        fields: Mapping[bytes, bytes] = self._client.run("HGETALL", keys.meta)
        return SpoolMetadata.parse(list(chain.from_iterable(fields.items())))

    def plan(self, owner: str) -> Plan:
        """Return a plan that lists the Redis streams of one queue that a compaction may replace.

        Streams that the service is still appending to, or is delivering, are left out.
        """
        keys = self._keys(owner)
        metadata = self._metadata(keys)
        inputs: list[Input] = []
        for kind in KINDS:
            follows_packed = False
            for segment in metadata.queues[kind]:
                if segment.closed:
                    inputs.append(self._input(keys, segment)._replace(follows_packed=follows_packed))
                follows_packed = segment.packing is not None
        state = metadata.state()
        return Plan(
            owner,
            metadata.generation,
            metadata.last,
            tuple(inputs),
            resending=state.resend.entries,
            dead_letters=state.dead.entries,
            label=metadata.label,
            reader=self.reader(owner),
            header_bytes=metadata.header_bytes,
        )

    def streams(self, owner: str) -> list[Input]:
        """Describe all Redis streams with waiting entries of one queue, for `waiting_entries`.

        Unlike a plan, this includes the streams that the service is appending to or delivering.
        """
        keys = self._keys(owner)
        metadata = self._metadata(keys)
        return [self._input(keys, segment, is_resend=segment is metadata.resend) for segment in metadata.segments()]

    def waiting_entries(self, owner: str, item: Input, count: int) -> Iterator[Batch]:
        """Yield the entries of one of `streams` that are still in that stream, and are not acknowledged.

        The service renames a stream when it begins to deliver it, so reading then continues under the new name.
        """
        keys = self._keys(owner)
        stream = ""
        after = b"0-0"
        while True:
            metadata = self._metadata(keys)
            segment = next((each for each in metadata.segments() if each.id == item.segment), None)
            if segment is None:
                return
            current = self._input(keys, segment, is_resend=segment is metadata.resend)
            if current.stream == stream:
                return
            stream = current.stream
            if segment is metadata.resend and metadata.checkpoint:
                after = max(after, metadata.checkpoint, key=_id_order)
            for ids, entries in self.entries(current, count, after, item.last or None):
                start = bisect_right(ids, _id_order(after), key=_id_order)  # a block can begin with earlier entries
                if start < len(ids):
                    after = ids[-1]
                    yield Batch(ids[start:], entries[start:])

    def reader(self, owner: str) -> str:
        """Return the ID of the service's current lease on a queue, if that service can read compressed entries.

        Otherwise return "", which means that the queue must not be compressed now.
        """
        keys = self._keys(owner)
        lease: bytes | None = self._client.run_script(scripts.READER.call([keys.meta, keys.temporary("clock", 0)]))
        return lease.decode() if lease else ""

    def _input(self, keys: OwnerKeys, segment: Segment, *, is_resend: bool = False) -> Input:
        stream = keys.resend if is_resend else keys.stream(segment.kind, segment.id)
        item = Input(segment.kind, segment.id, stream, segment.entries, segment.bytes, segment.opened, b"", b"")
        if segment.packing:
            return item._replace(stored=segment.packing.stored, removed=str(segment.packing.removed))
        item = item._replace(incompressible=segment.incompressible)
        first = self._client.run("XRANGE", stream, "-", "+", "COUNT", 1)
        last = self._client.run("XREVRANGE", stream, "+", "-", "COUNT", 1)
        return item._replace(first=first[0][0] if first else b"", last=last[0][0] if last else b"")

    def as_input(self, owner: str, segment: Segment) -> Input:
        """Describe one Redis stream of a queue as a compaction `Input`, so that its entries can be read.

        The service may still be appending to that stream.
        """
        return self._input(self._keys(owner), segment)

    def mark_incompressible(self, owner: str, item: Input) -> None:
        """Mark one of a queue's Redis streams as not worth compressing, because too little memory would be freed."""
        self._client.run_script(scripts.INCOMPRESSIBLE.call([self._keys(owner).meta], [item.segment, item.opened]))

    def is_current(self, owner: str, item: Input) -> bool:
        """Return whether a stream in a compaction plan still belongs to its queue, with the same entry count."""
        listed = self.metadata(owner).queues[item.kind]
        return any((segment.id, segment.entries) == (item.segment, item.entries) for segment in listed)

    def measure(self, owner: str, item: Input, after: bytes | None, count: int, size: int) -> Extent:
        """Count and measure the entries of a Redis stream that follow the ID `after`.

        Stop after `count` entries, or once they total `size` bytes.
        """
        arguments = (item.segment, start_after(after), count, size)
        command = scripts.MEASURE.call([self._keys(owner).meta, item.stream], arguments)
        last, entries, size, *total = self._client.run_script(command)
        return Extent(last, entries, size, Depth(*total))

    def free_memory(self, owner: str) -> int | None:
        """Return how many more bytes fit within `maxmemory` on the Redis server that holds a backlog.

        Return None if the server has no memory limit. Return 0 if it is full or does not report its memory.
        """
        info = memory_info(self._client, self._keys(owner))
        if "maxmemory" not in info:
            return 0
        limit, used = int(info["maxmemory"]), int(info["used_memory"]) - int(info.get("mem_not_counted_for_evict", 0))
        return max(0, limit - used) if limit else None

    def read(self, stream: str, after: bytes | None, count: int, until: bytes | None = None) -> list[Entry]:
        """Return at most `count` entries of a stream with IDs after `after`, up to and including `until`."""
        return parse_entries(self._range(stream, after, count, until).result())

    def batches(
        self, stream: str, count: int, after: bytes | None = None, until: bytes | None = None
    ) -> Iterator[Batch]:
        """Yield a Redis stream's entries in batches of `count`, requesting each next batch in advance.

        Reading starts after the entry ID `after`, and ends with the ID `until`.
        """
        pending = self._range(stream, after, count, until)
        while entries := pending.result():
            pending = self._range(stream, entries[-1][0], count, until)
            yield Batch([entry_id for entry_id, _ in entries], [fields[1] for _, fields in entries])

    def entries(
        self, item: Input, count: int, after: bytes | None = None, until: bytes | None = None
    ) -> Iterator[Batch]:
        """Yield the entries of one Redis stream that is being compacted, in batches of `count`.

        A compressed stream is instead decoded and yielded one block at a time.
        """
        if not item.packed:
            yield from self.batches(item.stream, count, after, until)
            return
        removed = RemovedPositions.parse(item.removed)
        for (block_id,), (data,) in self.batches(item.stream, 1, after, until):
            block = blocks.decode(block_id, data)
            if entries := removed.remaining(block.entries, block.first):
                yield Batch(removed.remaining(block.entry_ids(), block.first), entries)

    def _range(self, stream: str, after: bytes | None, count: int, until: bytes | None) -> PendingReply:
        start = start_after(after)
        return self._client.submit(stream, "XRANGE", stream, start, until or b"+", "COUNT", count)

    def stage(
        self, plan: Plan, kind: Kind, rows: Iterable[tuple[int, bytes]], rotate_bytes: int, *, force: bool = False
    ) -> list[Output]:
        """Write the entries that a compaction keeps to temporary Redis streams, ready for `commit`.

        `rows` has entries of one `kind`, in delivery order. Each row is (original append time in milliseconds since the
        epoch, data), and the time becomes the first part of the entry's ID. A queue may be written in several calls,
        also by several processes. The order of the outputs passed to `commit` decides the final order.

        On `SpillFullError`, everything that this call wrote is deleted. With `force`, Redis accepts the rows even above
        its `maxmemory`, so the caller must limit their size.
        """
        if plan.has_blocks:
            return self._block_stager(plan, kind, None, rotate_bytes, force).write(rows)
        return EntryStager(self._client, self._keys(plan.owner), kind, rotate_bytes, force).write(rows)

    def stage_packed(self, plan: Plan, kind: Kind, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Compress queue entries into one temporary Redis stream, even if Redis is full.

        Each of `rows` is an entry's append time and data.

        Pass the result to `commit_packed` to make it part of the queue.
        """
        return self._block_stager(plan, kind, None, math.inf, force=True).write(rows)

    def _block_stager(
        self, plan: Plan, kind: Kind, reason: Reason | None, rotate_bytes: float, force: bool
    ) -> BlockStager:
        writer = StagingWriter(self._client, self._keys(plan.owner), kind, reason, force)
        return BlockStager(writer, plan.header_bytes, rotate_bytes, force)

    def stage_dropped(
        self, plan: Plan, kind: Kind, reason: Reason, entries: Iterable[bytes], *, force: bool = False
    ) -> list[Output]:
        """Write the entries that a compaction drops to a temporary Redis stream, for the service to read.

        The service then frees the data that they refer to, such as article bodies. The caller must therefore leave out
        exact duplicates of an entry that is kept, because its data is still needed. `force` and a full Redis have the
        same effect as in `stage`.
        """
        if plan.has_blocks:
            return self._block_stager(plan, kind, reason, math.inf, force).write((0, data) for data in entries)
        return DroppedEntryStager(self._client, self._keys(plan.owner), kind, reason, force).write(entries)

    def refresh(self, outputs: Iterable[Output]) -> None:
        """Keep a compaction's temporary Redis streams from expiring for another ten minutes."""
        refresh(self._client, outputs)

    def abandon(self, outputs: Iterable[Output]) -> None:
        """Delete the temporary Redis streams that a compaction has written but will not commit."""
        abandon(self._client, outputs)

    def commit(
        self, plan: Plan, outputs: Sequence[Output], dropped: Sequence[Output] = (), rest: Remainder | None = None
    ) -> Commit:
        """Atomically replace all of the plan's Redis streams with `outputs`, in the given order.

        The plan's backlog streams must be consecutive in their queue, and so must its deferred streams. With `rest`,
        the unprocessed end of the last input is kept as a stream after the outputs.

        Nothing changes if an output has expired, or if the service has meanwhile begun to deliver an input, deleted it
        or removed entries from it. In that case, call `abandon` and make a new plan. If this method raises an
        exception, the commit may or may not have happened.
        """
        return self._commit(plan, outputs, dropped, rest, {})

    def commit_packed(self, plan: Plan, outputs: Sequence[Output], rest: Remainder | None = None) -> Commit:
        """Atomically replace the plan's Redis streams with compressed streams that have the same entries.

        The inputs must be all backlog streams or all deferred streams, and the outputs must have the entries in the
        same order. The commit is refused if the service no longer holds the lease `plan.reader`. It still succeeds if
        the service has meanwhile dropped the oldest entries, provided that some entries of the first output remain.
        """
        if not plan.reader or self.reader(plan.owner) != plan.reader:
            return Commit(False, "the lease of the service has ended meanwhile", conflict=True)
        first, *others = plan.inputs
        parts: list[Output | Remainder] = [*outputs, rest] if rest else [*outputs]
        entries = sum(part.entries for part in parts) - sum(item.entries for item in others)
        size = sum(part.bytes for part in parts) - sum(item.bytes for item in others)
        as_read = replace(plan, inputs=(first._replace(entries=entries, bytes=size), *others))
        return self._commit(as_read, outputs, (), rest, {"reader": plan.reader})

    def _commit(
        self,
        plan: Plan,
        outputs: Sequence[Output],
        dropped: Sequence[Output],
        rest: Remainder | None,
        conditions: Mapping[str, str],
    ) -> Commit:
        keys, staged = self._keys(plan.owner), [*outputs, *dropped]
        described = [_describe_output(plan, output) for output in staged]
        if not plan.inputs:
            return Commit(True, "", plan.generation)
        cut, last = plan.inputs[-1], plan.last
        if rest:
            staged.append(Output(cut.kind, cut.stream, rest.entries, rest.bytes, cut.last))
            described.append(
                _describe_output(plan, staged[-1]) | {"after": rest.after.decode(), "opened": str(cut.opened)}
            )
        change = _describe_change(plan, described)
        for _ in range(MAX_RELOADS):
            text = json.dumps({**change, **conditions, "last": str(last)})
            command = scripts.COMPACT.call([keys.meta, *_streams(keys, plan, staged, last)], [text])
            outcome, detail, *_ = self._client.run_script(command)
            if outcome == b"OK":
                number = last + len(staged)
                stream = keys.stream(cut.kind, number)
                kept = rest and Input(cut.kind, number, stream, rest.entries, rest.bytes, cut.opened, b"", cut.last)
                return Commit(True, "", int(detail), kept or None)
            if outcome != b"LAST":
                return Commit(False, detail.decode(), conflict=outcome == b"CONFLICT")
            last = int(detail)
        raise too_many_reloads(keys)

    def _keys(self, owner: str) -> OwnerKeys:
        return OwnerKeys(self._service, self._uid, owner)


def _id_order(entry_id: bytes) -> list[int]:
    return list(map(int, entry_id.split(b"-")))


def _streams(keys: OwnerKeys, plan: Plan, staged: Sequence[Output], last: int) -> list[str]:
    """Return the Redis keys that the commit script of a compaction needs.

    The keys of the input streams come first, followed by the temporary key and the final key of each output stream.
    """
    streams = [item.stream for item in plan.inputs]
    for number, output in enumerate(staged, last + 1):
        final = keys.dropped_stream(number) if output.reason else keys.stream(output.kind, number)
        streams += [output.stream, final]
    return streams


def _describe_change(plan: Plan, outputs: Sequence[Mapping[str, str]]) -> dict[str, object]:
    inputs = [
        {
            "kind": item.kind,
            "segment": str(item.segment),
            "entries": str(item.entries),
            "bytes": str(item.bytes),
            "opened": str(item.opened),
            "last": item.last.decode(),
        }
        for item in plan.inputs
    ]
    return {"id": secrets.token_hex(8), "inputs": inputs, "outputs": outputs}


def _describe_output(plan: Plan, output: Output) -> dict[str, str]:
    opened = [item.opened for item in plan.of(output.kind)]
    if not opened:
        raise ValueError(f"{output.stream}: the plan has no input of kind {output.kind}")
    described = {
        "kind": output.kind,
        "entries": str(output.entries),
        "bytes": str(output.bytes),
        "last": output.last.decode(),
        # A deferred segment must wait as long as its newest entry.
        "opened": str(max(opened) if output.kind is Kind.DEFERRED else max(min(opened), output.since)),
    }
    if output.blocks:
        described |= {"blocks": str(output.blocks), "stored": str(output.stored)}
    return described | ({"reason": output.reason} if output.reason else {})
