"""Appends entries to a Redis queue (spool), and moves entries between its streams.

- Batches are pipelined and numbered consecutively. If one fails, Redis ignores the later ones, so entries are never
  stored out of order. The error says how many entries were stored, so that the caller can retry only the rest.
- If the cached metadata is outdated, for example after a compaction, it is reloaded and the remaining entries are sent
  again.
- Moving uncompressed entries frees about as much memory as it takes, so it is allowed while Redis is full.
- Moving entries out of a compressed stream takes more memory, so a full Redis can refuse it. Only the first batch of a
  move can be refused, so a refused move has changed nothing.
"""

from collections.abc import Sequence
from itertools import chain

from redis.exceptions import ResponseError

from forebay.spill.durable import Durable
from forebay.spill.errors import SpillReserveError
from forebay.spill.keys import Kind
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Reply
from forebay.spill.redis.scripts import BATCH_ENTRIES, Command, Script, batches
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import BatchResult
from forebay.spill.spool.context import MAX_RELOADS, SpoolContext, too_many_reloads
from forebay.spill.spool.footprint import ENTRY_OVERHEAD, spool_memory
from forebay.spill.spool.metadata import ResendWindow

MAX_PIPELINED = 64 * BATCH_ENTRIES
"""Entries sent before waiting for replies."""


class SpoolWriter:
    """Runs the Lua scripts that append entries to a Redis queue and move entries between its streams.

    It uses the scripts' replies to keep the cached metadata of the queue up to date.
    """

    def __init__(self, context: SpoolContext) -> None:
        self._context = context

    async def append(self, kind: Kind, entries: Sequence[bytes], *, force: bool = False) -> Durable:
        """Append entries in order to the queue's streams of this `kind`.

        If Redis is full, raises `SpillFullError`, which says how many entries were stored. With `force`, the entries
        are written even then.
        """
        script = scripts.APPEND_FORCED if force else scripts.APPEND
        taken, reloads, handle = 0, 0, Durable()
        while taken < len(entries):
            part = list(batches(entries[taken : taken + MAX_PIPELINED]))
            commands = self._append_commands(script, kind, part)
            try:
                result = await self._run_admitted(commands, () if force else list(chain.from_iterable(part)))
            except SpillReserveError as error:
                error.appended, error.durable = taken, handle
                raise
            got = await self._record_appends(kind, part, result, taken)
            reloads = 0 if got else reloads + 1
            if reloads == MAX_RELOADS:
                raise too_many_reloads(self._context.keys)
            taken, handle = taken + got, self._context.durable(Channel.APPEND)
        return handle

    async def _run_admitted(self, commands: list[Command], added: Sequence[bytes]) -> BatchResult:
        """Run the Redis commands that append the entries `added`.

        The write is refused if a shared Redis must keep its remaining memory for smaller backlogs.
        """
        context = self._context
        nbytes = sum(map(len, added)) + len(added) * ENTRY_OVERHEAD
        async with context.host.admit(context.keys, lambda: spool_memory(context.metadata), nbytes):
            return await context.lease_holder.run(commands, Channel.APPEND)

    def _append_commands(self, script: Script, kind: Kind, part: Sequence[Sequence[bytes]]) -> list[Command]:
        keys, args = self._context.target_segment(kind)
        token, turn = self._context.lease_holder.token, self._context.metadata.turn
        return [script.call(keys, [token, turn + at, *args, *batch]) for at, batch in enumerate(part)]

    async def _record_appends(
        self, kind: Kind, part: Sequence[Sequence[bytes]], result: BatchResult, before: int
    ) -> int:
        taken = 0
        for batch, reply in zip(part, result.replies, strict=True):
            if isinstance(reply, ResponseError):
                raise self._context.append_error(reply, result, before + taken)
            if reply[0] != b"OK":
                await self._context.reload()
                break
            self._record(kind, reply, len(batch), reply[3])
            self._context.metadata.turn += 1
            taken += len(batch)
        return taken

    async def move(
        self, source: Kind, kind: Kind, entries: Sequence[tuple[bytes, bytes]], *, force: bool = False
    ) -> tuple[int, Durable]:
        """Move entries from the stream `source` to a stream of the kind `kind`, replacing their data.

        `source` is the stream being delivered or the dead-letter stream. Each item of `entries` is (stream ID, new
        data). Return the number of entries that were found, and a handle that completes when the move is on Redis'
        disk.

        An entry from a compressed stream needs more memory after the move. Unless `force` is set, this can therefore
        raise `SpillFullError`, in which case nothing has moved.
        """
        moved, handle = 0, Durable()
        for start in range(0, len(entries), BATCH_ENTRIES):
            part = entries[start : start + BATCH_ENTRIES]
            number, handle = await self._move_batch(source, kind, part, force or start > 0)
            moved += number
        return moved, handle

    async def _move_batch(
        self, source: Kind, kind: Kind, entries: Sequence[tuple[bytes, bytes]], force: bool
    ) -> tuple[int, Durable]:
        context = self._context
        for _ in range(MAX_RELOADS):
            if source is Kind.RESEND and context.metadata.resend is None:
                return 0, Durable()
            removal = None
            if source is Kind.RESEND and (resend := context.metadata.resend) and resend.packing:
                # The script cannot look into a block, so it must get only entries that are still there.
                entries = [entry for entry in dict(entries).items() if entry[0] in context.window]
                entry_ids = [entry_id for entry_id, _ in entries]
                removal = context.removal(resend, resend.packing, entry_ids, context.window.size_of(entry_ids))
            if not entries:
                return 0, Durable()
            reply = await self._send_move(source, kind, entries, removal.argument if removal else "", force)
            if reply[0] == b"OK":
                if removal:
                    context.metadata.repacked(Kind.RESEND, removal.packing)
                self._record_move(source, kind, reply)
                context.window.remove(entry_id for entry_id, _ in entries)
                return reply[3], context.durable(Channel.APPEND)
            await context.reload()
        raise too_many_reloads(context.keys)

    async def _send_move(
        self, source: Kind, kind: Kind, entries: Sequence[tuple[bytes, bytes]], removal: str, force: bool
    ) -> Reply:
        context = self._context
        keys, args = context.target_segment(kind)
        resend = context.metadata.resend
        stream, segment = (
            (context.keys.dead, "X") if source is Kind.DEAD or resend is None else (context.keys.resend, resend.id)
        )
        may_be_refused = bool(removal) and not force
        script = scripts.MOVE if may_be_refused else scripts.MOVE_FORCED
        command = script.call(
            [*keys, stream], [context.lease_holder.token, segment, *args, removal, *chain.from_iterable(entries)]
        )
        result = await self._run_admitted([command], [data for _, data in entries] if may_be_refused else ())
        (reply,) = result.replies
        if isinstance(reply, ResponseError):
            raise context.append_error(reply, result, 0)
        return reply

    def _record_move(self, source: Kind, kind: Kind, reply: Reply) -> None:
        _, _, _, entries, taken, given, finished = reply
        self._record(kind, reply, entries, given)
        self._context.metadata.removed(source, entries, taken, gone=bool(finished))
        if finished:
            self._context.window = ResendWindow()

    def _record(self, kind: Kind, reply: Reply, entries: int, size: int) -> None:
        segment = 0 if kind is Kind.DEAD else int(reply[1])
        self._context.metadata.added(kind, segment, int(reply[2]), entries, size)
        self._context.metrics.appended += entries
        self._context.metrics.appended_bytes += size
