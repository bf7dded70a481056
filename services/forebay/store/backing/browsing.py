"""Reads a queue's messages, including unacknowledged ones, without removing them."""

from collections.abc import Iterable

from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.loader import MessageLoader
from forebay.store.backing.protocol import Browsed
from forebay.store.backing.run import Run, total
from forebay.store.backing.run_queue import count_fitting
from forebay.store.backing.stages import QueueStages

WINDOW = 512
"""Size of the range of sequence numbers that browsing a queue reads from disk in one step."""


async def browse(
    stages: QueueStages, pending: HeldMessages, loader: MessageLoader, seq: int, count: int, max_bytes: int
) -> Browsed:
    """Return a page of a queue's messages from sequence number `seq` on, without removing them.

    The page has at most `count` messages and `max_bytes`, but at least one message if any is left. The result's `next`
    is a sequence number.
    """
    in_memory = stages.q4, stages.q3, pending, stages.q2, stages.q1
    candidates = [run for runs in in_memory for run in runs.starting_at(seq, count + 1)]
    delta = stages.delta
    parked = _leading(pending.parked.within(range(seq, 1 << 64)), count + 1)
    if delta.count and total(_first((run for run in candidates if run.first < delta.start), seq, count + 1)) <= count:
        candidates += await _read_delta(delta.seqs, loader, seq, count + 1)
    if parked:
        candidates += [run for runs in await loader.read_ranges(parked) for run in runs]
    found = _first(candidates, seq, count + 1)
    page: list[Run] = []
    for run in found:
        part = count_fitting(run, count, max_bytes) or (0 if page else 1)
        if part:
            page.append(run.part(0, part))
            count -= part
            max_bytes -= page[-1].size_bytes
        if part < len(run):
            return Browsed(await loader.contents(page), run.first + part)
    return Browsed(await loader.contents(page), 0)


def _leading(ranges: Iterable[range], count: int) -> list[range]:
    found = []
    for seqs in ranges:
        if count <= 0:
            break
        found.append(seqs[:count])
        count -= len(seqs)
    return found


async def _read_delta(seqs: range, loader: MessageLoader, seq: int, count: int) -> list[Run]:
    found: list[Run] = []
    start = max(seq, seqs.start)
    while start < seqs.stop and total(found) < count:
        found += await loader.read_range(range(start, min(seqs.stop, start + WINDOW)))
        start += WINDOW
    return found


def _first(runs: Iterable[Run], seq: int, count: int) -> list[Run]:
    """Return the first `count` messages with sequence numbers of at least `seq`.

    They are sorted, and a message that is in several of the batches is returned only once.
    """
    found: list[Run] = []
    for run in sorted(runs, key=lambda run: run.first):
        if run.last >= seq and count > 0:
            start = max(0, seq - run.first)
            found.append(run.part(start, min(len(run), start + count)))
            seq = found[-1].last + 1
            count -= len(found[-1])
    return found
