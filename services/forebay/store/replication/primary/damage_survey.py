"""Determines which messages are affected by disk damage on the primary."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from forebay.lifecycle.loss_recorder import Subject
from forebay.lifecycle.set_aside import SetAside
from forebay.msgstore.damage_log import Findings
from forebay.store.backing.queue_directory import level_of, uid_of
from forebay.store.backing.ranges import Ranges, held_by, subtract
from forebay.store.replication.mirror.replica import Replica
from forebay.store.replication.primary.repairs import Level, spans
from forebay.store.replication.salvage import readable


class DamageSurvey:
    """Determines which messages are affected by disk damage on the primary.

    Create it before the queues are opened, because it notes which messages are missing from damaged index files. Once
    the queues run, a message may also be missing because it was consumed.
    """

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._gaps = {key: subtract(flawed, held) for key, flawed, held in self._flawed()}
        """The sequence numbers that recovery may have dropped as damaged, by queue and priority level."""

    def _flawed(self) -> Iterator[tuple[Level, Ranges, Ranges]]:
        for uid, indexes in self._replica.queues.items():
            for level, index in enumerate(indexes):
                if flawed := index.flawed_ranges():
                    yield (uid, level), flawed, held_by(index)

    async def read_flawed_files(self) -> None:
        """Read the damaged segment files of the queue indexes, to learn which messages are unreadable.

        This must happen now, because the indexes can no longer report those sequence numbers after a restart.
        """
        for key, flawed, _ in list(self._flawed()):
            async for _ in readable(self._replica, *key, flawed):
                pass

    def set_aside(self, findings: Findings, subject: Subject) -> list[SetAside]:
        """Return the messages that are unreadable according to `findings`, so that they can be repaired.

        Damage in the message store is not counted directly. Each queue that fails to read a body reports the affected
        message itself.
        """
        found = []
        gaps, self._gaps = self._gaps, {}
        for directory, finding in findings.by_owner.items():
            key = uid_of(directory), level_of(directory)
            empty = SetAside(*key, *subject(directory))
            if unreadable := findings.unreadable.get(directory):
                ids = {seq: id.hex() for seq, id in unreadable.items() if id}
                found.append(replace(empty, spans=spans(range(seq, seq + 1) for seq in unreadable), ids=ids))
            if finding.records and gaps.get(key):
                found.append(replace(empty, spans=spans(gaps[key]), records=finding.records))
        return found


async def unrepaired(replica: Replica, waiting: Sequence[SetAside]) -> tuple[SetAside, ...]:
    """Return the messages in `waiting` that `replica` cannot read either.

    `waiting` lists the messages that a primary could not read.
    """
    left = []
    for aside in waiting:
        read = [run.seqs async for runs in readable(replica, aside.uid, aside.level, aside.ranges) for run in runs]
        if rest := subtract(aside.ranges, read):
            ids = {seq: id for seq, id in aside.ids.items() if any(seq in seqs for seqs in rest)}
            left.append(replace(aside, spans=spans(rest), ids=ids))
    return tuple(left)
