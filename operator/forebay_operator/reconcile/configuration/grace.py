"""Lets the rest of an apply arrive before access is taken away that another object can restore.

The objects of one apply are written one by one. In between, a user can name a Secret that does not exist yet, or exceed
a grant that is about to change, and a device can have left one password file for another. Publishing that state would
end their connections. A deleted user starts no wait, because an apply deletes last.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from forebay.api.store_names import TEAM_SUFFIX
from forebay_operator.body import Identity
from forebay_operator.conditions import ResourceIssue
from forebay_operator.configuration import Composition
from forebay_operator.errors import PostponedError
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.queue import Key
from forebay_operator.reconcile.configuration.logins import device_secrets, lost_logins
from forebay_operator.reconcile.context import ReconcileContext

GRACE = timedelta(seconds=3)
REASONS = frozenset({"NotGranted", "SecretMissing"})
"""Those that another object can resolve."""


@dataclass
class Grace:
    """The wait of one service. Further changes do not extend it, so it is all that a revocation can be delayed by."""

    refused: frozenset[Identity] = frozenset()
    """The resources that were refused when a configuration was last published."""
    since: datetime | None = None
    has_caught_up: bool = False
    """Whether it has looked for what a watch has yet to show, which it does once."""

    async def check(
        self,
        context: ReconcileContext,
        key: Key,
        stored: Composition,
        wanted: Composition,
        issues: Mapping[Identity, ResourceIssue],
    ) -> None:
        """Raise `PostponedError` if a service has to wait before it publishes the wanted configuration."""
        refused = [each for each in _refused(issues) - self.refused if _configured(each, key) in stored.entries]
        lost = await asyncio.to_thread(lost_logins, stored, wanted)
        if not (refused or lost):
            return
        fleets = lost.fleets if lost else []
        if refused or fleets:
            is_secret_edit = not refused and all(stored.entries[each] == wanted.entries[each] for each in fleets)
            self._wait(context.secret_cache.edited_at(key) if is_secret_edit else None, context.now())
        if self.has_caught_up:
            return
        self.has_caught_up = True
        # The watch that showed the change of a user has shown all earlier ones.
        users = [(STORE_USER.kind, key.namespace, "")] if lost and lost.has_devices else []
        secrets = device_secrets(wanted) if lost else ()
        reads = context.index.catch_up(refused + users), context.secret_cache.catch_up(key, secrets)
        if any(await asyncio.gather(*reads)):
            raise PostponedError(0)

    def end(self, issues: Mapping[Identity, ResourceIssue]) -> None:
        """Record that the configuration is published. A failed attempt must not start another wait."""
        self.refused = _refused(issues)
        self.since = None
        self.has_caught_up = False

    def _wait(self, noticed: datetime | None, now: datetime) -> None:
        """Raise `PostponedError` until the wait is over. It begins when its cause was noticed, by default now."""
        self.since = self.since or noticed or now
        if self.since <= now < self.since + GRACE:  # The clock may have been set back.
            raise PostponedError((self.since + GRACE - now).total_seconds())


def _refused(issues: Mapping[Identity, ResourceIssue]) -> frozenset[Identity]:
    return frozenset(identity for identity, issue in issues.items() if issue.reason in REASONS)


def _configured(identity: Identity, service: Key) -> Identity:
    kind, home, name = identity
    return identity if home == service.namespace else (kind, service.namespace, f"{name}.{home}{TEAM_SUFFIX}")
