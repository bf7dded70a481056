"""The desk of one owner: its ledger and resend window, and how commands are run and answers judged."""

from typing import Protocol

from redis.exceptions import ResponseError

from forebay.spill.durable import Durable
from forebay.spill.errors import SpillAnswerError, SpillFullError
from forebay.spill.keys import Kind, OwnerKeys
from forebay.spill.losses import Losses
from forebay.spill.metrics import SpillMetrics
from forebay.spill.redis.replies import Entry, Reply, parse_entries
from forebay.spill.redis.scripts import Argument, Command
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import BatchResult, check_replies, translate_reply
from forebay.spill.settings import SpoolSettings
from forebay.spill.spool.metadata import ResendWindow, Segment, SpoolMetadata
from forebay.spill.tenure import Tenure

MAX_RELOADS = 5
"""Calls in a row that may find the ledger out of date."""


class SpoolHost(Protocol):
    """What a desk needs of the client it belongs to."""

    metrics: SpillMetrics
    losses: Losses
    always_durable: bool

    async def register(self, owner: str) -> None:
        """Add an owner to the registry."""

    async def unregister(self, owner: str) -> None:
        """Take an owner off the registry."""

    def refused(self, error: SpillFullError) -> None:
        """Redis refused an append for want of room."""


class SpoolContext:
    """Shared by those that write, resend and bound one owner's streams; one command of theirs runs at a time."""

    def __init__(self, keys: OwnerKeys, settings: SpoolSettings, lease_holder: Tenure, host: SpoolHost) -> None:
        self.keys = keys
        self.settings = settings
        self.lease_holder = lease_holder
        self.host = host
        self.metrics = host.metrics
        self.metadata = SpoolMetadata()
        self.window = ResendWindow()

    async def run(self, *commands: Command, channel: Channel = Channel.WORK) -> list[Reply]:
        """Run commands. Raises what an error among the answers means."""
        return check_replies(await self.lease_holder.run(commands, channel))

    def durable(self, channel: Channel = Channel.WORK) -> Durable:
        """A handle on all that was written so far, the last of it over this channel."""
        result = self.lease_holder.result
        if result is None or (channel is Channel.APPEND and self.host.always_durable):
            return Durable()
        return result.server.aof_sync.cover(result.session.run_id, self.keys.fence)

    def append_error(self, error: ResponseError, result: BatchResult, appended: int) -> Exception:
        """What to raise when an append was refused after so many entries."""
        failure = translate_reply(error, result)
        if isinstance(failure, SpillFullError):
            failure = SpillFullError(str(failure), appended, self.durable(Channel.APPEND))
            self.host.refused(failure)
        return failure

    async def entries(self, stream: str, after: bytes | None, count: int) -> list[Entry]:
        """Entries of a stream behind an id, in order."""
        if count < 1:
            return []
        start = b"(" + after if after else b"-"
        (reply,) = await self.run(("XRANGE", stream, start, "+", "COUNT", count))
        return parse_entries(reply)

    def stream(self, segment: Segment) -> str:
        """Where a segment's entries are."""
        if segment is self.metadata.resend:
            return self.keys.resend
        return self.keys.stream(segment.kind, segment.id)

    def target_segment(self, kind: Kind) -> tuple[list[str], list[Argument]]:
        """Keys and arguments by which a script finds, or opens, the segment that takes entries of a kind."""
        if kind is Kind.DEAD:
            return [self.keys.meta, self.keys.dead, self.keys.dead], [kind, "X", "X", 0, 0]
        next_id = self.metadata.last + 1
        current = self.metadata.open_segment(kind)
        streams = [self.keys.stream(kind, current.id if current else next_id), self.keys.stream(kind, next_id)]
        rotation = [self.settings.rotate_bytes, round(self.settings.rotate_age * 1000)]
        return [self.keys.meta, *streams], [kind, current.id if current else "", next_id, *rotation]

    @property
    def outdated(self) -> bool:
        """Whether somebody else, a compaction, has changed the list of segments."""
        return self.lease_holder.generation > self.metadata.generation

    async def reload(self) -> None:
        """Read the ledger again: an answer was lost, or somebody else (a compaction) has changed the list."""
        (flat,) = await self.run(("HGETALL", self.keys.meta))
        self.lease_holder.confirm(flat)
        before, self.metadata = self.metadata.resend, SpoolMetadata.parse(flat)
        now = self.metadata.resend
        if before and now and before.id == now.id:
            await self._align()
        else:
            self.window = ResendWindow(self.metadata.checkpoint)

    async def _align(self) -> None:
        entries = await self.entries(self.keys.resend, self.metadata.checkpoint, self.window.span)
        self.window.align(self.metadata.checkpoint, (entry.id for entry in entries))


def too_many_reloads(keys: OwnerKeys) -> SpillAnswerError:
    """What to raise when reading the ledger again does not help."""
    return SpillAnswerError(f"{keys.meta}: the list of segments changes faster than it can be read")
