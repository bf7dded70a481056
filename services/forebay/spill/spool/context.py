"""State shared by the parts of one Redis queue (spool): its keys, lease and metadata, and command helpers."""

import json
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from typing import NamedTuple, Protocol

from redis.exceptions import ResponseError

from forebay.spill.blocks import position
from forebay.spill.durable import Durable
from forebay.spill.errors import SpillAnswerError, SpillFullError
from forebay.spill.keys import Kind, OwnerKeys, start_after
from forebay.spill.lease import LeaseHolder
from forebay.spill.metrics import LossTracker, SpillMetrics
from forebay.spill.redis.replies import Entry, Reply, parse_entries
from forebay.spill.redis.scripts import Argument, Command
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import BatchResult, check_replies, translate_reply
from forebay.spill.settings import SpoolSettings
from forebay.spill.spool.block_reader import BlockReader
from forebay.spill.spool.metadata import Packing, ResendWindow, Segment, SpoolMetadata

MAX_RELOADS = 5
"""Consecutive attempts that may find the metadata stale before an operation fails."""


class SpoolHost(Protocol):
    """The interface through which Redis queues and schedules use the client (`Spill`) that created them."""

    metrics: SpillMetrics
    losses: LossTracker
    always_durable: bool
    syncs_confirmations: bool
    label: Callable[[str], str]

    async def register(self, owner: str) -> None:
        """Add a backlog's owner to the Redis set that lists the service's backlogs."""

    async def unregister(self, owner: str) -> None:
        """Remove the backlog named `owner` from the Redis set that lists the service's backlogs."""

    def admit(self, keys: OwnerKeys, size: Callable[[], int], nbytes: int) -> AbstractAsyncContextManager[None]:
        """Return a context manager that permits a write of `nbytes` to a backlog, if Redis has room for it.

        `size` returns the backlog's current size in bytes. Raises `SpillError`.
        """

    def refused(self, error: SpillFullError) -> None:
        """Record that Redis refused a write because it is full."""


class Removal(NamedTuple):
    """A prepared request to remove queue entries from a compressed Redis stream.

    It has the argument for the Lua script, and the stream's compression metadata after the removal.
    """

    argument: str
    """The JSON argument that tells a Lua script which entries to remove from the compressed stream."""
    packing: Packing
    """What the segment's compression metadata will be after the removal.

    It is accurate only if the removal does not delete a whole block.
    """


class SpoolContext:
    """The state of one Redis queue that its writing, reading and limit-enforcing components share.

    Those components run one at a time.
    """

    def __init__(self, keys: OwnerKeys, settings: SpoolSettings, lease_holder: LeaseHolder, host: SpoolHost) -> None:
        self.keys = keys
        self.settings = settings
        self.lease_holder = lease_holder
        self.host = host
        self.metrics = host.metrics
        self.metadata = SpoolMetadata()
        self.window = ResendWindow()
        self.blocks = BlockReader(lease_holder)

    async def run(self, *commands: Command, channel: Channel = Channel.WORK) -> list[Reply]:
        """Run Redis commands on the server that granted this queue's lease, and return their replies.

        Raises the matching `SpillError` if any reply is an error.
        """
        return check_replies(await self.lease_holder.run(commands, channel))

    def durable(self, channel: Channel = Channel.WORK) -> Durable:
        """Return a handle with which to wait until all writes to this queue so far are on Redis' disk.

        `channel` says which connection to Redis the last write was sent on.
        """
        result = self.lease_holder.result
        if result is None or (channel is Channel.APPEND and self.host.always_durable):
            return Durable()
        return result.server.aof_sync.cover(result.session.run_id, self.keys.fence)

    def append_error(self, error: ResponseError, result: BatchResult, appended: int) -> Exception:
        """Return the exception for an append that Redis refused after `appended` entries."""
        failure = translate_reply(error, result)
        if isinstance(failure, SpillFullError):
            failure = SpillFullError(str(failure), appended, self.durable(Channel.APPEND))
            self.host.refused(failure)
        return failure

    async def entries(self, stream: str, after: bytes | None, count: int) -> list[Entry]:
        """Read up to `count` entries that follow the ID `after` from an uncompressed Redis stream."""
        if count < 1:
            return []
        start = start_after(after)
        (reply,) = await self.run(("XRANGE", stream, start, "+", "COUNT", count))
        return parse_entries(reply)

    async def read(self, stream: str, segment: Segment, after: bytes | None, count: int) -> list[Entry]:
        """Read up to `count` entries that follow the ID `after` from one of the queue's Redis streams.

        If `segment` says that the stream is compressed, the entries are decompressed.
        """
        if segment.packing:
            return await self.blocks.read(stream, segment.id, segment.packing.removed, after, count)
        return await self.entries(stream, after, count)

    def removal(self, segment: Segment, packing: Packing, entry_ids: Sequence[bytes], size: int) -> Removal:
        """Prepare the removal of entries from a compressed Redis stream, without changing Redis yet.

        `size` is the total size of the entries in bytes. The result has the argument for the Lua script, and the
        stream's new metadata.
        """
        checkpoint = self.metadata.checkpoint if segment is self.metadata.resend else None
        removed = packing.removed.plus(map(position, entry_ids), position(checkpoint) if checkpoint else 0)
        fields = {"before": segment.entries, "entries": len(entry_ids), "bytes": size, "removed": removed}
        argument = json.dumps({name: str(value) for name, value in fields.items()})
        return Removal(argument, replace(packing, removed=removed))

    def stream(self, segment: Segment) -> str:
        """Return the key of a segment's stream."""
        if segment is self.metadata.resend:
            return self.keys.resend
        return self.keys.stream(segment.kind, segment.id)

    def target_segment(self, kind: Kind) -> tuple[list[str], list[Argument]]:
        """Return the keys and arguments that tell a Lua script which Redis stream to append entries to.

        `kind` selects the backlog, the deferred entries or the dead letters. The result also names the next stream, in
        case the script has to start a new one.
        """
        if kind is Kind.DEAD:
            return [self.keys.meta, self.keys.dead, self.keys.dead], [kind, "X", "X", 0, 0]
        next_id = self.metadata.last + 1
        current = self.metadata.open_segment(kind)
        streams = [self.keys.stream(kind, current.id if current else next_id), self.keys.stream(kind, next_id)]
        rotation = [self.settings.rotate_bytes, round(self.settings.rotate_age * 1000)]
        return [self.keys.meta, *streams], [kind, current.id if current else "", next_id, *rotation]

    @property
    def outdated(self) -> bool:
        """Whether the last lease renewal showed that the cached list of this queue's streams is out of date.

        That happens when a compaction has replaced streams.
        """
        return self.lease_holder.generation > self.metadata.generation

    async def refresh(self) -> bool:
        """Reload the metadata if a compaction has changed the queue, and return whether it has."""
        (generation,) = await self.run(("HGET", self.keys.meta, "generation"))
        if is_changed := int(generation or 0) != self.metadata.generation:
            await self.reload()
        return is_changed

    async def reload(self) -> None:
        """Read the queue's metadata from Redis again, because the cached copy may be out of date.

        That happens when a reply from Redis was lost, or a compaction has changed the queue.
        """
        (flat,) = await self.run(("HGETALL", self.keys.meta))
        self.lease_holder.confirm(flat)
        before, self.metadata = self.metadata.resend, SpoolMetadata.parse(flat)
        self.blocks.clear()
        now = self.metadata.resend
        if before and now and before.id == now.id:
            await self._align(now)
        else:
            self.window = ResendWindow(self.metadata.checkpoint)

    async def _align(self, resend: Segment) -> None:
        entries = await self.read(self.keys.resend, resend, self.metadata.checkpoint, self.window.span)
        self.window.align(self.metadata.checkpoint, (entry.id for entry in entries))


def too_many_reloads(keys: OwnerKeys) -> SpillAnswerError:
    """Return the exception for metadata that is still stale after `MAX_RELOADS` attempts."""
    return SpillAnswerError(f"{keys.meta}: the list of segments changes faster than it can be read")
