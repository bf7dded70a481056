"""Pages messages out of memory, in bounded steps, to meet a queue's memory target."""

from math import inf

from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.index_pager import IndexPager
from forebay.store.backing.rates import QueueRates
from forebay.store.backing.stages import QueueStages

PAGE_OUT_MESSAGES = 8000
"""Approximate limit on the number of messages whose contents are moved to disk in one paging step."""

MIN_BETAS = 16384
"""Number of paged-out messages whose metadata may stay in memory, whatever the memory target."""

MIN_DELTA_BATCH = 4096
"""Minimum number of messages moved at a time to delta, the stage that is only on disk."""

Q3_HEAD_MESSAGES = 256
"""Number of paged-out messages at the head of the queue (stage q3) that keep their metadata in memory.

Normal paging leaves them there, because they are needed next.
"""


class PagingPolicy:
    """Decides which messages of a queue to page out."""

    def __init__(self, stages: QueueStages, pending: HeldMessages, rates: QueueRates, pager: IndexPager) -> None:
        self._stages = stages
        self._pending = pending
        self._rates = rates
        self._pager = pager

    @property
    def ram_count(self) -> int:
        """Number of messages whose contents are in memory."""
        return self._stages.ram_count + self._pending.ram_count

    @property
    def under_pressure(self) -> bool:
        """Whether the queue is short of memory.

        That is so if it has as many messages in memory as its target allows, or has already paged messages out to disk.
        """
        stages = self._stages
        return self.ram_count >= self._rates.target or stages.q3.count > 0

    def reduce(self) -> bool:
        """Page a limited number of messages out of memory, and return whether any were paged out."""
        if self._rates.target == inf:
            return False
        before = self.ram_count, self._stages.delta.count
        quota = min(PAGE_OUT_MESSAGES, self.ram_count - int(self._rates.target))
        if quota > 0:
            self._page_out(quota)
        stages = self._stages
        excess = stages.q2.count + stages.q3.count - self._max_betas()
        if excess >= MIN_DELTA_BATCH:
            stages.betas_to_delta(excess, Q3_HEAD_MESSAGES)
        return before != (self.ram_count, stages.delta.count)

    def reduce_fully(self) -> None:
        """Page messages out of memory repeatedly, until a paging step moves no more of them."""
        while self.reduce():
            pass

    def _page_out(self, quota: int) -> None:
        """Page out ready or unacknowledged messages, starting with whichever kind grows faster."""
        if self._rates.acks_grow_faster:
            quota -= self._pending.page_out(quota, self._pager.page_out)
            self._stages.alphas_to_betas(quota)
        else:
            quota = self._stages.alphas_to_betas(quota)
            self._pending.page_out(quota, self._pager.page_out)

    def _max_betas(self) -> int:
        stages, target = self._stages, int(self._rates.target)
        below = stages.q2.count + stages.delta.count + stages.q3.count
        return max(MIN_BETAS, below - below * below // (below + target)) if below else MIN_BETAS
