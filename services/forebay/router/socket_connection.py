"""The router's end of a Unix or TCP connection, which receives a large frame only within a shared byte budget."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.frames import FrameConnection
from forebay.router.attach_requests import read_attach_request
from forebay.runtime.transfer_budget import TransferBudget

LARGE_BYTES = 64 << 10
"""The number of missing bytes above which the rest of a frame needs the budget."""


class Connection(FrameConnection[pb.AttachRequest]):
    """Leaves the rest of a large frame in the socket until the budget has room. Small frames never wait for it."""

    def __init__(self, limit: int, budget: TransferBudget) -> None:
        super().__init__(read_attach_request, limit)
        self.postponed_bytes = 0
        """The bytes that wait for the budget, and so keep the process's heartbeats from being read."""
        self._budget = budget
        self._missing = 0
        """The bytes that the large frame in progress still needs."""

    def data_received(self, data: bytes) -> None:
        """Handle received bytes, and reserve or release the budget if a large frame begins or ends."""
        super().data_received(data)
        if self._missing or self.splitter.partial:
            self._account(len(data))

    def _account(self, received: int) -> None:
        if self._missing:
            self._missing = max(0, self._missing - received)
            if not self._missing:
                self._budget.release(self)
        if not self._missing and (missing := self.splitter.missing) > LARGE_BYTES:
            self._missing = missing
            if self._budget.available:
                self._budget.hold(self, missing)
            else:
                self.postponed_bytes = missing
                self._budget.wait(self, self._admitted)
        if self.postponed_bytes:  # The reader may have resumed the socket meanwhile.
            self.transport.pause_reading()

    def _admitted(self) -> None:
        self.postponed_bytes = 0
        if not self._ended:
            if self._missing:
                self._budget.hold(self, self._missing)
            if not self._paused:
                self.transport.resume_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        """Release the budget, and end the stream."""
        self._budget.release(self)
        super().connection_lost(exc)
