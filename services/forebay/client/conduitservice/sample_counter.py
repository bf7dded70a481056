"""Counts how many of a publisher's samples were accepted, confirmed, lost or without a subscriber.

The counts continue across reconnects. The node, in contrast, starts its own counts and sample positions at zero for
each client session. Pass only responses from the current session to the counter. This module does no I/O.
"""

from forebay.common.library_log import LibraryLogger
from forebay.pb.conduit.v1 import conduit_pb2 as pb

log = LibraryLogger(__name__)


class SampleCounter:
    """Counts one publisher's samples by outcome, such as accepted or lost.

    It also remembers the latest range of samples whose delivery the node has confirmed.
    """

    def __init__(self) -> None:
        self.accepted = 0
        """Number of this publisher's samples that the node has accepted.

        Samples that already had no subscriber when the node accepted them are not counted.
        """
        self.unmatched = 0
        """Number of samples that the node accepted, but that reached no subscriber."""
        self.lost = 0
        """Number of samples that the node first accepted, and later reported as lost."""
        self.unknown = 0
        """Number of accepted samples whose outcome is unknown, because the client's session ended first."""
        self.invalid = 0
        """Number of samples that the node refused as invalid, and that neither `publish` nor `drained` has reported."""
        self._acknowledged = 0
        """Number of accepted samples that are no longer awaiting an acknowledgement from subscribers."""
        self._lost_earlier = 0
        """Number of samples that the node reported as lost in the client's earlier sessions."""
        self._discarded = 0
        """Number of this session's samples that the node accepted, and later reported as having no subscriber."""
        self._next_position = 0
        """The index that the publisher's next sample will get, computed from the node's latest batch result."""
        self._confirmed_positions = range(0)

    def start_attachment(self) -> None:
        """Reset the per-session counters when the client opens a new session with the node.

        Samples that are still unacknowledged count as `unknown`, because the new session cannot report on them.
        """
        self.unknown += self.accepted - self._acknowledged
        self._acknowledged = self.accepted
        self._lost_earlier = self.lost
        self._discarded = 0
        self._next_position = 0
        self._confirmed_positions = range(0)

    def record_response(self, response: pb.PublishResponse) -> None:
        """Update the sample counts from one response of the Publish stream."""
        self._record_lost(response.lost)
        for result in response.results:
            self.accepted += result.accepted - result.unmatched
            self.unmatched += result.unmatched
            if result.accepted:
                self._next_position = result.position + result.accepted
        if response.HasField("drained"):
            # The confirmation may reach into batches without a result, about which it proves nothing.
            stop = min(self._next_position, response.drained_position + response.drained.taken)
            self._confirmed_positions = range(response.drained_position, stop)
            self.record_drain(response.drained, self.accepted - (self._next_position - stop))

    def record_drain(self, response: pb.DrainPublisherResponse, accepted: int) -> None:
        """Update the sample counts from the response to DrainPublisher, the call that asks for delivery outcomes.

        `accepted` is the number of samples that the node had accepted when the call was made.
        """
        self._record_lost(response.lost)
        if response.discarded > self._discarded:
            self.unmatched += response.discarded - self._discarded
            self._discarded = response.discarded
        if not response.suspended_peer:
            self._acknowledged = max(self._acknowledged, accepted)

    def is_confirmed(self, position: int, count: int) -> bool:
        """Return whether the Publish stream has already confirmed the `count` samples that start at `position`.

        If so, no DrainPublisher call is needed.
        """
        confirmed = self._confirmed_positions
        return confirmed.start <= position < position + count <= confirmed.stop

    def _record_lost(self, lost_in_attachment: int) -> None:
        total = self._lost_earlier + lost_in_attachment
        if total > self.lost:
            log.warning("samples were lost", samples=total - self.lost)
            self.lost = total
