"""Reads what it can from a mirror's possibly damaged replica.

It also preserves the mirror's copies of messages that the primary cannot read, so that the primary can be repaired.
"""

from collections.abc import AsyncIterator, Sequence

from forebay.lifecycle.set_aside import SetAside
from forebay.store.backing.loader import MessageLoader
from forebay.store.backing.ranges import Ranges, chunks, held_by, intersect, subtract
from forebay.store.backing.run import Run
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary import changes
from forebay.store.replication.primary.catch_up import BATCH_MESSAGES, batches, delivery_counts, find_index
from forebay.store.replication.steps import ReceivedStep


async def readable(replica: Replica, uid: str, level: int, wanted: Ranges) -> AsyncIterator[list[Run]]:
    """Yield the `wanted` messages of a queue that a replica can read, in batches with their contents.

    Unreadable messages are omitted, and reported as damage.
    """
    if (index := find_index(replica.queues, uid, level)) is None:
        return
    loader = MessageLoader(index, replica.storage.persistent, replica.storage.transient)
    for chunk in chunks(intersect(wanted, held_by(index)), BATCH_MESSAGES):
        runs = [run.at_level(level) for part in await loader.read_ranges(chunk) for run in part if run.persistent]
        for batch in batches(runs):
            yield await loader.contents(batch)


async def carry_over(old: Replica, copy: Replica, waiting: Sequence[SetAside]) -> None:
    """Copy the messages that the primary cannot read from a mirror's old replica into its new one.

    `waiting` lists those messages. Any that the old replica lacks are skipped.
    """
    for aside in waiting:
        source, target = (find_index(replica.queues, aside.uid, aside.level) for replica in (old, copy))
        if source is None or target is None:
            continue
        async for runs in readable(old, aside.uid, aside.level, subtract(aside.ranges, held_by(target))):
            step = ReceivedStep()
            step.bodies = {put.id: [b"".join(put.parts)] for put in changes.contents(runs)}
            step.changes = [change for run in runs for change in changes.copied(aside.uid, run)]
            step.changes += delivery_counts(aside.uid, aside.level, source, [run.seqs for run in runs])
            await copy.apply(step, sync=False)
            if copy.start_housekeeping():
                await copy.wait_for_memory()
