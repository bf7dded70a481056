"""Finds out whether a relayed connection closed because the client left, or because the mirror pod stopped.

A mirror relays its clients' connections to the primary. In both cases, the primary only sees that connection close.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from hashlib import sha256
from typing import NamedTuple

RUN_BYTES = 8
UNKNOWN_RUN = bytes(RUN_BYTES)
"""The all-zero ID, which means that the relaying mirror's process is unknown; see `run_of`.

A mirror pod sends it if it has no relay port of its own, from whose offer the ID is derived.
"""
GATHER_SECONDS = 0.1
"""Seconds to wait before asking whether the mirror pods that relay client connections still run.

Connections that end within this time share one such check.
"""


def run_of(offer: bytes) -> bytes:
    """Return an ID for a pod's current process, by hashing `offer`.

    `offer` is the encoded relay port and key that the process announces. A restarted pod has a new key, and so a new
    ID.
    """
    return sha256(offer).digest()[:RUN_BYTES]


class RelayProbe:
    """Checks whether the mirror processes that relay connections still run.

    `get_offer` asks a pod for its encoded relay port and key. The answer is empty if the pod is stopping or does not
    respond.
    """

    def __init__(self, get_offer: Callable[[str], Awaitable[bytes]]) -> None:
        self.pods: Sequence[str] = ()
        """The other pods of the Store."""
        self._get_offer = get_offer
        self._gathering: dict[bytes, asyncio.Future[bool]] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def check(self, run: bytes) -> asyncio.Future[bool]:
        """Return a future for whether the mirror process with the ID `run` is still relaying connections.

        `UNKNOWN_RUN` identifies no process. The result for it is true only if all pods answer.
        """
        if not self._gathering:
            task = asyncio.create_task(self._probe())
            self._tasks.add(task)
            task.add_done_callback(self._tasks.remove)
        return self._gathering.setdefault(run, asyncio.get_running_loop().create_future())

    async def _probe(self) -> None:
        await asyncio.sleep(GATHER_SECONDS)
        questions = self._gathering
        self._gathering = {}
        answers = await asyncio.gather(*map(partial(self._ask, questions), self.pods), return_exceptions=True)
        for run, question in questions.items():
            question.set_result(run == UNKNOWN_RUN and all(answer is True for answer in answers))

    async def _ask(self, questions: dict[bytes, asyncio.Future[bool]], pod: str) -> bool:
        offer = await self._get_offer(pod)
        if offer and (question := questions.pop(run_of(offer), None)):
            question.set_result(True)
        return bool(offer)


class Relaying(NamedTuple):
    """The mirror process that relays a client's connection to this pod."""

    probe: RelayProbe
    run: bytes

    def check(self) -> asyncio.Future[bool]:
        """Return a future for whether the mirror process that relays this connection still runs."""
        return self.probe.check(self.run)
