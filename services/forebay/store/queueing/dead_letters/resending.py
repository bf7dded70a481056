"""Resends the messages in a queue of undeliverable dead letters.

A message that still reaches no target goes to the back of that queue.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence

from forebay.common.errors import UnavailableError
from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Span
from forebay.store.queueing.dead_letters.decision import STAYING, Outcome
from forebay.store.queueing.dead_letters.forwarded import Forwarded
from forebay.store.queueing.dead_letters.parked import BATCH_BYTES
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_moves import QueueMoves

Resend = Callable[[Sequence[pb.Message]], Forwarded]
"""Type of a function that tries again to send undeliverable dead letters to their target queues."""


async def resend(
    core: QueueCore, moves: QueueMoves, guarded: Callable[[Callable[[], None]], None], count: int, send: Resend
) -> pb.ResendResponse:
    """Resend up to `count` messages from the head of a queue of undeliverable dead letters.

    It completes even if the caller is cancelled.
    """
    while core.backing.cold:
        await core.backing.warm()
    runs = core.backing.fetch(count, BATCH_BYTES, counted=False)
    seqs = [seq for run in runs for seq in run.seqs]
    letters = [pb.Message.FromString(content) for run in runs for content in run.contents or ()]
    if not letters:
        return pb.ResendResponse()

    def spans(positions: Iterable[int]) -> list[Span]:
        return [Span(0, part.start, len(part)) for part in ranges([seqs[at] for at in positions])]

    with moves.all.open() as move:
        forwarded = send(letters)
        if forwarded.join(move):
            moves.remove(move, spans(forwarded.leaving()))
    finished = asyncio.Event()

    def finish() -> None:
        if not forwarded.is_moved:
            guarded(lambda: core.ack(spans(forwarded.leaving())))
        guarded(lambda: core.backing.requeue(spans(forwarded.positions(*STAYING))))
        finished.set()

    forwarded.when_final(finish)
    await finished.wait()
    if Outcome.WAIT_IN_LINE in forwarded.outcomes:
        raise UnavailableError("the Store is applying its configuration: try again", retry_after=1.0)
    return pb.ResendResponse(examined=len(letters), resent=forwarded.outcomes.count(Outcome.DELIVER))
