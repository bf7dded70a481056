"""Lets a blocking client's thread publish one message through the background event loop.

It does so without creating an asyncio task or a future.
"""

import math
import threading
from collections.abc import Callable

from forebay.client.store.messages import serialize
from forebay.client.store.publisher import Publisher, SingleMessage
from forebay.client.sync.background import LOOP
from forebay.pb.store.v1 import store_pb2 as pb


class BlockingPublish:
    """The state of one blocking `SyncStore.publish` call.

    The event loop passes the message's confirm to it, which wakes the calling thread.
    """

    __slots__ = ("_address", "_finished", "_given_up", "_outcome", "_publisher", "_single")

    def __init__(self, message: pb.Message) -> None:
        self._single = SingleMessage(serialize(message), self)
        self._address = message.address
        self._publisher: Publisher
        self._outcome: pb.Confirm | Exception | None = None
        self._given_up = False
        self._finished = threading.Lock()
        self._finished.acquire()

    def run(self, publisher: Callable[[], Publisher], timeout: float | None, problem: Callable[[], str]) -> pb.Confirm:
        """Publish the message, block until the Store has confirmed it, and return the confirm.

        `publisher` returns the publisher to use, and `problem` returns the cause to report after a timeout. Both are
        called on the event loop. Raises the errors of `Publisher.publish`.
        """
        LOOP.check_may_block()
        inbox = LOOP.inbox()
        seconds = math.inf if timeout is None else timeout
        try:
            inbox.post(self._submit, publisher)
            if not self._finished.acquire(timeout=min(seconds, threading.TIMEOUT_MAX)):
                self._given_up = True
                inbox.post(lambda _: self._time_out(seconds, problem()), None)
                self._finished.acquire()
        except BaseException:  # Ctrl-C
            self._given_up = True
            inbox.post(self._withdraw, None)
            raise
        if isinstance(self._outcome, Exception):
            raise self._outcome
        assert self._outcome is not None  # noqa: S101 - set before the lock is released
        return self._publisher._checked(self._outcome, self._address)

    def done(self) -> bool:
        """Return whether the thread that called `publish` has given up waiting for the message's confirm."""
        return self._given_up

    def set_result(self, outcome: pb.Confirm | Exception, /) -> None:
        """Record the outcome and wake the calling thread. Only the first outcome counts."""
        if self._outcome is None:
            self._outcome = outcome
            del self._single.waiter  # The cycle would keep the body until the next garbage collection.
            self._finished.release()

    def set_exception(self, error: Exception, /) -> None:
        """Record a failure of the publisher and wake the calling thread."""
        self.set_result(self._publisher._failure_of(self._single, error))

    def _submit(self, publisher: Callable[[], Publisher]) -> None:
        try:
            self._publisher = publisher()
            self._publisher._submit(self._single)
        except Exception as error:  # noqa: BLE001 `run` raises it
            self.set_result(error)

    def _time_out(self, seconds: float, problem: str) -> None:
        if self._outcome is None:
            self.set_result(self._publisher._time_out(self._single, seconds, problem))

    def _withdraw(self, _: None) -> None:
        if self._outcome is None and hasattr(self, "_publisher"):
            self._publisher._withdraw(self._single)
