"""The callers that wait for the outcomes of published messages."""

import asyncio
import heapq
from itertools import count

from forebay.client.errors import not_stored
from forebay.pb.store.v1 import store_pb2 as pb

STORED_OUTCOMES = frozenset({pb.OUTCOME_CONFIRMED, pb.OUTCOME_DUPLICATE})

Waiter = asyncio.Future[pb.Confirm | None]


class ConfirmWaiters:
    """Futures that wait for outcomes, ordered by sequence number. Confirms must arrive in order."""

    def __init__(self) -> None:
        self._waiting: list[tuple[int, int, bool, Waiter]] = []
        """A heap of sequence number, arrival order, whether the waiter claims the outcome, and the future."""
        self._order = count()
        self._failed = 0
        """Number of messages that were not stored and whose outcome no waiter claimed."""
        self._first: pb.Confirm | None = None
        """The confirm of the first such message."""
        self._first_address = ""

    def wait_for_outcome(self, number: int) -> Waiter:
        """Return a future for a message's confirm. The caller is responsible for handling a failure."""
        return self._wait(number, claims=True)

    def wait_through(self, number: int) -> Waiter:
        """Return a future that resolves to None once all messages up to `number` have outcomes."""
        return self._wait(number, claims=False)

    def _wait(self, number: int, *, claims: bool) -> Waiter:
        waiter: Waiter = asyncio.get_running_loop().create_future()
        heapq.heappush(self._waiting, (number, next(self._order), claims, waiter))
        return waiter

    def confirm(self, confirm: pb.Confirm, address: str = "") -> None:
        """Resolve the waiters for a confirmed range. `address` is that of its first message, if it was not stored."""
        claimed = 0
        while self._waiting and self._waiting[0][0] < confirm.first + confirm.count:
            _, _, claims, waiter = heapq.heappop(self._waiting)
            claimed += claims
            if not waiter.done():
                waiter.set_result(confirm if claims else None)
        if confirm.outcome not in STORED_OUTCOMES and claimed < confirm.count:
            self._failed += confirm.count - claimed
            if self._first is None:
                self._first, self._first_address = confirm, address

    def fail(self, error: Exception) -> None:
        """Fail all waiters."""
        for *_, waiter in self._waiting:
            if not waiter.done():
                waiter.set_exception(error)
        self._waiting.clear()

    def raise_if_failed(self) -> None:
        """Raise `NotStoredError` if any unclaimed message has failed since the last call."""
        failed, first = self._failed, self._first
        self._failed, self._first = 0, None
        if first is not None:
            raise not_stored(failed, first, self._first_address)
