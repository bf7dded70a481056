"""The conditions of a running store that need an administrator's attention."""

from collections.abc import Iterator

from forebay.msgstore.store import UNCOUNTED
from forebay.pb.store.v1 import store_pb2
from forebay.runtime.service import Degradation
from forebay.store.sessions import QueueHub

_RESTORE = "check the disk, and restore a backup or publish them again"


def degradations(hub: QueueHub) -> list[Degradation]:
    """What a configured store does without now."""
    figures = hub.figures()
    found = [Degradation(f"{alarm.kind.capitalize()}Alarm", alarm.message) for alarm in figures.alarms]
    for queue in hub.list():
        found += _problems(queue)
    if damaged := figures.persistent.damaged:
        found.append(Degradation("Damage", f"{damaged} records on disk were damaged and set aside: see the log"))
    elif missing := figures.persistent.missing:
        found.append(Degradation("Damage", f"{missing} message bodies are missing on disk: {_RESTORE}"))
    if UNCOUNTED in figures.persistent.holds:
        problem = "a queue was unreadable at the start, so no disk space is reclaimed: repair or purge it, then restart"
        found.append(Degradation("DeletionHeld", problem))
    return found


def _problems(queue: store_pb2.QueueStatus) -> Iterator[Degradation]:
    """Yield each problem of a queue."""
    counters, subject = queue.counters, ("StoreQueue", queue.name)
    if queue.state == store_pb2.QUEUE_STATE_CRASHED:
        yield Degradation("QueueCrashed", f"it crashed and is started again: {queue.reason}", *subject)
    if counters.lost or counters.index_damage:
        extent = f"{counters.lost} messages and {counters.index_damage} parts of the index"
        yield Degradation("MessagesLost", f"{extent} are missing or damaged on disk: {_RESTORE}", *subject)
    if queue.dead_letter_problem:
        yield Degradation("DeadLettersBlocked", f"dead letters are retained: {queue.dead_letter_problem}", *subject)
    if counters.dead_letters_dropped:
        yield Degradation("DeadLettersDropped", "check that spec.deadLetter is set and forms no cycle", *subject)
