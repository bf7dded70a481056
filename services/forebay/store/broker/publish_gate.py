"""Makes the publishers of one virtual host wait, for the whole Store or because that virtual host is full."""

from collections.abc import Callable

from forebay.store.broker.shared_publisher import SharedPublisher


class PublishGate:
    """`alarm` returns the reason why the whole Store blocks publishers."""

    __slots__ = ("_alarm", "_publisher", "_waiting", "full")

    def __init__(self, publisher: SharedPublisher, alarm: Callable[[], str]) -> None:
        self.full = ""
        """Why the virtual host may store no more; empty if it may."""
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
        """Undo `wait`."""
        self._waiting.pop(resume, None)
        self._publisher.cancel_wait(resume)

    def resume(self) -> None:
        """Let the waiting publishers continue, if they may."""
        if not self.full:
            for resume in self._waiting:
                self._publisher.wait(resume)
            self._waiting.clear()
        self._publisher.resume()
