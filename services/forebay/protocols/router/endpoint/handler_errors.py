"""Logs the exceptions from a Router thread's handler, and describes them to the senders of the failed messages."""

from collections.abc import Callable
from typing import Literal

from forebay.common.library_log import LibraryLogger
from forebay.protocols.router.message import Message

OnError = Literal["stop", "reject"]

LOG_SECONDS = 10.0
"""Minimum seconds between two log entries about exceptions from one Router thread's handler.

The limit is needed because any sender can cause such exceptions.
"""

log = LibraryLogger(__name__)


class FailureLog:
    """Logs the exceptions from one Router thread's handler at a limited rate, with a running count of them."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._total = 0
        self._next_entry = float("-inf")

    def record(self, thread: str, message: Message, error: BaseException) -> str:
        """Count and log a handler's exception, and return the rejection reason for the message's sender.

        Call this from the `except` block. Log entries are rate-limited.
        """
        self._total += 1
        if (now := self._monotonic()) >= self._next_entry:
            self._next_entry = now + LOG_SECONDS
            log.exception(
                "the handler failed, so the message is rejected",
                thread=thread,
                name=message.name,
                sender=message.sender,
                total=self._total,
            )
        # The exception's text can contain anything that the handler knows, such as a password.
        return f"the handler of {thread} raised {type(error).__name__}"
