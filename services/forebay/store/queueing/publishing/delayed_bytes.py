"""Attributes the delayed messages, which wait in one queue, to their virtual hosts. No I/O."""

from collections import Counter
from collections.abc import Iterable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters.forwarded import Forwarded
from forebay.util.qualified_names import split


class DelayedBytes:
    """A message counts from its entry into the queue until it has been passed on or dropped."""

    def __init__(self) -> None:
        self.by_host: Counter[str] = Counter()

    def add(self, contents: Iterable[bytes]) -> None:
        """Count stored messages."""
        for host, size in map(_charge, map(pb.Message.FromString, contents)):
            self.by_host[host] += size

    def release_with(self, due: Sequence[pb.Message], forwarded: Forwarded) -> None:
        """Stop counting the messages that leave, once their outcomes are final."""
        charges = list(map(_charge, due))

        def release() -> None:
            for at in forwarded.leaving():
                host, size = charges[at]
                self.by_host[host] = max(0, self.by_host[host] - size)

        forwarded.listeners.append(release)

    def measure(self, queue_bytes: int) -> Counter[str]:
        """Return the bytes by virtual host. After a purge or a crash, they are cut down to what the queue holds."""
        if (total := self.by_host.total()) > queue_bytes:
            self.by_host = Counter({host: size * queue_bytes // total for host, size in self.by_host.items()})
        return +self.by_host


def _charge(message: pb.Message) -> tuple[str, int]:
    """Leave out the fields that the Store sets, which differ between a message's entry and its exit."""
    texts = message.address, message.exchange, message.message_id, message.reply_to, message.content_type
    size = len(message.body) + len(message.amqp_properties) + len(message.correlation_id) + sum(map(len, texts))
    return split(message.exchange)[0], size + sum(len(name) + len(value) for name, value in message.headers.items())
