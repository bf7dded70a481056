"""Delays the response to a client's first announce until an upstream tracker has supplied peers.

Answering at once with a short announce interval would not be enough. libtorrent, for example, waits at least five
minutes between announces.
"""

import asyncio
from collections.abc import Callable
from typing import Any, NamedTuple

from forebay.announcer.announce import Announce
from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.isolation import Pace
from forebay.announcer.swarms.swarm import Swarm

MAX_WAITING = 10_000
"""Maximum number of deferred responses. Further clients are answered immediately."""
MAX_WAITING_PER_TORRENT = 100


class _Waiter(NamedTuple):
    announce: Announce
    swarm: Swarm
    seconds: float
    respond: Callable[[], Any]
    timer: asyncio.TimerHandle


class UpstreamWait:
    """Delays announce responses for a limited time, so that an upstream tracker can supply peers for the torrent."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher = dispatcher
        self._waiting: dict[bytes, dict[asyncio.Future[Any], _Waiter]] = {}
        self._count = 0
        self._is_closed = False
        self.forwarders = dispatcher.forwarders.all()
        """A live view of the upstream trackers that are not paused. Every announce checks whether it is empty."""

    @property
    def is_overloaded(self) -> bool:
        """Whether the forwarding queue is so full that a new announce would not reach an upstream tracker soon."""
        return self._dispatcher.jobs.queue.reaches(self._dispatcher.settings.scale_threshold)

    def can_ask(self, info_hash: bytes, now: float, within: float) -> bool:
        """Return whether this torrent may be announced to some upstream tracker in the next `within` seconds.

        Trackers that are unresponsive, disabled or waiting for a suspension to end do not count.
        """
        next_announce = self._dispatcher.eligibility.next_announce
        return any(
            state.timer.pace is not Pace.SILENT
            and state.blocked_until <= now
            and next_announce(info_hash, state) <= now + within
            for state in self.forwarders
        )

    def defer[Response](
        self, announce: Announce, swarm: Swarm, seconds: float, respond: Callable[[], Response]
    ) -> asyncio.Future[Response] | None:
        """Delay the response to an announce until upstream trackers supply peers, and return a future for it.

        Returns None if the client should be answered at once, for example because no peers can be expected within
        `seconds`. Otherwise `respond` builds the response when peers arrive, when none are expected any more, or after
        `seconds`.
        """
        info_hash = announce.info_hash
        is_full = self._count >= MAX_WAITING or len(self._waiting.get(info_hash, ())) >= MAX_WAITING_PER_TORRENT
        if self._is_closed or is_full or self.is_overloaded or not self._expects_peers(announce, seconds):
            return None
        loop = asyncio.get_running_loop()
        future: asyncio.Future[Response] = loop.create_future()
        timer = loop.call_later(seconds, self._respond, info_hash, future)
        self._waiting.setdefault(info_hash, {})[future] = _Waiter(announce, swarm, seconds, respond, timer)
        self._count += 1
        return future

    def request_ended(self, info_hash: bytes) -> None:
        """After an upstream request ends, answer the clients that wait for this torrent's peers.

        They keep waiting only if no peers have arrived and some are still expected.
        """
        if waiters := self._waiting.get(info_hash):
            for future, waiter in list(waiters.items()):
                if waiter.swarm.has_upstream_peers or not self._expects_peers(waiter.announce, waiter.seconds):
                    self._respond(info_hash, future)

    async def close(self) -> None:
        """Answer all clients that are waiting for upstream peers, and delay no further responses."""
        self._is_closed = True
        for info_hash, waiters in list(self._waiting.items()):
            for future in list(waiters):
                self._respond(info_hash, future)
        await asyncio.sleep(0)  # the servers send the responses in the next iteration of the event loop

    def _expects_peers(self, announce: Announce, seconds: float) -> bool:
        """Return whether an upstream tracker is likely to answer this announce within `seconds`.

        The announce must already be on its way to that tracker.
        """
        jobs = self._dispatcher.jobs
        forwarders = self._dispatcher.forwarders
        return any(
            (forwarder := forwarders.get(name)) is not None
            and forwarder.timer.pace is not Pace.SILENT
            and forwarder.timer.last_duration < seconds
            and jobs.schedule.get((announce.info_hash, name, announce.peer_id)) is None
            for name in jobs.pending.forwarders(announce.info_hash, announce.peer_id)
        )

    def _respond(self, info_hash: bytes, future: asyncio.Future[Any]) -> None:
        waiters = self._waiting[info_hash]
        waiter = waiters.pop(future)
        if not waiters:
            del self._waiting[info_hash]
        self._count -= 1
        waiter.timer.cancel()
        if not future.cancelled():
            future.set_result(waiter.respond())
