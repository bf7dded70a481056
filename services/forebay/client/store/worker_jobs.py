"""Lets a worker's running handlers continue across reconnects.

It connects the `JobTracker` to the consumer's stream, delivery buffer and acknowledgement buffer. Ordinary consumers do
not use it.
"""

from collections.abc import Callable

from forebay.client.store.delivery_buffer import DeliveryBuffer
from forebay.client.store.jobs import JobTracker
from forebay.client.store.redialing import REDIAL_SECONDS, redial
from forebay.client.store.settlement_sender import SettlementSender
from forebay.common.grpc.channel import ClientChannel
from forebay.pb.store.v1 import store_pb2 as pb


class WorkerJobs:
    """Lets a worker's jobs continue, and their results be delivered, after its Consume stream breaks and reopens."""

    def __init__(
        self, deliveries: DeliveryBuffer, sender: SettlementSender, now: Callable[[], float], *, ack_frees_key: bool
    ) -> None:
        self.tracker = JobTracker(now, deliveries.append, ack_frees_key=ack_frees_key)
        self.on_ack_timeout: Callable[[float], None] | None = None
        """Receives the queue's `ackTimeout` in seconds, or 0. Whoever sets it must end the jobs that exceed it."""
        self._deliveries = deliveries
        self._sender = sender
        self._may_redial = True
        """Whether to try reconnecting to the Store faster than gRPC would.

        That is useful only while the Store keeps the worker's messages reserved. The flag becomes False once an outage
        lasts longer.
        """

    def introduce_worker(self, start: pb.ConsumeStart) -> None:
        """Add the worker's ID to the first request of a new Consume stream.

        The request also lists the messages that were being handled when the previous stream broke.
        """
        start.worker.CopyFrom(self.tracker.name_jobs())
        start.worker.ends_late_jobs = self.on_ack_timeout is not None

    def update(self, response: pb.ConsumeResponse) -> None:
        """Update the state of a worker's jobs (handler runs) from a Consume response.

        The response can say which interrupted jobs are resumed or lost, and which acknowledgements are durable. It can
        also carry the queue's settings for workers.
        """
        if response.HasField("job_report"):
            self._deliveries.last_number += self.tracker.apply(response.job_report, self._sender.buffer)
            self._sender.answered.set()
        if response.HasField("job_rules"):
            self.tracker.follow(response.job_rules)
            if self.on_ack_timeout:
                self.on_ack_timeout(response.job_rules.ack_timeout_ms / 1000)
        if response.settled:
            self.tracker.confirm(response.settled)

    def release_unstarted(self, *, stops: bool = True) -> None:
        """Tell the Store to take back the messages on which no handler has started and, if `stops`, to send no more.

        This does nothing if the stream has ended, or has had no response yet.
        """
        settlements = self._sender.buffer
        if self.tracker.reservation_seconds and not settlements.lost:
            if stops:
                settlements.stop_deliveries()
            self.tracker.release(self._deliveries.remove_untaken())

    async def wait_until_confirmed(self) -> None:
        """Wait until the Store has confirmed the results of the worker's jobs, across reconnects."""
        tracker = self.tracker
        sender = self._sender
        while not tracker.has_ended and (tracker.expects_jobs or sender.buffer.unanswered):
            sender.ask_for_report()
            await sender.wait_for_answer()

    async def wait_until_returned(self, is_connected: Callable[[], bool]) -> None:
        """Wait until the worker can send the results of handlers that finished while it was disconnected.

        That is possible once the restarted Store has reassigned their messages to this worker. The wait also ends if
        the connection is lost.
        """
        while self.tracker.unreported_results and is_connected():
            await self._sender.wait_for_answer()

    async def redial(self, channel: ClientChannel, retry_timeout: float, *, was_connected: bool) -> None:
        """Try to reconnect to the Store faster than gRPC would.

        This is done only at the start of an outage, while the Store still keeps the worker's messages reserved.
        """
        self._may_redial |= was_connected
        if self._may_redial and self.tracker.expects_jobs:
            self._may_redial = await redial(channel, min(REDIAL_SECONDS, retry_timeout))
