"""A fake `Compactor` that keeps the segments of one owner in memory."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from forebay.spill import SpillUnavailableError
from forebay.spill.compaction.plan import Batch, Commit, Input, Output, Plan, Remainder
from forebay.spill.keys import Kind
from forebay.spill.spool.metadata import SpoolMetadata
from support.spill.contents import Contents

Rows = list[tuple[bytes, bytes]]


@dataclass
class MemoryCompactor:
    """In-memory streams. Commits fail with each reason in `aborts` before they succeed."""

    contents: Contents
    aborts: list[str] = field(default_factory=list)
    unavailable: int = 0
    """Number of upcoming calls that fail."""
    lost: int = 0
    """Entries per segment that the metadata counts but that are missing."""
    streams: dict[str, Rows] = field(default_factory=dict)
    lists: dict[Kind, list[str]] = field(default_factory=dict)
    dropped: list[tuple[str | None, list[bytes]]] = field(default_factory=list)
    abandoned: list[str] = field(default_factory=list)
    commits: int = 0
    free: int | None = None

    def __post_init__(self) -> None:
        for kind, segments in self.contents.items():
            self.lists[kind] = [self._add(kind.value, list(segment)) for segment in segments]

    def __enter__(self) -> MemoryCompactor:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def listed(self, kind: Kind) -> list[bytes]:
        """Return the data of all listed entries, in order."""
        return [data for stream in self.lists.get(kind, ()) for _, data in self.streams[stream]]

    def split_resend(self, owner: str) -> None:
        """Do nothing: this fake has no resend stream."""

    def request_splits(self, owners: Iterable[str], packed: bool) -> None:
        """Do nothing, for the same reason."""

    def is_current(self, owner: str, item: Input) -> bool:
        return item.stream in self.lists[item.kind]

    def metadata(self, owner: str) -> SpoolMetadata:
        """Report nothing to pack, since this fake has no blocks."""
        return SpoolMetadata()

    def plan(self, owner: str) -> Plan:
        inputs = [
            self._input(kind, number, stream)
            for kind, listed in self.lists.items()
            for number, stream in enumerate(listed)
        ]
        return Plan(owner, 1, 0, tuple(inputs))

    def _input(self, kind: Kind, number: int, stream: str) -> Input:
        rows = self.streams[stream]
        ends = (rows[0][0], rows[-1][0]) if rows else (b"", b"")
        return Input(kind, number, stream, len(rows) + self.lost, sum(len(data) for _, data in rows), 0, *ends)

    def entries(self, item: Input, count: int) -> Iterator[Batch]:
        if self.unavailable:
            self.unavailable -= 1
            raise SpillUnavailableError("Redis is away")
        rows = self.streams[item.stream]
        for index in range(0, len(rows), count):
            batch = rows[index : index + count]
            yield Batch([entry_id for entry_id, _ in batch], [data for _, data in batch])

    def stage(
        self, plan: Plan, kind: Kind, rows: Iterable[tuple[int, bytes]], rotate_bytes: int, force=False
    ) -> list[Output]:
        staged: list[Rows] = []
        for number, (appended, data) in enumerate(rows):
            if not staged or sum(len(entry) for _, entry in staged[-1]) >= rotate_bytes:
                staged.append([])
            staged[-1].append((b"%d-%d" % (appended, number), data))
        return [self._output(kind, part) for part in staged]

    def stage_dropped(self, plan: Plan, kind: Kind, reason: str, entries: Iterable[bytes], force=False) -> list[Output]:
        rows = [(b"0-0", data) for data in entries]
        return [self._output(kind, rows)._replace(reason=reason)] if rows else []

    def free_memory(self, owner: str) -> int | None:
        return self.free

    def _output(self, kind: Kind, rows: Rows) -> Output:
        return Output(kind, self._add("C", rows), len(rows), sum(len(data) for _, data in rows), rows[-1][0])

    def commit(
        self, plan: Plan, outputs: Sequence[Output], dropped: Sequence[Output], rest: Remainder | None
    ) -> Commit:
        if self.aborts:
            return Commit(False, self.aborts.pop(0))
        self.commits += 1
        last, remainder = plan.inputs[-1], None
        streams = [output.stream for output in outputs]
        if rest:
            streams.append(self._add("C", self.streams[last.stream][-rest.entries :]))
            remainder = self._input(last.kind, last.segment, streams[-1])
        listed = self.lists[last.kind]
        listed[listed.index(plan.inputs[0].stream) : listed.index(last.stream) + 1] = streams
        self.dropped += [(output.reason, [data for _, data in self.streams[output.stream]]) for output in dropped]
        return Commit(True, remainder=remainder)

    def abandon(self, outputs: Iterable[Output]) -> None:
        self.abandoned += [output.stream for output in outputs]

    def _add(self, kind: str, rows: Rows) -> str:
        stream = f"{kind}:{len(self.streams)}"
        self.streams[stream] = rows
        return stream
