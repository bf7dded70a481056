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


class Removal(NamedTuple):
    """The removal of devices from password files."""

    noticed: datetime | None
    """When the operator last noticed an edited Secret."""
    catch_up: Callable[[], Awaitable[bool]]
    """Reads again wherever the devices could have moved, and returns whether a known copy was outdated."""


@dataclass
class Grace:
    """The wait of one service. Further refusals do not extend it, so it is all that a revocation can be delayed by."""

    refused: frozenset[Identity] = frozenset()
    """The resources that were refused when a configuration was last published."""
    since: datetime | None = None
    has_caught_up: bool = False
    """That happens once in each wait, so that a stream of edits cannot extend it."""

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
        refused = frozenset(identity for identity, issue in issues.items() if issue.reason in REASONS)
        losing = [each for each in refused - self.refused if _configured(each, namespace) in stored]
        if losing:
            self._wait(now, now)
        elif removal and removal.noticed:
            self._wait(removal.noticed, now)
        if (losing or removal) and not self.has_caught_up:
            self.has_caught_up = True
            is_outdated = await catch_up(losing)
            if (removal and await removal.catch_up()) or is_outdated:
                raise PostponedError(0)
        self.refused = refused
        self.since = None
        self.has_caught_up = False

    def _wait(self, start: datetime, now: datetime) -> None:
        """Raise `PostponedError` until the wait is over. It begins at `start`, unless it has begun already."""
        since = self.since or start
        # The clock may have been set back.
        if since <= now < since + GRACE:
            self.since = since
            raise PostponedError((since + GRACE - now).total_seconds())


def _configured(identity: Identity, namespace: str) -> Identity:
    kind, home, name = identity
    return identity if home == namespace else (kind, namespace, f"{name}.{home}{TEAM_SUFFIX}")
