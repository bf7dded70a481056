"""Loads messages from disk."""

from collections.abc import Iterator, Sequence

from forebay.msgstore import EntryBatch, QueueIndex
from forebay.runtime.tasks import in_thread
from forebay.store.backing.protocol import Bodies
from forebay.store.backing.run import Run


class MessageLoader:
    """Loads a queue's messages from disk.

    Their metadata is read from the queue index, in worker threads. Bodies that are not in the index are read from the
    message stores.
    """

    def __init__(self, index: QueueIndex, bodies: Bodies, transient: Bodies) -> None:
        self._index = index
        self._bodies = bodies
        self._transient = transient

    async def read_range(self, seqs: range) -> list[Run]:
        """Read the messages with these sequence numbers from the queue index, as batches in order.

        A batch includes the message bodies only if all of them are stored in the index itself.
        """
        return [batch_to_run(batch) for batch in await in_thread(lambda: self._index.read_batches(seqs))]

    async def read_ranges(self, wanted: Sequence[range]) -> list[list[Run]]:
        """Read several ranges of sequence numbers from the queue index, with one result for each range.

        Each result is like that of `read_range`.
        """
        read = await in_thread(lambda: [self._index.read_batches(seqs) for seqs in wanted])
        return [list(map(batch_to_run, batches)) for batches in read]

    async def contents(self, runs: Sequence[Run]) -> list[Run]:
        """Load the bodies of these message batches from disk, and return the completed batches.

        Unreadable messages are left out.
        """
        embedded = [run for run in runs if run.contents is None and not _all_stored(run)]
        batches = await in_thread(lambda: [self._index.read_batches(run.seqs) for run in embedded]) if embedded else []
        read = dict(zip((run.first for run in embedded), batches, strict=True))
        stored = await self._fetch(runs)
        loaded: list[Run] = []
        for run in runs:
            if run.contents is not None:
                loaded.append(run)
            else:
                loaded += _with_loaded_contents(run, read.get(run.first, []), stored)
        if None in stored.values():
            self._report_missing(runs, stored)
        return loaded

    def _report_missing(self, runs: Sequence[Run], stored: dict[bytes, bytes | None]) -> None:
        """Report to the queue index the messages whose bodies could not be read from the message stores.

        Messages that were removed from the queue during the read are not reported.
        """
        entries = (entry for run in runs for entry in zip(run.seqs, run.ids, strict=True))
        missing = ((seq, id) for seq, id in entries if stored.get(id, b"") is None)
        if held := {seq: id for seq, id in missing if self._index.holding(range(seq, seq + 1))}:
            self._index.report_unreadable(held.keys(), list(held.values()))

    async def _fetch(self, runs: Sequence[Run]) -> dict[bytes, bytes | None]:
        """Return the contents that are in the message stores, by ID."""
        found: dict[bytes, bytes | None] = {}
        for persistent, store in ((True, self._bodies), (False, self._transient)):
            wanted = [run for run in runs if run.contents is None and run.persistent is persistent]
            if ids := [id for run in wanted for id in run.released()]:
                found.update(zip(ids, await store.fetch(ids), strict=True))
        return found


def batch_to_run(batch: EntryBatch) -> Run:
    """Convert index entries to a `Run`, the backing queue's batch of consecutive messages."""
    first, ids, sizes, expiries, bodies, persistent, deliveries = batch
    stored = bytes(body is None for body in bodies) if bodies else b"\x01" * len(ids)
    embedded = [body for body in bodies or () if body is not None]
    return Run(
        first,
        ids,
        sizes,
        embedded if len(embedded) == len(ids) else None,
        expiries=expiries,
        deliveries=deliveries,
        stored=None if len(embedded) == len(ids) else stored,
        persistent=persistent,
    )


def _all_stored(run: Run) -> bool:
    return run.stored is not None and 0 not in run.stored


def _with_loaded_contents(run: Run, batches: list[EntryBatch], stored: dict[bytes, bytes | None]) -> Iterator[Run]:
    """Attach the contents that were read from disk to a message batch, and yield the result.

    The batch is split around any messages whose contents are missing, and those are left out.
    """
    if run.stored is None and len(batches) == 1 and len(batches[0].ids) == len(run):
        bodies = [body for body in batches[0].bodies or () if body is not None]
        if len(bodies) == len(run):
            yield run.with_contents(bodies)
            return
    embedded = {seq: body for batch in batches for seq, body in zip(batch.seqs, batch.bodies or (), strict=False)}
    contents = [
        stored.get(id) if in_store else embedded.get(seq)
        for seq, id, in_store in zip(run.seqs, run.ids, run.stored or bytes(len(run)), strict=True)
    ]
    yield from _readable_parts(run, contents)


def _readable_parts(run: Run, contents: list[bytes | None]) -> Iterator[Run]:
    """Split a message batch around the messages whose contents are missing."""
    start = 0
    for stop in range(len(contents) + 1):
        if stop == len(contents) or contents[stop] is None:
            if found := [content for content in contents[start:stop] if content is not None]:
                yield run.part(start, stop).with_contents(found)
            start = stop + 1
