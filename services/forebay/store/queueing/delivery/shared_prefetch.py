"""A limit on the unsettled deliveries of several consumers together, at which they take turns."""

from collections.abc import Callable
from math import ceil


class SharedPrefetch:
    """Consumers are known by name. Its owner calls `take_turns` after each settlement, departure or new limit."""

    __slots__ = ("_turn", "limit", "used", "waiting")

    def __init__(self) -> None:
        self.limit = 0
        """0 for none."""
        self.used = 0
        self.waiting: dict[str, None] = {}
        """The consumers that it has held back, in order."""
        self._turn = 0
        """During a turn, the value that `used` may reach."""

    @property
    def free(self) -> int:
        """Number of further deliveries that a limit allows now. Nobody overtakes a waiting consumer."""
        if self._turn:
            return self._turn - self.used
        return 0 if self.waiting else self.limit - self.used

    def take_turns(self, request: Callable[[str], None]) -> None:
        """Divide the free part among the waiting consumers. `request` asks one's queue for deliveries at once."""
        turns = 0  # Left in this round. A consumer can line up again during its turn.
        while self.waiting and (not self.limit or self.used < self.limit):
            turns = turns or len(self.waiting)
            if self.limit:
                self._turn = self.used + ceil((self.limit - self.used) / turns)
            turns -= 1
            name = next(iter(self.waiting))
            del self.waiting[name]
            try:
                request(name)
            finally:
                self._turn = 0
