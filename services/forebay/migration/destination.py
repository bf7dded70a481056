"""Writes the messages of another broker to one queue: the interface, and the implementation for a Store."""

import asyncio
import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from forebay.client.errors import ProtocolError
from forebay.client.store.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import errors

MAX_CONTENT_BYTES = 64 << 20
"""No Store accepts a larger message."""
TOO_LARGE = "it exceeds 64 MiB, which no Store accepts"
STORED = (pb.OUTCOME_CONFIRMED, pb.OUTCOME_DUPLICATE)
TEMPORARY_ERRORS = (
    errors.AbortedError,
    errors.DeadlineExceededError,
    errors.InternalError,
    errors.ResourceExhaustedError,
    errors.UnavailableError,
)
SLOW_SECONDS = 10.0


@dataclass
class Outcome:
    """What became of some messages, by their numbers."""

    stored: list[int] = field(default_factory=list)
    rejected: dict[int, str] = field(default_factory=dict)
    """Those that the broker will never accept, with the reasons."""
    problem: str = ""
    """Why the others should be sent again."""
    is_target_down: bool = False
    """Whether that problem concerns all queues, and the messages may be stored all the same."""
    repeated: set[int] = field(default_factory=set)
    """Those that an earlier attempt may have stored too, in a broker that does not recognize them."""


class Writer(ABC):
    """A writer for one queue. It sends one request at a time, so that no message overtakes a refused one."""

    def __init__(self) -> None:
        self._next_number = 1

    def number(self, count: int) -> range:
        """Return numbers for the next messages, under which they can be sent again."""
        self._next_number += count
        return range(self._next_number - count, self._next_number)

    @abstractmethod
    async def check(self) -> None:
        """Raise an error if the broker would refuse every message, and restart the queue's `x-expires`."""

    @abstractmethod
    async def send(self, contents: dict[int, bytes], on_wait: Callable[[str], None]) -> Outcome:
        """Publish serialized messages, given by ascending number. `on_wait` gets the reason for a delay.

        Raises an error if a retry cannot succeed, such as for a missing queue or permission.
        """


class QueueWriter(Writer):
    """A writer for a Store, which recognizes a repeated message by its number. Its errors are `ServiceError`s."""

    def __init__(self, store: Store, queue: str) -> None:
        super().__init__()
        self._store = store
        self._queue = queue
        # A name of its own: another run numbers other messages, which must never pass for duplicates.
        self._publisher = f"migrate-{secrets.token_hex(6)}"

    async def check(self) -> None:
        """See `Writer`."""
        with suppress(TimeoutError, *TEMPORARY_ERRORS):
            async with asyncio.timeout(SLOW_SECONDS):
                await self._store.migrate_batch(self._queue, [])

    async def send(self, contents: dict[int, bytes], on_wait: Callable[[str], None]) -> Outcome:
        """See `Writer`."""
        too_large = {number for number, content in contents.items() if len(content) > MAX_CONTENT_BYTES}
        outcome = Outcome(rejected=dict.fromkeys(too_large, TOO_LARGE))
        numbers = [number for number in contents if number not in too_large]
        if not numbers:
            return outcome
        origin = pb.Origin(publisher=self._publisher, numbers=numbers)
        slow = asyncio.get_running_loop().call_later(SLOW_SECONDS, self._report_delay, on_wait)
        try:
            batch = [contents[number] for number in numbers]
            confirms = await self._store.migrate_batch(self._queue, batch, origin, on_wait)
        except TEMPORARY_ERRORS as error:
            outcome.problem = f"the Store does not answer: {error}"
            outcome.is_target_down = True
            return outcome
        except ProtocolError:
            raise errors.UnimplementedError("the Store is older than 0.5.0: upgrade it") from None
        finally:
            slow.cancel()
        for confirm in confirms:
            _record(outcome, confirm, numbers[confirm.first : confirm.first + confirm.count])
        return outcome

    def _report_delay(self, on_wait: Callable[[str], None]) -> None:
        on_wait(self._store.problem or "the Store is slow to confirm: check `forebay store status`")


def _record(outcome: Outcome, confirm: pb.Confirm, numbers: Sequence[int]) -> None:
    if confirm.outcome in STORED:
        outcome.stored += numbers
    elif confirm.too_large or confirm.code:
        outcome.rejected |= dict.fromkeys(numbers, confirm.reason)
    else:
        outcome.problem = confirm.reason or "the Store's queue was deleted"
