"""Lets the rest of an apply arrive before access is taken away that another object can restore.

The objects of one apply are written one by one. In between, a user can name a Secret that does not exist yet, or exceed
a grant that is about to change, and a device can have left one password file for another. Publishing that state would
end their connections. The same holds while a watch or a poll is behind.
"""

from collections.abc import Awaitable, Callable, Container, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

from forebay.api.store_names import TEAM_SUFFIX
from forebay_operator.body import Identity
from forebay_operator.conditions import ResourceIssue
from forebay_operator.errors import PostponedError

GRACE = timedelta(seconds=3)
REASONS = frozenset({"NotGranted", "SecretMissing"})
"""Those that another object can resolve."""
MAX_ADVANCES = 2
"""How often a wait that is over yields to postponed users: to the known ones, and to those that catching up finds."""


class Removal(NamedTuple):
    """The removal of logins that may have moved elsewhere."""

    noticed: datetime | None
    """When their wait begins; None if they get none."""
    has_advanced: bool
    """Whether the next reconcile takes postponed users that have some of them."""
    catch_up: Callable[[], Awaitable[bool]]
    """Reads again wherever they could have moved, and returns whether a known copy was outdated."""


@dataclass
class Grace:
    """The wait of one service. Further refusals do not extend it, so it is all that a revocation can be delayed by."""

    refused: frozenset[Identity] = frozenset()
    """The resources that were refused when a configuration was last published."""
    since: datetime | None = None
    has_caught_up: bool = False
    """That happens once in each wait, so that a stream of edits cannot extend it."""
    advances: int = 0

    async def check(
        self,
        namespace: str,
        issues: Mapping[Identity, ResourceIssue],
        stored: Container[Identity],
        now: datetime,
        catch_up: Callable[[list[Identity]], Awaitable[bool]],
        removal: Removal | None,
    ) -> None:
        """Raise `PostponedError` if the service of this namespace has to wait before it publishes.

        `catch_up` reads resources again, and returns whether the known copies were outdated.
        """
        losing = [each for each in _refused(issues) - self.refused if _configured(each, namespace) in stored]
        if not (losing or removal):
            return
        has_advanced = removal is not None and removal.has_advanced
        if seconds := self._remaining(removal.noticed if removal and not losing else now, now):
            raise PostponedError(0 if has_advanced else seconds)
        if has_advanced and self.advances < MAX_ADVANCES:
            self.advances += 1
            raise PostponedError(0)
        if not self.has_caught_up:
            self.has_caught_up = True
            is_outdated = await catch_up(losing)
            if (removal and await removal.catch_up()) or is_outdated:
                raise PostponedError(0)

    def end(self, issues: Mapping[Identity, ResourceIssue]) -> None:
        """Record that the configuration is published. A failed attempt must not start another wait."""
        self.refused = _refused(issues)
        self.since = None
        self.has_caught_up = False
        self.advances = 0

    def _remaining(self, start: datetime | None, now: datetime) -> float:
        """Return the seconds that are left of the wait. It begins at `start`, unless it has begun already."""
        if start is None:
            return 0
        self.since = self.since or start
        # The clock may have been set back.
        return (self.since + GRACE - now).total_seconds() if self.since <= now < self.since + GRACE else 0


def _refused(issues: Mapping[Identity, ResourceIssue]) -> frozenset[Identity]:
    return frozenset(identity for identity, issue in issues.items() if issue.reason in REASONS)


def _configured(identity: Identity, namespace: str) -> Identity:
    kind, home, name = identity
    return identity if home == namespace else (kind, namespace, f"{name}.{home}{TEAM_SUFFIX}")
