"""Handles announces that arrive over gRPC."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.announcer.errors import RefusedError, RequestError
from forebay.announcer.frontends.announce_handler import RequestCounters
from forebay.announcer.messages import peer, read_announce
from forebay.pb.announcer.v1 import announcer_pb2 as pb

if TYPE_CHECKING:
    from forebay.announcer.frontends.announce_handler import AnnounceHandler


class GrpcHandler:
    """Handles each announce of a batch independently. Addresses are packed; times are monotonic seconds."""

    def __init__(self, handler: AnnounceHandler) -> None:
        self.counters = RequestCounters()
        self._handler = handler

    def announce(self, request: pb.ClientAnnounce, caller: bytes, now: float) -> pb.AnnounceAnswer:
        """Return the response to an announce. Errors are reported in its `failure` field."""
        try:
            answer = self._announce(request, caller, now)
        except (RequestError, RefusedError) as error:
            self.counters.failures += 1
            retry_after = error.retry_after if isinstance(error, RefusedError) else None
            return pb.AnnounceAnswer(failure=str(error), retry_after=retry_after or 0.0)
        self.counters.announces += 1
        return answer

    def _announce(self, request: pb.ClientAnnounce, caller: bytes, now: float) -> pb.AnnounceAnswer:
        announce, settings = read_announce(request, caller), self._handler.settings
        swarm, index = self._handler.register(announce, now)
        complete, incomplete = swarm.sizes()
        return pb.AnnounceAnswer(
            interval=settings.interval,
            min_interval=settings.min_interval,
            complete=complete,
            incomplete=incomplete,
            downloaded=swarm.downloaded,
            peers=map(peer, self._handler.peer_infos(announce, swarm, index)),
        )
