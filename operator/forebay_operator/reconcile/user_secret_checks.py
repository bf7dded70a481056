"""Finds the Secrets of users that a verification can skip, without holding up a reconcile."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime, timedelta
from itertools import islice

from forebay_operator.errors import OperatorError
from forebay_operator.reconcile.secret_cache import CHECK_BATCH
from forebay_operator.reconcile.secret_store import SecretStore
from forebay_operator.reconcile.user_secrets import WrittenSecret

MAX_AGE = timedelta(minutes=10)
"""After this time, a Secret is compared in full, which renews its certificate."""


def clear_marks(users: Iterable[WrittenSecret]) -> None:
    """Forget the last check, whose verification a bulk apply may have suspended."""
    for each in users:
        each.is_unchanged = False


async def mark_unchanged(secrets: SecretStore, users: Iterable[WrittenSecret], now: datetime) -> None:
    """Mark the Secrets that still have the version that the operator last compared or wrote."""

    async def check(user: WrittenSecret) -> None:
        known = user.compared
        if known and known.time <= now < known.time + MAX_AGE:
            user.is_unchanged = await secrets.version_of(known.namespace, known.name, cached=True) == known.version

    rest = iter(list(users))
    with suppress(OperatorError):  # the verification reports it
        while batch := list(islice(rest, CHECK_BATCH)):
            await asyncio.gather(*map(check, batch))
