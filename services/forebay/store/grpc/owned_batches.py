"""Ensures that only one Publish stream at a time publishes under a given publisher name."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress

from google.protobuf.message import DecodeError

from forebay.common.errors import ServiceError, invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.publisher_owners import NameHolder, PublisherOwners
from forebay.store.broker.stream_publisher import MAX_PUBLISHER_LENGTH
from forebay.store.queueing.publishing.messages import PublishBatch

MAX_OWNER_LENGTH = 64


class OwnedBatches:
    """Iterator over a Publish stream's batches that first acquires the exclusive use of the publisher name.

    If the stream's first request has an owner ID, the name is acquired at that request. Otherwise, it is acquired when
    the first message arrives.
    """

    def __init__(
        self, batches: AsyncIterator[PublishBatch], owners: PublisherOwners, end: Callable[[ServiceError], None]
    ) -> None:
        """Wrap the batches of a Publish stream.

        `end` is called when another stream takes over the publisher name. No batch may be published after that.
        """
        self._batches = batches
        self._owners = owners
        self._holder = NameHolder(end)
        self._opened = False
        self._decided = False

    def __aiter__(self) -> OwnedBatches:
        return self

    def __anext__(self) -> Awaitable[PublishBatch]:
        return self._batches.__anext__() if self._decided else self._decide()

    def close(self) -> None:
        """Release the publisher name, so that another stream can use it."""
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
    """Hash a serialized message's address, body and ID, so that a resend of the message can be recognized.

    Map fields, such as the headers, are left out, because a resend may encode them differently.
    """
    with suppress(DecodeError):
        message = pb.Message.FromString(content)
        return hash((message.address, message.body, message.message_id))
    return 0
