"""Tells a conduit node that the application is still working through a subscription's samples.

The node ends a subscriber whose full queue goes unread. gRPC buffers megabytes between the two, so a slow handler can
work for minutes before the node sees the stream move.
"""

import asyncio
from collections.abc import Awaitable, Callable

from forebay.common.cancellation import detach

REPORT_SECONDS = 2.0
"""Seconds that the application spends on its deliveries between two reports. An idle subscriber sends none."""
SEND_SECONDS = 0.05
"""Maximum seconds for which a report delays the next delivery."""


class ProgressReporter:
    """Measures the time that an application spends on its deliveries, and sends a report at intervals of that time."""

    def __init__(self, send: Callable[[], Awaitable[object]]) -> None:
        """Create the reporter. `send` makes one report, and its errors are ignored: the stream reports any failure."""
        self.waits = True
        """Whether to wait briefly for each report, because the application may block the event loop afterward."""
        self._send = send
        self._sending: set[asyncio.Future[object]] = set()
        self._began: float | None = None
        self._busy_seconds = 0.0

    def begin_handling(self) -> None:
        """Record that the application has received a delivery."""
        self._began = asyncio.get_running_loop().time()

    async def end_handling(self) -> None:
        """Record that the application asks for the next delivery, and send a report if one is due."""
        if self._began is None:
            return
        self._busy_seconds += asyncio.get_running_loop().time() - self._began
        self._began = None
        if self._busy_seconds >= REPORT_SECONDS:
            self._busy_seconds = 0.0
            report = detach(self._send())
            self._sending.add(report)
            report.add_done_callback(self._sending.discard)
            if self.waits:
                await asyncio.wait([report], timeout=SEND_SECONDS)

    def cancel(self) -> None:
        """Stop waiting for the responses to the reports."""
        for report in self._sending:
            report.cancel()
