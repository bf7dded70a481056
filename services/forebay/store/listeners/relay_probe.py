"""Tells the loss of a mirror from that of its client: to the primary, both only close the relayed connection."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from hashlib import sha256
from typing import NamedTuple

RUN_BYTES = 8
UNKNOWN_RUN = bytes(RUN_BYTES)
"""What a mirror of release 0.3.0 sends."""
GATHER_SECONDS = 0.1
"""The connections that end within this time share one probe."""


def run_of(offer: bytes) -> bytes:
    """Return the identity of the process that makes this offer to relay."""
    return sha256(offer).digest()[:RUN_BYTES]


class RelayProbe:
    """`get_offer` asks a pod for its offer, which is empty if the pod is stopping or does not answer."""

    def __init__(self, get_offer: Callable[[str], Awaitable[bytes]]) -> None:
        self.pods: Sequence[str] = ()
        """The other pods of the Store."""
        self._get_offer = get_offer
        self._gathering: dict[bytes, asyncio.Future[bool]] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def check(self, run: bytes) -> asyncio.Future[bool]:
        """Find out whether a process still relays after this moment. For an unknown one, all pods must."""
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
    """The process that relays a connection."""

    probe: RelayProbe
    run: bytes

    def check(self) -> asyncio.Future[bool]:
        """See `RelayProbe.check`."""
        return self.probe.check(self.run)
