"""Ends the gRPC streams that must not continue.

A stream is ended if its caller loses access, or if memory runs short because the client does not read its responses.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterable

from forebay.common.errors import ServiceError
from forebay.runtime.grpc import incoming_requests
from forebay.runtime.grpc.connections import close_connections
from forebay.runtime.grpc.interceptor import CallGuard
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.memory import PROCESS, Pressure, headroom
from forebay.runtime.service import Degradation

CHECK_SECONDS = 1.0
"""Seconds between checks that the certificates of clients with open streams are still valid."""
RESOURCE_SECONDS = 0.1
"""Seconds between checks of the process's memory.

The server also waits this long before it closes the connections of refused streams, so that the clients receive the
refusal first.
"""
PAUSED_CHECKS = 5
"""Number of check intervals for which connections pause after calls were ended.

Each includes an iteration of the event loop, which needs several to free the requests of those calls.
"""
UNREAD_SECONDS = 0.5
"""Seconds for which writing a response may block before the client is considered not to be reading it."""
COPIES = 2
"""Number of copies that a response takes in memory until the client reads it: one in Python and one in gRPC."""
MIN_UNREAD = {Pressure.HIGH: 0.2, Pressure.CRITICAL: 0.05}
"""Limit on the memory taken by responses that clients have not read, for each level of memory pressure.

It is a fraction of the usable memory. Above it, the server closes connections of the clients that are not reading.
"""


class StreamMonitor:
    """Watches a gRPC server's open streams, and ends those that lose access or tie up too much memory.

    `memory_limit` is a function that returns the process's memory limit in bytes, or 0 if there is none.
    """

    def __init__(self, guard: CallGuard, memory_limit: Callable[[], int]) -> None:
        self._guard = guard
        self._memory_limit = memory_limit
        self._critical = False

    def check_access(self) -> None:
        """End each open stream whose caller is no longer authorized or no longer has a valid certificate."""
        self._check(self._guard.calls.streams)

    def _check(self, calls: Iterable[OpenCall]) -> None:
        for call in calls:
            try:
                if call.deadline and call.error is None:
                    self._guard.authorize(call)
            except ServiceError as error:
                self._guard.refusals.record(error.reason, error.message, call.peer)
                call.end(error)

    def degradations(self) -> list[Degradation]:
        """Return a `MemoryNearLimit` status problem if the process is close to its memory limit, or else nothing."""
        problem = f"the process uses {PROCESS.resident} bytes, close to its memory limit of {PROCESS.limit}: raise it"
        return [Degradation("MemoryNearLimit", problem)] if self._critical else []

    async def watch_certificates(self) -> None:
        """Periodically end the streams whose client certificate has expired or whose CA was removed.

        Runs until cancelled.
        """
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            if self._guard.certificates.refresh():
                self.check_access()
            now, streams = time.time(), self._guard.calls.streams
            self._check(call for call in streams if call.certificate and call.certificate.expires < now)

    async def close_refused(self, port: int) -> None:
        """Close the connections on which a stream was refused, whenever too many of them are open.

        Even without a stream, those connections would use up the resources that the stream limit is meant to protect.
        This runs until it is cancelled.
        """
        calls = self._guard.calls
        while True:
            await calls.too_many_refused.wait()
            await asyncio.sleep(RESOURCE_SECONDS)  # The refusals have to reach the clients first.
            await asyncio.to_thread(close_connections, port, calls.take_refused_peers())

    async def watch_memory(self, port: int) -> None:
        """Check the process's memory against its limit at intervals, until cancelled.

        When memory is short, close the connections of clients that do not read their responses.
        """
        try:
            while True:
                PROCESS.set_limit(self._memory_limit())
                pressure = PROCESS.pressure()
                self._critical = pressure is Pressure.CRITICAL
                if pressure and (peers := self._not_reading(pressure)):
                    # gRPC cannot cancel a write that is waiting for the client; only the end of the connection does.
                    await asyncio.to_thread(close_connections, port, peers)
                await asyncio.sleep(RESOURCE_SECONDS)
        finally:
            PROCESS.set_limit(0)

    async def watch_requests(self, initial_limit: int) -> None:
        """Keep the requests that gRPC is receiving within the process's memory limit, until cancelled.

        `initial_limit` is the limit in the service's manifest. It applies if the service reports none.
        """
        incoming = self._guard.incoming
        try:
            while True:
                incoming.limit = self._memory_limit() or initial_limit
                incoming.check()
                if incoming.paused:
                    for _ in range(PAUSED_CHECKS):
                        await asyncio.sleep(incoming_requests.CHECK_SECONDS)
                    incoming.resume()
                await asyncio.sleep(incoming_requests.CHECK_SECONDS if incoming.is_watching else RESOURCE_SECONDS)
        finally:
            incoming.resume()

    def _not_reading(self, pressure: Pressure) -> list[str]:
        """Return the client connections to close under memory pressure, because they do not read their responses.

        Those with the most unread bytes are chosen first, until the rest use little memory.
        """
        unread: Counter[str] = Counter()
        since = time.monotonic() - UNREAD_SECONDS
        for call in self._guard.calls.streams:
            if call.sending and call.sending_since < since:
                unread[call.peer] += COPIES * call.sending
        excess = unread.total() - MIN_UNREAD[pressure] * headroom(PROCESS.limit)
        chosen: list[str] = []
        for peer, size in unread.most_common():
            if excess <= 0:
                break
            excess -= size
            chosen.append(peer)
            problem = (
                "memory ran out, so the connection of a client that was not reading its responses was closed: "
                "lower the clients' prefetch or credit, or raise the service's memory limit"
            )
            self._guard.refusals.record("NOT_READING", problem, peer)
        return chosen
