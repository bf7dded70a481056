"""Buffers a consumer's deliveries until the application takes them.

It also counts the flow-control credit that they have used. This module does no I/O.
"""

import asyncio
from collections import deque
from collections.abc import Iterable
from contextlib import suppress

from forebay.client.settings import ConsumeSettings
from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.pb.store.v1 import store_pb2 as pb


class DeliveryBuffer:
    """A FIFO buffer of the deliveries that the application has not taken yet.

    Any thread may call `pop`. The other methods must be called on the event loop.
    """

    def __init__(self, settings: ConsumeSettings, *, has_fixed_credit: bool) -> None:
        """Create an empty buffer for the messages that a consumer receives.

        Normally, the Store gets credit for more messages once the application has read the buffered ones. With
        `has_fixed_credit`, it gets credit for one more message each time the application acks, requeues or rejects one.
        """
        self.changed = asyncio.Event()
        """An event that is set when deliveries arrive, or when the consumer stops or loses its connection."""
        self.last_number = 0
        """The number of the latest delivery on the current Consume stream, or 0 if there was none."""
        self._settings = settings
        self._has_fixed_credit = has_fixed_credit
        self._deliveries: deque[Delivery] = deque()
        self._granted = 0
        """Number of this stream's deliveries for which the client has given flow-control credit back to the Store."""
        self._ungranted_bytes = 0
        """Bytes of received messages for which the client has not yet given flow-control credit back to the Store."""
        self._unread_bytes = 0
        """Bytes of messages received since the buffer was last empty.

        They are counted only if the setting `buffer_bytes` limits the buffer's size.
        """
        self._has_room = asyncio.Event()

    def __len__(self) -> int:
        return len(self._deliveries)

    def start_stream(self) -> None:
        """Reset the delivery numbers and the flow-control credit for a new Consume stream."""
        self.last_number = 0
        self._granted = 0
        self._ungranted_bytes = 0

    def receive(self, response: pb.ConsumeResponse, ready: Iterable[Delivery]) -> None:
        """Buffer the deliveries in `ready` for the application, and count the flow-control credit that `response` used.

        `ready` has those deliveries of the response that the application may handle now.
        """
        self.last_number += len(response.deliveries)
        self._ungranted_bytes += response.credit_bytes
        self._deliveries += ready
        self.changed.set()

    def append(self, delivery: Delivery) -> None:
        """Buffer a delivery that arrived earlier, such as one that waited for a message with the same ordering key.

        Its flow-control credit was already counted when it arrived.
        """
        self._deliveries.append(delivery)
        self.changed.set()

    def put_back(self, delivery: Delivery) -> None:
        """Put the most recently taken delivery back at the front of the buffer. Any other delivery is ignored."""
        if delivery.raw.number == self.last_number - len(self._deliveries):
            self._deliveries.appendleft(delivery)
            self.changed.set()

    def pop(self) -> Delivery | None:
        """Remove and return the oldest delivery, or None if there is none."""
        try:
            return self._deliveries.popleft()
        except IndexError:
            return None

    def pop_all(self) -> list[Delivery]:
        """Remove and return all buffered deliveries, oldest first.

        Call this only while no other thread is calling `pop`.
        """
        deliveries = list(self._deliveries)
        self._deliveries.clear()
        return deliveries

    def remove_untaken(self) -> list[Delivery]:
        """Remove and return the buffered deliveries that no handler thread has taken yet.

        They are removed newest first, because handler threads may be taking them oldest first at the same time. This
        way, a thread never skips a removed delivery and takes a later one.
        """
        untaken = []
        with suppress(IndexError):
            while True:
                untaken.append(self._deliveries.pop())
        return untaken

    def restore_credit(self, settlements: SettlementBuffer) -> None:
        """Give flow-control credit back to the Store for the deliveries received so far, so that it can send more.

        Call this once the application has read those deliveries. With `has_fixed_credit`, only the credit for bytes is
        returned, not that for messages. No credit is returned if the stream is lost (`settlements.lost`).
        """
        self.resume_reading()
        if settlements.lost:
            return
        if self._granted < self.last_number and not self._has_fixed_credit:
            settlements.grant(self.last_number - self._granted)
            self._granted = self.last_number
        if self._ungranted_bytes:
            settlements.grant_bytes(self._ungranted_bytes, self._settings.prefetch_bytes // 4)
            self._ungranted_bytes = 0

    async def wait_for_room(self, response: pb.ConsumeResponse) -> None:
        """Add a response's deliveries to the buffered byte count, and wait if it has reached `buffer_bytes`.

        While this waits, gRPC's flow control pauses the Store.
        """
        self._unread_bytes += sum([delivery.ByteSize() for delivery in response.deliveries])
        if self._unread_bytes >= self._settings.buffer_bytes:
            self._has_room.clear()
            await self._has_room.wait()

    def resume_reading(self) -> None:
        """Let the client read from the Consume stream again, and reset the count of buffered bytes.

        Reading pauses when that count reaches the setting `buffer_bytes`.
        """
        self._unread_bytes = 0
        self._has_room.set()
