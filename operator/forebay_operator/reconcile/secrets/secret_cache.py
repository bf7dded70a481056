"""Caches the Secrets that resources refer to.

There can be many, because every peer or user may have its own Secret.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from datetime import datetime
from itertools import islice
from typing import NamedTuple

from forebay_operator.body import Identity
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.secret_watch import SecretWatch
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import SecretStore, resource_version

Texts = Mapping[str, str]
CHECK_BATCH = 16
"""Number of Secrets whose resourceVersions are requested at a time when polling for changes.

The limit keeps other API requests from waiting behind thousands of these.
"""
LARGE_BYTES = 16 << 10
"""Number of text characters above which a cached Secret, such as a password file, counts as large.

A large Secret is fetched again only if its resourceVersion has changed.
"""


class Copy(NamedTuple):
    """A cached copy of a Secret. All fields are empty if the Secret is missing."""

    version: str = ""
    texts: Texts | None = None

    @property
    def is_large(self) -> bool:
        """Whether the Secret's text values have more than `LARGE_BYTES` characters in total.

        A large Secret is fetched again only if its resourceVersion has changed.
        """
        return self.texts is not None and sum(map(len, self.texts.values())) > LARGE_BYTES


@dataclass
class Cached:
    """The cached Secrets of one resource, by `namespace/name`."""

    copies: dict[str, Copy] = field(default_factory=dict)
    expired: dict[str, datetime] = field(default_factory=dict)
    """The names of the cached Secrets that are stale and must be read again.

    Each maps to the time at which it was marked as stale.
    """
    edited_at: datetime | None = None
    """The time at which the operator last noticed that one of these cached Secrets was edited or deleted."""
    is_checked: bool = False
    """Whether the cached Secrets were checked for changes since the last full reconcile (`Depth.VERIFY`).

    `SecretCache.check` sets it after it has compared their resourceVersions.
    """


class SecretCache:
    """A cache of Secrets that reads one again only if its version has changed or it was marked as expired.

    A Kubernetes watch normally reports the changes. In namespaces where no watch is running, the `check` method polls
    for changes, and a Secret that was missing is looked up again each time.
    """

    def __init__(self, secrets: SecretStore, watch: SecretWatch, now: Callable[[], datetime]) -> None:
        self._secrets = secrets
        self._watch = watch
        self._now = now
        self._cached: defaultdict[Identity, Cached] = defaultdict(Cached)

    async def texts(self, resource: Identity, names: Collection[str], depth: Depth) -> dict[str, Texts]:
        """Return the values of the named Secrets by `namespace/name`, leaving out Secrets that do not exist.

        At `Depth.VERIFY`, the Secrets that no watch covers are first checked for changes, unless a poll has already
        done that. For an unchanged Secret, the same Python object is returned as before.
        """
        cached = self._cached[resource]
        if depth >= Depth.VERIFY:
            if not cached.is_checked:
                await self.check(resource, lambda: None)
            cached.is_checked = False
        copies = {name: cached.copies.get(name, Copy()) for name in names}
        due = [name for name in names if name in cached.expired or self._may_have_appeared(cached, name)]
        # Update the cache before the reads, so that a change during them expires the result.
        cached.copies = copies
        noticed = cached.expired
        cached.expired = {}
        try:
            read = await asyncio.gather(*(self._read(resource, name, copies[name]) for name in due))
        except BaseException:
            cached.expired |= dict.fromkeys(due, self._now()) | noticed
            raise
        cached.copies = copies | dict(zip(due, read, strict=True))
        edited = (name for name in due if copies[name].version not in ("", cached.copies[name].version))
        cached.edited_at = max((noticed[name] for name in edited if name in noticed), default=cached.edited_at)
        return {name: copy.texts for name, copy in cached.copies.items() if copy.texts is not None}

    def edited_at(self, resource: Identity) -> datetime | None:
        """Return when the operator last noticed that a Secret of this resource was edited or deleted, or None.

        A change counts only after the `texts` method has read the changed Secret.
        """
        return self._cached[resource].edited_at

    def take_change(self, namespace: str, name: str) -> list[Identity]:
        """Handle a watch event for a Secret: mark its outdated copies in the cache as stale.

        Return the resources that use those copies. An empty `name` stands for all Secrets of the namespace.
        """
        affected = []
        for resource, cached in self._cached.items():
            if name:
                names = [name] if name in cached.copies else []
            else:
                names = [key for key in cached.copies if not namespace or key.startswith(f"{namespace}/")]
            # A copy without a version may be in the middle of a read, and its Secret may have existed until now.
            if outdated := [key for key in names if (cached.copies[key].version or None) != self._watch.version(key)]:
                self.expire(resource, outdated)
                affected.append(resource)
        return affected

    async def check(self, resource: Identity, changed: Callable[[], None]) -> None:
        """Poll the resourceVersions of a resource's cached Secrets that no watch covers.

        A changed Secret is marked as stale, and `changed` is called without waiting for the remaining Secrets. This can
        run during a reconcile.
        """
        cached = self._cached.get(resource, Cached())
        rest = iter(self.unwatched(resource))
        while batch := list(islice(rest, CHECK_BATCH)):
            if await self._expire_outdated(resource, cached, batch):
                changed()
        cached.is_checked = True

    async def catch_up(self, resource: Identity, names: Collection[str]) -> bool:
        """Check the named Secrets for changes, and mark the changed ones as stale in the cache.

        Return whether any of the named Secrets is now stale.
        """
        cached = self._cached[resource]
        await self._expire_outdated(resource, cached, names)
        return not cached.expired.keys().isdisjoint(names)

    def unwatched(self, resource: Identity) -> list[str]:
        """Return the names of a resource's cached Secrets that must be polled, because no watch covers them."""
        return [name for name in self._cached.get(resource, Cached()).copies if self._watch.version(name) is None]

    def expire(self, resource: Identity, names: Iterable[str]) -> None:
        """Mark the named Secrets of a resource as stale in the cache, so that they are read again on next use."""
        cached = self._cached[resource]
        cached.expired = dict.fromkeys(names, self._now()) | cached.expired

    def forget(self, resource: Identity) -> None:
        """Remove the Secrets that a deleted resource referred to from the cache."""
        self._cached.pop(resource, None)

    def _may_have_appeared(self, cached: Cached, name: str) -> bool:
        return name not in cached.copies or (cached.copies[name].texts is None and self._watch.version(name) != "")

    async def _expire_outdated(self, resource: Identity, cached: Cached, names: Collection[str]) -> bool:
        """Mark the named Secrets as stale in the cache if their resourceVersion has changed.

        Return whether any Secret was newly marked.
        """
        versions = await asyncio.gather(*(self._version(resource, name) for name in names))
        different = {
            name
            for name, version in zip(names, versions, strict=True)
            if name in cached.copies and cached.copies[name].version != version and name not in cached.expired
        }
        cached.expired |= dict.fromkeys(different, self._now())
        return bool(different)

    async def _version(self, resource: Identity, name: str) -> str:
        namespace, _, short = name.partition("/")
        with _missing_if_forbidden(resource, namespace):
            return await self._secrets.version_of(namespace, short, cached=True)
        return ""

    async def _read(self, resource: Identity, name: str, known: Copy) -> Copy:
        namespace, _, short = name.partition("/")
        with _missing_if_forbidden(resource, namespace):
            if known.is_large and known.version == await self._secrets.version_of(namespace, short):
                return known
            if found := await self._secrets.find(namespace, short):
                texts = secret_texts(found)
                return Copy(resource_version(found), known.texts if texts == known.texts else texts)
        return Copy()


def _missing_if_forbidden(resource: Identity, namespace: str) -> AbstractContextManager[None]:
    """Return a context manager that treats a forbidden Secret in another namespace as missing.

    It suppresses `ForbiddenError` unless `namespace` is the resource's own. Otherwise, the administrator of another
    namespace could block the resource's reconcile by revoking the operator's access.
    """
    return nullcontext() if namespace == resource[1] else suppress(ForbiddenError)
