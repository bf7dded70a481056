"""Lets a process make progress through a proxy that limits the sum of a stream's requests, as nginx does."""

import asyncio

from grpc.aio import AioRpcError

from forebay.client.resending import MAX_REFUSALS, SAFE_CALL_BYTES, describe_refusal, may_be_cut
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.events import Failure
from forebay.protocols.router.outbox import PARCEL_BYTES, Outbox
from forebay.protocols.router.receipts import receipt_for
from forebay.protocols.router.skal import DROP_TOO_LARGE
from forebay.util.library_log import LibraryLogger

PACED_BYTES = 4 * SAFE_CALL_BYTES
"""Size of the messages after which a stream returns to full speed."""

log = LibraryLogger(__name__)


class Pacing:
    """The sending rate after a cut: the next stream begins in small steps, and waits for the receipts of each.

    Otherwise it would be cut again before any receipt arrives, and every stream would carry the same messages.
    """

    def __init__(self, process: BaseProcess) -> None:
        self.is_active = False
        self._process = process
        self._sent_bytes = 0
        self._step_bytes = 0
        self._last = pb.Receipt()
        """The refusal of the latest parcel of this stream, in case it is needed."""
        self._last_bytes = 0
        self._refused = (0, 0)
        """The incarnation and sequence number of the large message at which the latest streams were cut."""
        self._refusals = 0
        self._timer: asyncio.TimerHandle | None = None

    def note_failure(self, error: AioRpcError) -> None:
        """Prepare for the next stream, and give up a large message at which several in a row were cut."""
        is_cut = may_be_cut(error)
        if not is_cut:
            self._refusals = 0
        elif self._last_bytes > SAFE_CALL_BYTES and (outbox := self._awaiting_outbox()):
            self._count_refusal(outbox)
        is_active = self.is_active or is_cut
        self.stop()
        self.is_active = is_active
        self._process.outgoing.step_bytes = PARCEL_BYTES if is_active else 0

    def note_request(self, request: pb.AttachRequest) -> None:
        """Pause the messages after a full step, and before a large one."""
        outgoing = self._process.outgoing
        if outgoing.parcel_bytes:
            parcel = request.freight.parcels[-1]
            self._last_bytes = len(parcel.messages)
            failure = Failure(DROP_TOO_LARGE, describe_refusal(self._last_bytes))
            self._last = receipt_for(parcel, pb.OUTCOME_NO_RECIPIENT, failure)
            self._sent_bytes += outgoing.parcel_bytes
            self._step_bytes += outgoing.parcel_bytes
        if not outgoing.is_paused and (self._step_bytes >= PARCEL_BYTES or outgoing.has_large):
            outgoing.is_paused = True
            # A recipient may withhold its receipts, which must not stop the messages to the others.
            self._timer = asyncio.get_running_loop().call_later(self._process.settings.outbox.repeat, self._next_step)
            self.note_response()

    def note_response(self) -> None:
        """Continue if the step has its receipts."""
        if self._process.outgoing.is_paused and not self._awaiting_outbox():
            self._next_step()

    def stop(self) -> None:
        """Return to full speed."""
        self.is_active = False
        self._process.outgoing.step_bytes = self._sent_bytes = self._last_bytes = 0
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
        """Return the outbox of the latest parcel, unless that has its receipt."""
        owned = self._process.outboxes.get(self._last.incarnation)
        return owned[0] if owned and owned[0].floor <= self._last.first else None

    def _count_refusal(self, outbox: Outbox) -> None:
        refusal = self._last
        message = refusal.incarnation, refusal.first
        self._refusals = self._refusals + 1 if message == self._refused else 1
        self._refused = message
        if self._refusals < MAX_REFUSALS:
            self._process.outgoing.prefer(outbox)  # It may fit at the start of a stream.
            return
        log.error("a message was given up", sender=refusal.sender, recipient=refusal.recipient, problem=refusal.extra)
        self._process.incoming.freight(pb.Freight(receipts=[refusal]))
