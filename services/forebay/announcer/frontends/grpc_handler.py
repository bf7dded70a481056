"""Handles announces that arrive over gRPC."""

import asyncio
from collections.abc import Iterable

from forebay.announcer.announce import Announce
from forebay.announcer.errors import RefusedError, RequestError
from forebay.announcer.frontends.announce_handler import AnnounceHandler, AnnounceSettings, RequestCounters
from forebay.announcer.messages import read_announce
from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.wire.peer_messages import encode_peers
from forebay.common.turns import Turn
from forebay.pb.announcer.v1 import announcer_pb2 as pb


class GrpcHandler:
    """Handles each announce of a batch independently. Addresses are packed; times are monotonic seconds."""

    def __init__(self, handler: AnnounceHandler) -> None:
        self.counters = RequestCounters()
        self._handler = handler

    async def announce_all(
        self, requests: Iterable[pb.ClientAnnounce], caller: bytes, now: float
    ) -> list[pb.AnnounceAnswer]:
        """Handle a batch of announces, and return their responses in order.

        Announces that have to wait for peers from upstream trackers wait concurrently.
        """
        backpressure = self._handler.backpressure
        loop = asyncio.get_running_loop()
        turn = Turn()
        answers = []
        for request in requests:
            if turn.is_over():
                began = loop.time()
                await asyncio.sleep(0)
                now += loop.time() - began
                turn = Turn()
            if backpressure.pause:
                now += await backpressure.wait()
            answers.append(self.announce(request, caller, now))
        return [await item if isinstance(item, asyncio.Future) else item for item in answers]

    def announce(
        self, request: pb.ClientAnnounce, caller: bytes, now: float
    ) -> pb.AnnounceAnswer | asyncio.Future[pb.AnnounceAnswer]:
        """Return the response to an announce. Errors are reported in its `failure` field."""
        try:
            answer = self._handler.handle(read_announce(request, caller), now, self._respond)
        except (RequestError, RefusedError) as error:
            self.counters.failures += 1
            retry_after = error.retry_after if isinstance(error, RefusedError) else None
            return pb.AnnounceAnswer(failure=str(error), retry_after=retry_after or 0.0)
        self.counters.announces += 1
        return answer

    def _respond(self, announce: Announce, swarm: Swarm, index: int, settings: AnnounceSettings) -> pb.AnnounceAnswer:
        complete, incomplete = swarm.sizes()
        answer = pb.AnnounceAnswer(
            interval=settings.interval,
            min_interval=settings.min_interval,
            complete=complete,
            incomplete=incomplete,
            downloaded=swarm.downloaded,
        )
        answer.MergeFromString(encode_peers(self._handler.peer_infos(announce, swarm, index)))
        return answer
