"""Makes the publishers of one virtual host wait while the whole Store is blocked, or that virtual host is full."""

from collections.abc import Callable

from forebay.store.broker.shared_publisher import SharedPublisher


class PublishGate:
    """Flow control for the publishers of one virtual host.

    They must wait while that virtual host is full or the whole Store is congested. The callback `alarm` returns the
    reason why the Store blocks all publishers, or "" if it does not.
    """

    __slots__ = ("_alarm", "_publisher", "_waiting", "full")

    def __init__(self, publisher: SharedPublisher, alarm: Callable[[], str]) -> None:
        self.full = ""
        """The reason why the virtual host may store no more messages; empty if it may."""
        self._publisher = publisher
        self._alarm = alarm
        self._waiting: dict[Callable[[], None], None] = {}

    @property
    def blocked(self) -> str:
        """The reason why publishers are blocked; empty if they are not."""
        return self._alarm() or self.full

    @property
    def congested(self) -> bool:
        """Whether publishers must wait."""
        return bool(self.full) or self._publisher.congested

    def wait(self, resume: Callable[[], None]) -> None:
        """Call `resume` once, when the congestion may have ended."""
        if self.full:
            self._waiting[resume] = None
        else:
            self._publisher.wait(resume)

    def cancel_wait(self, resume: Callable[[], None]) -> None:
        """Cancel a callback that was registered with `wait`."""
        self._waiting.pop(resume, None)
        self._publisher.cancel_wait(resume)

    def resume(self) -> None:
        """Resume the virtual host's waiting publishers, unless the host is full or the Store is congested."""
        if not self.full:
            for resume in self._waiting:
                self._publisher.wait(resume)
            self._waiting.clear()
        self._publisher.resume()
