"""Passes the bounds of a queue's former consumers to the next ones on their connections. No I/O."""

from collections import OrderedDict

from forebay.store.queueing.delivery.key_share import KeyShare

MAX_SHARES = 1000
SHARE_BYTES = 700
"""Estimated memory of a bound, with the entry of its connection."""


class FormerShares:
    """None stands for no bound. A cancelled AMQP consumer can still settle, so its bound is not copied."""

    def __init__(self) -> None:
        self._by_connection: OrderedDict[str, list[KeyShare | None]] = OrderedDict()
        self._count = 0

    @property
    def memory_bytes(self) -> int:
        """The estimated memory in use."""
        return SHARE_BYTES * self._count

    def keep(self, connection: str, share: KeyShare | None) -> None:
        """Remember the bound of a consumer that leaves."""
        self._by_connection.setdefault(connection, []).append(share)
        self._by_connection.move_to_end(connection)
        self._count += 1
        self._forget_oldest(MAX_SHARES)

    def take(self, connection: str) -> KeyShare | None:
        """Return the bound for a new consumer."""
        share = self._pop(connection) if connection in self._by_connection else KeyShare()
        return None if share and share.has_ended else share

    def shrink(self) -> None:
        """Forget the older half. The latest ones are about to be used again."""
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
