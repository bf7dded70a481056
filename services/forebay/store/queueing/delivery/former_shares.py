"""Lets a new consumer inherit the delivery limit of an earlier consumer on the same connection. No I/O.

The limit (`KeyShare`) applies in queues with an ordering key, and adapts to how the application consumes.
"""

from collections import OrderedDict

from forebay.store.queueing.delivery.key_share import KeyShare

MAX_SHARES = 1000
SHARE_BYTES = 700
"""Estimated bytes of memory for remembering the delivery limit (`KeyShare`) of one departed consumer.

It includes the dictionary entry for the consumer's connection.
"""


class FormerShares:
    """Remembers the adaptive delivery limits (`KeyShare`) of departed consumers, by connection.

    None stands for a consumer that had no limit. The `KeyShare` object itself is kept, not a copy, because a cancelled
    AMQP consumer can still acknowledge messages and so update it.
    """

    def __init__(self) -> None:
        self._by_connection: OrderedDict[str, list[KeyShare | None]] = OrderedDict()
        self._count = 0

    @property
    def memory_bytes(self) -> int:
        """Estimated bytes of memory for the remembered delivery limits of consumers that have left."""
        return SHARE_BYTES * self._count

    def keep(self, connection: str, share: KeyShare | None) -> None:
        """Remember a departing consumer's adaptive delivery limit, for the next consumer on its connection."""
        self._by_connection.setdefault(connection, []).append(share)
        self._by_connection.move_to_end(connection)
        self._count += 1
        self._forget_oldest(MAX_SHARES)

    def take(self, connection: str) -> KeyShare | None:
        """Return the adaptive delivery limit for a new consumer, or None if it needs no limit.

        The consumer inherits the limit of an earlier consumer on its connection, if one is remembered.
        """
        share = self._pop(connection) if connection in self._by_connection else KeyShare()
        return None if share and share.has_ended else share

    def shrink(self) -> None:
        """Free memory by forgetting the older half of the remembered delivery limits.

        The newer half is kept because new consumers are likely to inherit it soon.
        """
        self._forget_oldest(self._count - self._count // 2)

    def _forget_oldest(self, left: int) -> None:
        while self._count > left:
            self._pop(next(iter(self._by_connection)))

    def _pop(self, connection: str) -> KeyShare | None:
        shares = self._by_connection[connection]
        if len(shares) == 1:
            del self._by_connection[connection]
        self._count -= 1
        return shares.pop()
