"""The callers that wait for the outcomes of published messages."""

import asyncio
import heapq
from itertools import count
from typing import Any, Protocol

from forebay.client.errors import not_stored
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.held_messages import HELD_BACK

STORED_OUTCOMES = frozenset({pb.OUTCOME_CONFIRMED, pb.OUTCOME_DUPLICATE})


class Waiter(Protocol):
    """The subset of `asyncio.Future` through which a caller receives an outcome."""

    def done(self) -> bool:
        """Return whether the waiter already has a result, or was cancelled."""

    def set_result(self, result: Any, /) -> None:
        """Pass the result to the caller that waits for a published message's confirm."""

    def set_exception(self, error: Exception, /) -> None:
        """Pass an exception to the caller that waits for a published message's confirm."""


class ConfirmWaiters:
    """Keeps the futures of callers that wait for the Store to confirm or refuse published messages.

    The futures are ordered by sequence number. The Store's confirms must arrive in that order too.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[int, int, bool, Waiter]] = []
        """A heap with one entry for each caller that waits for a confirm from the Store.

        An entry has four parts: the message's sequence number, a counter that breaks ties, a flag, and the caller's
        future. The flag says that the caller handles a failure of the message itself.
        """
        self._order = count()
        self._failed = 0
        """Number of failed messages that `raise_if_failed` has yet to report.

        A message counts here if the Store did not store it and no caller was waiting for its individual outcome.
        """
        self._first: pb.Confirm | None = None
        """The Store's confirm for the first failed message that `raise_if_failed` has yet to report, or None."""
        self._held = 0
        self._first_address = ""
        self._may_arrive = False

    @property
    def unreported(self) -> int:
        """The number of messages that were not stored, and that `raise_if_failed` has yet to report."""
        return self._failed

    @property
    def abandoned(self) -> int:
        """The number of unconfirmed messages whose `publish` callers have timed out or were cancelled."""
        return sum(claims and waiter.done() for *_, claims, waiter in self._waiting)

    def wait_for_outcome(self, number: int, waiter: Waiter) -> None:
        """Register `waiter` to receive the Store's confirm for the message with the sequence number `number`.

        The confirm may say that the message was not stored. The caller must then handle that failure itself.
        """
        heapq.heappush(self._waiting, (number, next(self._order), True, waiter))

    def wait_through(self, number: int) -> asyncio.Future[None]:
        """Return a future that completes once the Store has confirmed or refused all messages up to `number`."""
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._waiting, (number, next(self._order), False, waiter))
        return waiter

    def withdraw(self, end: int, settled: int) -> None:
        """Stop waiting for the messages numbered `end` and above, which will never be sent.

        `settled` is the first sequence number without an outcome.
        """
        self._waiting = [(min(entry[0], end - 1), *entry[1:]) for entry in self._waiting]
        heapq.heapify(self._waiting)
        self.confirm(pb.Confirm(first=settled, outcome=pb.OUTCOME_CONFIRMED))

    def confirm(self, confirm: pb.Confirm, address: str = "", *, may_arrive: bool = False) -> None:
        """Process a confirm from the Store, and wake the callers that wait for its messages.

        If the messages were not stored, their routing key (`address`) is saved for a later error. So is `may_arrive`,
        which says that an earlier attempt may have stored them.
        """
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
            self._may_arrive |= may_arrive or confirm.may_arrive
            if self._first is None:
                self._first, self._first_address = confirm, address

    def fail(self, error: Exception) -> None:
        """Pass `error` to all callers that are still waiting for a confirm from the Store."""
        for *_, waiter in self._waiting:
            if not waiter.done():
                waiter.set_exception(error)
        self._waiting.clear()

    def raise_if_failed(self) -> None:
        """Raise `NotStoredError` if any message has failed to be stored since the last call of this method.

        A failure is left out if a caller was waiting for that message's individual outcome.
        """
        if self._first is None:
            return
        error = not_stored(self._failed, self._first, self._first_address, self._held)
        error.may_arrive = self._may_arrive
        self._failed = self._held = 0
        self._first = None
        self._may_arrive = False
        raise error
