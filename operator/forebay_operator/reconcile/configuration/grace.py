"""Briefly delays a configuration that revokes access, in case the rest of a `kubectl apply` restores it.

kubectl writes the objects one by one, so the operator can see an inconsistent state in between. For example:

- A user refers to a Secret that has not been created yet.
- A user needs permissions that the Store is about to grant to its namespace.
- A device has been removed from one password file, but not yet added to another.

Sending such a state to the pods would disconnect these clients. Deleting a user causes no delay, because an apply
performs its deletions last.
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
"""The failure reasons for which revoking a resource's access is briefly delayed.

The rest of the same `kubectl apply` may fix these failures, by adding the missing grant or Secret.
"""


@dataclass
class Grace:
    """Briefly delays a change to a service's configuration that would revoke a client's access.

    kubectl applies objects one by one, so a later object may restore the access. New changes do not extend the delay,
    so it lasts at most `GRACE`.
    """

    refused: frozenset[Identity] = frozenset()
    """The child resources that already lacked a grant or a Secret when the configuration was last published.

    They cause no new delay.
    """
    since: datetime | None = None
    has_caught_up: bool = False
    """Whether the operator has queried the API server directly for changes that its watches may not have seen.

    This is done only once for each delayed configuration.
    """

    async def check(
        self,
        context: ReconcileContext,
        key: Key,
        stored: Composition,
        wanted: Composition,
        issues: Mapping[Identity, ResourceIssue],
    ) -> None:
        """Check whether the new configuration `wanted` may be published now.

        Raises `PostponedError` if it revokes access that the rest of a `kubectl apply` may still restore.
        """
        refused = [child for child in _refused(issues) - self.refused if _configured(child, key) in stored.entries]
        lost = await asyncio.to_thread(lost_logins, stored, wanted)
        if not (refused or lost):
            return
        fleets = lost.fleets if lost else []
        if refused or fleets:
            is_secret_edit = not refused and all(stored.entries[fleet] == wanted.entries[fleet] for fleet in fleets)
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
        """Reset the delay for revocations, after a configuration has been sent to the pods.

        Do not call this after a failed attempt, or the retry would have to wait all over again.
        """
        self.refused = _refused(issues)
        self.since = None
        self.has_caught_up = False

    def _wait(self, noticed: datetime | None, now: datetime) -> None:
        """Raise `PostponedError` until the grace period is over.

        The first call starts the period. It counts from `noticed`, the time at which a Secret was edited, or from `now`
        if that is None.
        """
        self.since = self.since or noticed or now
        if self.since <= now < self.since + GRACE:  # The clock may have been set back.
            raise PostponedError((self.since + GRACE - now).total_seconds())


def _refused(issues: Mapping[Identity, ResourceIssue]) -> frozenset[Identity]:
    return frozenset(identity for identity, issue in issues.items() if issue.reason in REASONS)


def _configured(identity: Identity, service: Key) -> Identity:
    kind, home, name = identity
    return identity if home == service.namespace else (kind, service.namespace, f"{name}.{home}{TEAM_SUFFIX}")
