"""Moves undeliverable dead letters on to their targets, and failed jobs back to their queue."""

import asyncio
from collections.abc import Callable, Iterable, Sequence

from forebay.common.errors import UnavailableError
from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.positions import get_levels
from forebay.store.backing.run import Span
from forebay.store.queueing.dead_letters import failed_jobs
from forebay.store.queueing.dead_letters.decision import STAYING, Outcome
from forebay.store.queueing.dead_letters.forwarded import Forwarded
from forebay.store.queueing.dead_letters.parked import BATCH_BYTES
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_moves import QueueMoves

Guarded = Callable[[Callable[[], None]], None]
Resend = Callable[[Sequence[pb.Message]], Forwarded]
"""Type of a function that tries again to send undeliverable dead letters to their target queues."""


async def resend(core: QueueCore, moves: QueueMoves, guarded: Guarded, count: int, send: Resend) -> pb.ResendResponse:
    """Resend up to `count` messages from the head of a queue of undeliverable dead letters.

    One that still reaches no target goes to the back of that queue. It completes even if the caller is cancelled.
    """
    while core.backing.cold:
        await core.backing.warm()
    runs = core.backing.fetch(count, BATCH_BYTES, counted=False)
    seqs = [seq for run in runs for seq in run.seqs]
    letters = [pb.Message.FromString(content) for run in runs for content in run.contents or ()]
    if not letters:
        return pb.ResendResponse()
    forwarded = await _move(core, moves, guarded, dict(zip(seqs, letters, strict=True)), send)
    if Outcome.WAIT_IN_LINE in forwarded.outcomes:
        raise UnavailableError("the Store is applying its configuration: try again", retry_after=1.0)
    return pb.ResendResponse(examined=len(letters), resent=forwarded.outcomes.count(Outcome.DELIVER))


async def replay(
    core: QueueCore, moves: QueueMoves, guarded: Guarded, found: Sequence[pb.Delivery], send: Resend
) -> Forwarded | None:
    """Move failed jobs that a search has found back to their queue. The caller must not be cancelled.

    Jobs that another call has taken meanwhile are left out. Returns None if that leaves none.
    """
    level, jobs = get_levels(core.backing)[0], {each.position: each.message for each in found}
    wanted, held = set(jobs), list[int]()
    for _ in range(2):  # One attempt can miss jobs that are paged out meanwhile.
        while wanted and (runs := await level.hold(list(ranges(sorted(wanted))))):
            held += (seq for run in runs for seq in run.seqs)
            wanted.difference_update(held)
    messages = {seq: failed_jobs.as_replayed(jobs[seq]) for seq in sorted(held)}
    return await _move(core, moves, guarded, messages, send) if messages else None


async def _move(
    core: QueueCore, moves: QueueMoves, guarded: Guarded, by_seq: dict[int, pb.Message], send: Resend
) -> Forwarded:
    """Send messages that were taken from the queue. Remove those that arrive, and return the others to their places."""
    seqs, letters = list(by_seq), list(by_seq.values())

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
    return forwarded
