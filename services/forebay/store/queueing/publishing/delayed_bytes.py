"""Tracks the total size of each virtual host's delayed messages. No I/O.

This is needed because the delayed messages of all virtual hosts wait in one shared queue.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters.forwarded import Forwarded


class DelayedBytes:
    """Tracks the total size in bytes of each virtual host's delayed messages.

    A message counts from when it enters the Store's delay queue until it has been forwarded or dropped.
    """

    def __init__(self) -> None:
        self.by_host: Counter[str] = Counter()

    def add(self, contents: Iterable[bytes]) -> None:
        """Add the sizes of serialized messages that enter the delay queue to their virtual hosts' totals."""
        for host, size in map(_charge, map(pb.Message.FromString, contents)):
            self.by_host[host] += size

    def release_with(self, due: Sequence[pb.Message], forwarded: Forwarded) -> None:
        """Subtract delayed messages from their virtual hosts' totals when they leave the delay queue.

        `due` has the messages whose delay has ended, and `forwarded` is the result of sending them on. The totals
        change once that result is final, and only for the messages that need no retry.
        """
        charges = list(map(_charge, due))

        def release() -> None:
            for at in forwarded.leaving():
                host, size = charges[at]
                self.by_host[host] = max(0, self.by_host[host] - size)

        forwarded.listeners.append(release)

    def release(self, messages: Iterable[pb.Message]) -> None:
        """Subtract messages that were deleted from the delay queue from their virtual hosts' totals."""
        for host, size in map(_charge, messages):
            self.by_host[host] = max(0, self.by_host[host] - size)

    def measure(self, queue_bytes: int) -> Counter[str]:
        """Return the bytes of delayed messages by virtual host.

        `queue_bytes` is the actual size of the delay queue. If the totals add up to more, as after a purge or a crash,
        they are first scaled down to match it.
        """
        if (total := self.by_host.total()) > queue_bytes:
            self.by_host = Counter({host: size * queue_bytes // total for host, size in self.by_host.items()})
        return +self.by_host


def _charge(message: pb.Message) -> tuple[str, int]:
    """Return the virtual host that a delayed message counts toward, and the size with which it counts.

    The size leaves out the fields that the Store sets, because they change while the message waits.
    """
    texts = message.address, message.exchange, message.message_id, message.reply_to, message.content_type
    size = len(message.body) + len(message.amqp_properties) + len(message.correlation_id) + sum(map(len, texts))
    return split(message.exchange)[0], size + sum(len(name) + len(value) for name, value in message.headers.items())
