"""The conditions of a running store that need an administrator's attention."""

from forebay.pb.store.v1 import store_pb2
from forebay.runtime.service import Degradation
from forebay.store.sessions import QueueHub


def degradations(hub: QueueHub) -> list[Degradation]:
    """What a configured store does without now."""
    figures = hub.figures()
    found = [Degradation(f"{alarm.kind.capitalize()}Alarm", alarm.message) for alarm in figures.alarms]
    for queue in hub.list():
        if queue.state == store_pb2.QUEUE_STATE_CRASHED:
            problem = f"it crashed and is started again: {queue.reason}"
            found.append(Degradation("QueueCrashed", problem, "StoreQueue", queue.name))
    if damaged := figures.persistent.damaged:
        found.append(Degradation("Damage", f"{damaged} records on disk were damaged and set aside: see the log"))
    return found
