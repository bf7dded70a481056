"""Delays a node's first writes until it has found its peers and learned their subscriptions.

Otherwise, samples that are published right after startup would miss existing subscribers.
"""

import asyncio
import time
from contextlib import suppress
from math import inf

from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.unmatched import REMEDY
from forebay.protocols.conduit.wire.extras import NO_EXTRAS

POLL_INTERVAL = 0.005
SETTLE_TIME = 0.25
"""Seconds after a new peer has connected for which discovery waits for further subscriptions.

This applies to peers that cannot signal when all their subscriptions are sent, such as devices that run the zhe C
library. If the node has a multicast group, it applies to every peer.
"""

log = LibraryLogger(__name__)


class Discovery:
    """Lets publishers wait after a node's startup until it has learned its peers' subscriptions.

    A sample that is published before then could miss a subscriber that already exists.
    """

    def __init__(self, runtime: NodeRuntime, timeout: float) -> None:
        """Start the discovery period, which lasts at most `timeout` seconds. Call it when the node starts."""
        self.finished = not (runtime.settings.peers or runtime.settings.group)
        self._runtime = runtime
        self._end = time.monotonic() + timeout
        self._order = asyncio.Lock()

    async def wait(self, congestion: Congestion = Congestion.BLOCK, limit: float = inf) -> None:
        """Wait until the node knows its peers' subscriptions or the discovery period ends, but at most `limit` seconds.

        Callers that do not reach their limit return in the order of their calls. With the congestion policy DROP or
        ERROR, this returns at once.
        """
        if self.finished or congestion in (Congestion.DROP, Congestion.ERROR):
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(None if limit == inf else limit), self._order:
                while not self._is_over(time.monotonic()):  # noqa: ASYNC110 no event covers acknowledgements
                    await asyncio.sleep(POLL_INTERVAL)

    def _is_over(self, now: float) -> bool:
        if not self.finished and now >= self._end:
            self.finished = True
            self._warn_of_missing_peers()
        self.finished = self.finished or self._is_complete(now)
        return self.finished

    def _warn_of_missing_peers(self) -> None:
        """Log a warning if some configured peers have not answered by the end of startup discovery.

        Their subscriptions are unknown, so the samples that they miss are not reported as lost.
        """
        if self._misses_peers():
            connected = len(self._runtime.peers)
            configured = len(self._runtime.settings.peers)
            event = "samples will miss the peers that have not answered"
            log.warning(event, connected=connected, configured=configured, remedy=REMEDY)

    def _misses_peers(self) -> bool:
        """Return whether some configured peer appears not to be connected.

        Two conditions must both hold: there are fewer sessions than configured addresses, and some configured address
        has not answered. The first is not enough, because one peer may be listed under several addresses. The second is
        not enough, because a device that runs the zhe C library may answer from another address.
        """
        runtime = self._runtime
        return len(runtime.peers) < len(runtime.settings.peers) and bool(runtime.unreached)

    def _is_complete(self, now: float) -> bool:
        runtime = self._runtime
        peers = [peer for peer in runtime.peers if peer.announced]
        confirmed = [runtime.core.declarations.synchronize(peer, now) for peer in peers if peer.extras != NO_EXTRAS]
        runtime.advance()
        uncertain = [peer for peer in peers if runtime.settings.group or peer.extras == NO_EXTRAS]
        settled = all(now >= peer.established_at + SETTLE_TIME for peer in uncertain)
        return bool(peers) and not self._misses_peers() and all(confirmed) and settled
