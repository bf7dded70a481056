"""Drops the failed jobs that RabbitMQ would have deleted, when their disk space is needed."""

from collections import Counter
from collections.abc import Callable

import structlog

from forebay.common.qualified_names import split
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.shedding import common_cap

log = structlog.stdlib.get_logger(__name__)


class ExpendableJobs:
    """The failed jobs of the queues with RabbitMQ's rules. It implements `Holder`."""

    def __init__(self, hub: QueueHub) -> None:
        self._hub = hub

    def _keepers(self) -> list[QueueProcess]:
        return [queue.failed for queue in self._hub.served() if queue.failed and queue.spec.rules.drops_dead_ends]

    def sizes(self) -> Counter[str]:
        """Return the bytes of these jobs, by virtual host."""
        sizes = Counter[str]()
        for keeper in self._keepers():
            sizes[split(keeper.spec.name)[0]] += keeper.ready_bytes
        return sizes

    def may_drop(self, host: str) -> bool:
        """Return True, because no setting protects these jobs."""
        return True

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Drop about `size()` bytes of the oldest failed jobs, from the queues of a virtual host that have the most."""
        keepers = [keeper for keeper in self._keepers() if split(keeper.spec.name)[0] == host]
        cap = common_cap([keeper.ready_bytes for keeper in keepers], size())
        for keeper in keepers:
            if keeper.ready_bytes > cap:
                log.warning("failed jobs are dropped for lack of disk space", queue=keeper.spec.name)
                await keeper.truncate(cap)
