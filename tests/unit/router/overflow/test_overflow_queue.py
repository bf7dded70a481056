"""An overflow queue whose output queue closes during a Redis write."""

from types import SimpleNamespace

from forebay.router.output_queue import OutputQueue
from forebay.router.overflow.overflow_queue import OverflowQueue
from forebay.router.settings import OutputQueueLimits
from forebay.spill import Spool
from unit.router.switches import parcel

FULL = OutputQueueLimits(high=1, low=1, limit=1, response=100)
NOTHING = SimpleNamespace(bytes=0, entries=0)


class SlowSpool:
    """A fake spool that runs a callback during each append."""

    state = SimpleNamespace(backlog=NOTHING, resend=NOTHING)

    append_backlog = Spool.append_backlog

    def __init__(self):
        self.unread = 0
        self.on_append = lambda: None
        self.purged = False

    async def load(self):
        self.unread = 0

    async def append(self, kind, batch):
        self.unread += len(batch)
        self.on_append()

    async def purge(self):
        self.unread = 0
        self.purged = True


async def test_overflow_can_be_purged_after_its_output_queue_closes_during_a_write():
    spool, output_queue = SlowSpool(), OutputQueue("p", FULL)
    output_queue.overflow = overflow = OverflowQueue(output_queue, spool, lambda: None)
    output_queue.parcel(parcel())
    for first in (1, 2):
        assert overflow.put(parcel(first=first))
    spool.on_append = output_queue.close
    await overflow.transfer()
    assert overflow.closed
    assert spool.unread == 2
    await overflow.purge()
    assert spool.purged
    assert not overflow.nbytes
