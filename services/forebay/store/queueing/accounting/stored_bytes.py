"""Adds up the size of the messages in each virtual host's queues.

Only the queues that have changed are measured again, so idle queues cost nothing.
"""

from collections import Counter
from collections.abc import Iterable

from forebay.common.qualified_names import split
from forebay.store.queueing.live_queue import LiveQueue


class StoredBytes:
    """The total size of each virtual host's messages.

    Internal queues count only if they hold failed jobs, or dead letters that no target accepted.
    """

    def __init__(self) -> None:
        self._by_host: Counter[str] = Counter()
        self._by_queue: dict[LiveQueue, tuple[str, int]] = {}

    def measure(self, changed: Iterable[LiveQueue]) -> Counter[str]:
        """Return the total size in bytes of each virtual host's messages.

        `changed` has the queues that have changed since the last call. Only those are measured again.
        """
        for queue in changed:
            if before := self._by_queue.pop(queue, None):
                self._by_host[before[0]] -= before[1]
            spec = queue.core.spec
            is_counted = spec.sets_aside or spec.holds_failed_jobs or not spec.internal
            if is_counted and not queue.ended and (size := size_of(queue)):
                host = split(spec.name)[0]
                self._by_queue[queue] = host, size
                self._by_host[host] += size
        return self._by_host.copy()


def size_of(queue: LiveQueue) -> int:
    """Return the size of a queue's messages, in whichever state they are."""
    core = queue.core
    return core.backing.octets + core.backing.unacked_octets + core.uncommitted_bytes
