"""The callers that wait for the outcomes of published messages."""

import asyncio
import heapq
from itertools import count
from typing import Any, Protocol

from forebay.client.errors import not_stored
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.held_messages import HELD_BACK

STORED_OUTCOMES = frozenset({pb.OUTCOME_CONFIRMED, pb.OUTCOME_DUPLICATE})


class Waiter(Protocol):
    """The part of a future that receives an outcome."""

    def done(self) -> bool:
        """Return whether it wants no result any more."""

    def set_result(self, result: Any, /) -> None:
        """Receive the result."""

    def set_exception(self, error: Exception, /) -> None:
        """Receive a failure."""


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
        self._held = 0
        self._first_address = ""
        self._may_arrive = False

    @property
    def unreported(self) -> int:
        """The number of failures that `raise_if_failed` has yet to report."""
        return self._failed

    @property
    def abandoned(self) -> int:
        """The number of messages without an outcome whose callers have timed out or were cancelled."""
        return sum(claims and waiter.done() for *_, claims, waiter in self._waiting)

    def wait_for_outcome(self, number: int, waiter: Waiter) -> None:
        """Have a waiter receive a message's confirm. The caller is responsible for handling a failure."""
        heapq.heappush(self._waiting, (number, next(self._order), True, waiter))

    def wait_through(self, number: int) -> asyncio.Future[None]:
        """Return a future that resolves once all messages up to `number` have outcomes."""
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._waiting, (number, next(self._order), False, waiter))
        return waiter

    def withdraw(self, end: int, settled: int) -> None:
        """Note that no message from `end` on will be sent. `settled` is the first number without an outcome."""
        self._waiting = [(min(each[0], end - 1), *each[1:]) for each in self._waiting]
        heapq.heapify(self._waiting)
        self.confirm(pb.Confirm(first=settled, outcome=pb.OUTCOME_CONFIRMED))

    def confirm(self, confirm: pb.Confirm, address: str = "", *, may_arrive: bool = False) -> None:
        """Resolve the waiters for a confirmed range. The other arguments describe messages that were not stored."""
        claimed = 0
        while self._waiting and self._waiting[0][0] < confirm.first + confirm.count:
            _, _, claims, waiter = heapq.heappop(self._waiting)
            claimed += claims
            if not waiter.done():
                waiter.set_result(confirm if claims else None)
        if confirm.outcome not in STORED_OUTCOMES and claimed < confirm.count:
            self._failed += confirm.count - claimed
            if confirm.reason == HELD_BACK:
                self._held += confirm.count - claimed
            self._may_arrive |= may_arrive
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
        if self._first is None:
            return
        error = not_stored(self._failed, self._first, self._first_address, self._held)
        error.may_arrive = self._may_arrive
        self._failed = self._held = 0
        self._first = None
        self._may_arrive = False
        raise error
