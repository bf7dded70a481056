"""Writes requests and heartbeats to a client's gRPC stream.

Behind a proxy, the heartbeats also help the client notice that the stream has ended.
"""

import asyncio
from collections.abc import Callable
from typing import Any

from forebay.common.grpc.heartbeats import HeartbeatWriter

PROXIED_HEARTBEAT_SECONDS = 2.0
"""Idle seconds after which a client sends a heartbeat on a stream that goes through a proxy.

A proxy may report the end of a stream only at the client's next write, so this limits how long it can delay a failover.
"""


class RequestWriter(HeartbeatWriter):
    """Writes a stream's requests, and sends heartbeats more often if the stream goes through a proxy.

    A proxy may not tell the client that a stream has ended until the client next writes. A proxy is detected by the
    response header `date`: HTTP requires proxies to add it, and Forebay's services do not send it.
    """

    def __init__(self, call: Any) -> None:
        super().__init__(call.write)
        self._call = call
        self._is_proxied = False
        self._detecting: asyncio.Task[None] | None = None

    def start(self, heartbeat: Callable[[], object]) -> None:
        """Start sending heartbeats on the gRPC stream. If no proxy is known yet, also start checking for one."""
        super().start(heartbeat)
        if not self._is_proxied:
            self._detecting = asyncio.create_task(self._detect_proxy(heartbeat))

    async def _detect_proxy(self, heartbeat: Callable[[], object]) -> None:
        headers = await self._call.initial_metadata()
        self._detecting = None
        if any(key == "date" for key, _ in headers or ()):
            self._is_proxied = True
            self.start(heartbeat)

    def _interval(self) -> float:
        interval = super()._interval()
        return min(interval, PROXIED_HEARTBEAT_SECONDS) if self._is_proxied else interval

    def _stop_timer(self) -> None:
        super()._stop_timer()
        if self._detecting:
            self._detecting.cancel()
