"""Takes letters out of a queue in which they were set aside. Those that still find no target return to its end."""

import asyncio
from collections.abc import Callable, Iterable, Sequence

from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import UnavailableError
from forebay.store.backing.run import Span
from forebay.store.queueing.dead_letters.parked import BATCH_BYTES
from forebay.store.queueing.dead_letters.publisher import Accepted, Forwarded
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_moves import QueueMoves

Resend = Callable[[Sequence[pb.Message], Callable[[Forwarded], None]], Accepted]
"""Like `Forward`."""


async def resend(
    core: QueueCore, moves: QueueMoves, guarded: Callable[[Callable[[], None]], None], count: int, send: Resend
) -> pb.ResendResponse:
    """Move up to `count` leading letters. The move is completed even if the caller is cancelled."""
    while core.backing.cold:
        await core.backing.warm()
    runs = core.backing.fetch(count, BATCH_BYTES, counted=False)
    seqs = [seq for run in runs for seq in run.seqs]
    letters = [pb.Message.FromString(content) for run in runs for content in run.contents or ()]
    if not letters:
        return pb.ResendResponse()
    held = set(range(len(letters)))
    finished: asyncio.Future[Forwarded] = asyncio.get_running_loop().create_future()

    def spans(positions: Iterable[int]) -> list[Span]:
        return [Span(0, part.start, len(part)) for part in ranges([seqs[at] for at in sorted(positions)])]

    def finish(outcome: Forwarded) -> None:
        guarded(lambda: core.ack(spans(held - outcome.parked)))
        guarded(lambda: core.backing.requeue(spans(held & outcome.parked)))
        finished.set_result(outcome)

    with moves.all.open() as move:
        accepted = send(letters, finish)
        if move.targets and move.atomic:
            moves.remove(move, spans(held - accepted.refused))
            held &= accepted.refused
    if not accepted.letters:
        core.backing.requeue(spans(held))
        raise UnavailableError("the Store is applying its configuration: try again", retry_after=1.0)
    outcome = await asyncio.shield(finished)
    return pb.ResendResponse(examined=len(letters), resent=len(letters) - outcome.set_aside - len(outcome.parked))
