"""Many slow readers together stay within the router's memory limit."""

import pytest

from forebay.router.queue_memory import QueueMemory
from forebay.router.settings import OutputQueueLimits
from unit.router.switches import attach, make_switch, parcel

MIB = 1 << 20


@pytest.mark.parametrize(("resident", "accepted"), [(15 * MIB, 0), (MIB, 8)], ids=["short", "shared messages"])
def test_queues_stop_growing_when_memory_is_short_and_recover(resident, accepted):
    switch = make_switch(memory=16 * MIB, output_queues=OutputQueueLimits())
    switch.queue_memory = QueueMemory(lambda: resident)
    slow, idle = [attach(switch, f"t{number}") for number in range(8)], attach(switch, "b")

    def send_to_all():
        before = switch.messages
        switch.parcels([parcel(f"t{number}@x", messages=bytes(MIB)) for number in range(8)], None)
        switch.tick()
        return switch.messages - before

    assert (send_to_all(), send_to_all()) == (8, accepted)
    switch.parcels([parcel()], None)
    assert idle.nbytes
    for output_queue in slow:
        while output_queue.take():
            pass
    switch.tick()
    assert (switch.stalled, switch.queue_memory.is_short, idle.limits) == (0, False, OutputQueueLimits())
