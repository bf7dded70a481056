"""Lets the batches of a named Publish stream pass only while it holds the name."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress

from google.protobuf.message import DecodeError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError, invalid_field
from forebay.store.broker.publisher_owners import NameHolder, PublisherOwners
from forebay.store.broker.stream_publisher import MAX_PUBLISHER_LENGTH
from forebay.store.queueing.publishing.messages import PublishBatch

MAX_OWNER_LENGTH = 64


class OwnedBatches:
    """Takes the name with the first request or, if that has no owner, with the first message."""

    def __init__(
        self, batches: AsyncIterator[PublishBatch], owners: PublisherOwners, end: Callable[[ServiceError], None]
    ) -> None:
        """`end` is called when another stream takes the name. No batch may be published after that."""
        self._batches = batches
        self._owners = owners
        self._holder = NameHolder(end)
        self._opened = False
        self._decided = False

    def __aiter__(self) -> "OwnedBatches":
        return self

    def __anext__(self) -> Awaitable[PublishBatch]:
        return self._batches.__anext__() if self._decided else self._decide()

    def close(self) -> None:
        """Free the name."""
        self._owners.release(self._holder)

    async def _decide(self) -> PublishBatch:
        batch = await anext(self._batches)
        holder = self._holder
        if not self._opened:
            self._opened = True
            _check_owner(batch)
            holder.name = batch.publisher
            holder.owner = batch.owner
        # The session refuses a name that is too long.
        if not 0 < len(holder.name) <= MAX_PUBLISHER_LENGTH:
            self._decided = True
        elif holder.owner or batch.messages:
            self._decided = True
            if not holder.owner:
                holder.first = batch.first
                holder.digest = _digest(batch.messages.contents[0])
            await self._owners.hold(holder, acquire=batch.acquire)
        return batch


def _check_owner(batch: PublishBatch) -> None:
    if len(batch.owner) > MAX_OWNER_LENGTH:
        raise invalid_field("owner", f"has {len(batch.owner)} characters: use at most {MAX_OWNER_LENGTH}")
    if batch.acquire and not (batch.owner and batch.publisher):
        raise invalid_field("acquire", "is set without a publisher or an owner: set both")


def _digest(content: bytes) -> int:
    """Hash the fields of a message that a resend encodes in the same way, unlike a map."""
    with suppress(DecodeError):
        message = pb.Message.FromString(content)
        return hash((message.address, message.body, message.message_id))
    return 0
