"""Atomically replaces the closed segments of a spool with compacted ones.

The API is blocking and takes no lease. It is meant for jobs that run while the owning service appends and drains.

Outputs are staged first, and one script swaps them for the inputs. The cases:

- The job dies before the commit: the inputs are untouched, and the staging streams are cleaned up later.
- The service has promoted, purged or changed an input: the commit is refused, because it would restore those entries.
- The service has only dropped the oldest entries of a segment that is being packed: the commit records them as
  removed. A backlog at its limit drops entries all the time, and could otherwise never be packed.
- The service's lease has ended: `commit_packed` is refused, because its successor may be unable to read blocks.
- The reply to a commit is lost: the script recognizes a repetition by its ID.
"""

import json
import math
import secrets
import time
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
"""Entries that stay in the resend stream, so that the service goes on sending during a compaction."""
SPLIT_TIMEOUT = 10.0
"""Seconds to wait for services to split their resend streams: two of their verifications."""
POLL_INTERVAL = 0.1


class Compactor:
    """Plans, stages and commits compactions over one Redis client.

    Its methods raise `SpillUnavailableError`, `SpillCheckError` or `SpillAnswerError`.
    """

    def __init__(self, client: BlockingClient, service: str, uid: str) -> None:
        self._client = client
        self._service = service
        self._uid = uid

    @classmethod
    def connect(cls, url: str, service: str, uid: str, tls: TlsFiles | None = None) -> "Compactor":
        """Create a compactor for the owners of the `Spill` with this `service` and `uid`.

        It connects on the first command. Raises `SpillSettingsError` if the URL is invalid.
        """
        return cls(BlockingClient(url, tls or TlsFiles()), service, uid)

    def __enter__(self) -> "Compactor":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection. Uncommitted staging streams expire."""
        self._client.close()

    def owners(self) -> list[str]:
        """Return all owners that may have data in Redis."""
        return sorted(map(decode_owner, self._client.run("SMEMBERS", registry_key(self._service, self._uid))))

    def adopted_uids(self) -> list[str]:
        """Return the earlier UIDs of the service's resource whose data it has adopted."""
        return sorted(uid.decode() for uid in self._client.run("SMEMBERS", adopted_key(self._service, self._uid)))

    def with_uid(self, uid: str) -> "Compactor":
        """Return a compactor for the owners of another UID, which shares this one's connection."""
        return Compactor(self._client, self._service, uid)

    def table(self, owner: str) -> TableCompactor:
        """Return the access to an owner that is a timetable of batches."""
        return TableCompactor(self._client, self._keys(owner))

    def seal(self, owner: str) -> None:
        """Close the owner's open segments, so that a plan includes them, and delete abandoned staging streams."""
        keys = self._keys(owner)
        now = time.time() * 1000
        abandoned = [stream for stream, deadline in self._metadata(keys).staged.items() if deadline < now]
        self._client.run_script(scripts.SEAL.call([keys.meta, *abandoned]))

    def split_resend(self, owner: str, keep: int = RESEND_HEAD) -> None:
        """Return the resend stream to the backlog, except for its first `keep` entries, so that a plan includes it.

        If anything moves, the service has to load the spool again, and gets the entries in flight again. It does
        nothing to a packed stream, or after `request_splits` has succeeded.
        """
        keys = self._keys(owner)
        for _ in range(MAX_RELOADS):
            segment = self._metadata(keys).last + 1
            streams = [keys.meta, keys.resend, keys.stream(Kind.BACKLOG, segment)]
            if self._client.run_script(scripts.SPLIT_RESEND.call(streams, [segment, max(1, keep)]))[0] == b"OK":
                return

    def request_splits(self, owners: Iterable[str], *, packed: bool = False) -> None:
        """Ask running services to return the unread end of their resend streams to the backlog, and wait for that.

        Packed resend streams are included only with `packed`.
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
        """Return the metadata of an owner's spool."""
        return self._metadata(self._keys(owner))

    def state(self, owner: str) -> SpoolState:
        """Return the contents of an owner's spool."""
        return self.metadata(owner).state()

    def _metadata(self, keys: OwnerKeys) -> SpoolMetadata:
        fields: Mapping[bytes, bytes] = self._client.run("HGETALL", keys.meta)
        return SpoolMetadata.parse(list(chain.from_iterable(fields.items())))

    def plan(self, owner: str) -> Plan:
        """Return a plan whose inputs are the owner's closed segments, without the resend stream."""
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

    def reader(self, owner: str) -> str:
        """Return the lease of a running service that can read an owner's packed streams, or "" if there is none."""
        keys = self._keys(owner)
        lease: bytes | None = self._client.run_script(scripts.READER.call([keys.meta, keys.temporary("clock", 0)]))
        return lease.decode() if lease else ""

    def _input(self, keys: OwnerKeys, segment: Segment) -> Input:
        stream = keys.stream(segment.kind, segment.id)
        item = Input(segment.kind, segment.id, stream, segment.entries, segment.bytes, segment.opened, b"", b"")
        if segment.packing:
            return item._replace(stored=segment.packing.stored, removed=str(segment.packing.removed))
        item = item._replace(incompressible=segment.incompressible)
        first = self._client.run("XRANGE", stream, "-", "+", "COUNT", 1)
        last = self._client.run("XREVRANGE", stream, "+", "-", "COUNT", 1)
        return item._replace(first=first[0][0] if first else b"", last=last[0][0] if last else b"")

    def as_input(self, owner: str, segment: Segment) -> Input:
        """Return a segment for reading its present entries. Unlike the inputs of a plan, it may still be open."""
        return self._input(self._keys(owner), segment)

    def mark_incompressible(self, owner: str, item: Input) -> None:
        """Record that packing an input frees too little."""
        self._client.run_script(scripts.INCOMPRESSIBLE.call([self._keys(owner).meta], [item.segment, item.opened]))

    def is_current(self, owner: str, item: Input) -> bool:
        """Return whether an input is still listed with the same number of entries."""
        listed = self.metadata(owner).queues[item.kind]
        return any((each.id, each.entries) == (item.segment, item.entries) for each in listed)

    def measure(self, owner: str, item: Input, after: bytes | None, count: int, size: int) -> Extent:
        """Return the extent of the entries after an ID, up to `count` of them or until they have `size` bytes."""
        arguments = (item.segment, start_after(after), count, size)
        command = scripts.MEASURE.call([self._keys(owner).meta, item.stream], arguments)
        last, entries, size, *total = self._client.run_script(command)
        return Extent(last, entries, size, Depth(*total))

    def free_memory(self, owner: str) -> int | None:
        """Return the bytes below `maxmemory` on an owner's server: None without a limit, 0 if it is full or unknown."""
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
        """Yield the same range as `read` in batches of `count`, prefetching one batch ahead."""
        pending = self._range(stream, after, count, until)
        while entries := pending.result():
            pending = self._range(stream, entries[-1][0], count, until)
            yield Batch([entry_id for entry_id, _ in entries], [fields[1] for _, fields in entries])

    def entries(
        self, item: Input, count: int, after: bytes | None = None, until: bytes | None = None
    ) -> Iterator[Batch]:
        """Yield an input's entries like `batches`. A packed input is read a block at a time."""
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
        """Write the retained entries of one kind to staging streams, in delivery order.

        Each row is the original append time (milliseconds since the epoch, the first part of the ID) and the data.
        Parts may be staged separately, also by several processes; the order passed to `commit` counts. On
        `SpillFullError`, everything written by this call is deleted. With `force`, Redis accepts the rows even above
        its `maxmemory`, so the caller must limit their size.
        """
        if plan.has_blocks:
            return self._block_stager(plan, kind, None, rotate_bytes, force).write(rows)
        return EntryStager(self._client, self._keys(plan.owner), kind, rotate_bytes, force).write(rows)

    def stage_packed(self, plan: Plan, kind: Kind, rows: Iterable[tuple[int, bytes]]) -> list[Output]:
        """Write rows like `stage` with `force`, as the blocks of one stream. Commit them with `commit_packed`."""
        return self._block_stager(plan, kind, None, math.inf, force=True).write(rows)

    def _block_stager(
        self, plan: Plan, kind: Kind, reason: Reason | None, rotate_bytes: float, force: bool
    ) -> BlockStager:
        writer = StagingWriter(self._client, self._keys(plan.owner), kind, reason, force)
        return BlockStager(writer, plan.header_bytes, rotate_bytes, force)

    def stage_dropped(
        self, plan: Plan, kind: Kind, reason: Reason, entries: Iterable[bytes], *, force: bool = False
    ) -> list[Output]:
        """Write dropped entries to a staging stream, so that the service releases the resources they refer to.

        Omit exact duplicates of a retained entry, whose resources are still needed. A full Redis and `force` have the
        same effect as in `stage`.
        """
        if plan.has_blocks:
            return self._block_stager(plan, kind, reason, math.inf, force).write((0, data) for data in entries)
        return DroppedEntryStager(self._client, self._keys(plan.owner), kind, reason, force).write(entries)

    def refresh(self, outputs: Iterable[Output]) -> None:
        """Reset the expiry of staging streams to ten minutes."""
        refresh(self._client, outputs)

    def abandon(self, outputs: Iterable[Output]) -> None:
        """Delete staging streams."""
        abandon(self._client, outputs)

    def commit(
        self, plan: Plan, outputs: Sequence[Output], dropped: Sequence[Output] = (), rest: Remainder | None = None
    ) -> Commit:
        """Replace all inputs of the plan, of both kinds, with the outputs in the given order.

        The inputs of each kind must be consecutive segments. With `rest`, the end of the last input is kept as a
        segment after the outputs. Nothing changes if an input was promoted, purged or lost entries meanwhile, or if an
        output has expired; abandon the outputs and plan again. If this raises, the commit may or may not have happened.
        """
        return self._commit(plan, outputs, dropped, rest, {})

    def commit_packed(self, plan: Plan, outputs: Sequence[Output], rest: Remainder | None = None) -> Commit:
        """Replace inputs of one kind like `commit`, with packed outputs that have their entries in the same order.

        Nothing changes unless the plan's `reader` still holds its lease. The service may have dropped the oldest
        entries since the plan was made, if the first output has some that are left.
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


def _streams(keys: OwnerKeys, plan: Plan, staged: Sequence[Output], last: int) -> list[str]:
    """Return the input keys, followed by the staging key and the final key of each output."""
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
