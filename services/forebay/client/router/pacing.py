"""Throttles a client's sending to its router after a proxy has closed the client's stream.

This lets the backlog of messages get through the proxy. The throttling drops no messages.
"""

import asyncio
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.outbox import PARCEL_BYTES, Outbox
from forebay.protocols.router.receipts import receipt_for

PACED_BYTES = 8 * PARCEL_BYTES
"""Bytes of messages that a throttled stream to the router must send before it returns to full speed.

The client throttles a new stream if a proxy has closed the stream before it.
"""


class SentParcel(NamedTuple):
    """A batch of messages (a parcel) that was sent to the router and is not acknowledged yet."""

    outbox: Outbox
    receipt: pb.Receipt
    """A prepared negative acknowledgement for this message batch, to be used if the client drops the batch.

    The reason for the drop is filled in at that time.
    """
    size: int
    other_bytes: int
    """Bytes of protocol overhead, apart from messages, that were sent on the stream.

    The next stream needs the same overhead, which also counts toward a proxy's size limit.
    """


class Pacing:
    """Throttles sending after a proxy has closed the stream to the router.

    The client sends a little at a time on the next stream, and waits for acknowledgements in between. At full speed,
    the proxy would close that stream too before any acknowledgement arrived. The client would then resend the same
    messages forever.
    """

    def __init__(self, process: BaseProcess) -> None:
        self.is_active = False
        self._process = process
        self._sent_bytes = 0
        self._step_bytes = 0
        self._last = pb.Receipt()
        """Identifies the latest message batch sent on this stream.

        It has the form of a negative acknowledgement, so that it can be used to fail the batch if a proxy keeps
        refusing it.
        """
        self._last_bytes = 0
        self._other_bytes = 0
        self._timer: asyncio.TimerHandle | None = None

    def unanswered(self) -> SentParcel | None:
        """Return the message batch that was sent last on a throttled stream, if it is still unacknowledged.

        Returns None otherwise.
        """
        outbox = self._awaiting_outbox()
        return None if outbox is None else SentParcel(outbox, self._last, self._last_bytes, self._other_bytes)

    def restart(self, *, was_cut: bool) -> None:
        """Reset the throttling for a new stream to the router.

        The new stream is throttled if the previous one still was, or if `was_cut` is true. `was_cut` means that a proxy
        may have closed the previous stream because of a size limit.
        """
        is_active = self.is_active or was_cut
        self.stop()
        self.is_active = is_active
        self._process.outgoing.step_bytes = PARCEL_BYTES if is_active else 0

    def note_request(self, request: pb.AttachRequest) -> None:
        """Count the bytes of a request that is being sent on a throttled stream.

        Sending pauses to wait for acknowledgements once `PARCEL_BYTES` of messages have been sent since the last pause.
        It also pauses before a large message.
        """
        outgoing = self._process.outgoing
        self._other_bytes += request.ByteSize() - outgoing.parcel_bytes
        if outgoing.parcel_bytes:
            parcel = request.freight.parcels[-1]
            self._last_bytes = len(parcel.messages)
            self._last = receipt_for(parcel, pb.OUTCOME_NO_RECIPIENT)
            self._sent_bytes += outgoing.parcel_bytes
            self._step_bytes += outgoing.parcel_bytes
        if not outgoing.is_paused and (self._step_bytes >= PARCEL_BYTES or outgoing.has_large):
            outgoing.is_paused = True
            # A recipient may withhold its receipts, which must not stop the messages to the others.
            self._timer = asyncio.get_running_loop().call_later(self._process.settings.outbox.repeat, self._next_step)
            self.note_response()

    def note_response(self) -> None:
        """Check after a response from the router whether a throttled stream may send again.

        It may once the most recently sent message batch is acknowledged.
        """
        if self._process.outgoing.is_paused and not self._awaiting_outbox():
            self._next_step()

    def stop(self) -> None:
        """Stop throttling the stream to the router, and reset the byte counts."""
        self.is_active = False
        self._process.outgoing.step_bytes = self._sent_bytes = self._last_bytes = self._other_bytes = 0
        self._last = pb.Receipt()
        self._next_step()

    def _next_step(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._step_bytes = 0
        self._process.outgoing.is_paused = False
        self._process.outgoing.wake()
        if self._sent_bytes > PACED_BYTES and not self._awaiting_outbox():
            self.stop()

    def _awaiting_outbox(self) -> Outbox | None:
        """Return the send buffer that holds the most recently sent message batch, until the batch is acknowledged.

        Returns None afterward.
        """
        owned = self._process.outboxes.get(self._last.incarnation)
        return owned[0] if owned and owned[0].floor <= self._last.first else None
