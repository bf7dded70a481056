"""Lets the rest of an apply arrive before a configured resource is refused for lack of a grant or a Secret.

The objects of one apply are written one by one. In between, a user can name a Secret that does not exist yet, or exceed
a grant that is about to change. Publishing that state would end its connections. The same holds while a watch is
behind, because the service and the Secrets are read directly.
"""

from collections.abc import Awaitable, Callable, Container, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from forebay.api.store_names import TEAM_SUFFIX
from forebay_operator.body import Identity
from forebay_operator.conditions import ResourceIssue
from forebay_operator.errors import PostponedError

GRACE = timedelta(seconds=3)
REASONS = frozenset({"NotGranted", "SecretMissing"})
"""Those that another object can resolve."""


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
    ) -> None:
        """Raise `PostponedError` if the service of this namespace has to wait before it publishes.

        `catch_up` reads resources again, and returns whether the known copies were outdated.
        """
        refused = frozenset(identity for identity, issue in issues.items() if issue.reason in REASONS)
        if losing := [each for each in refused - self.refused if _configured(each, namespace) in stored]:
            self.since = self.since or now
            # The clock may have been set back.
            if self.since <= now < self.since + GRACE:
                raise PostponedError((self.since + GRACE - now).total_seconds())
            if not self.has_caught_up:
                self.has_caught_up = True
                if await catch_up(losing):
                    raise PostponedError(0)
        self.refused = refused
        self.since = None
        self.has_caught_up = False


def _configured(identity: Identity, namespace: str) -> Identity:
    kind, home, name = identity
    return identity if home == namespace else (kind, namespace, f"{name}.{home}{TEAM_SUFFIX}")
