"""Caches the Secrets that resources refer to. Each peer or user may have its own."""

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
"""Number of Secrets that a check asks for at a time, so that other requests do not queue behind a thousand."""
LARGE_BYTES = 16 << 10
"""A larger Secret, such as a password file, is transferred again only if its version has changed."""


class Copy(NamedTuple):
    """A Secret as it was last read. Both fields are empty for a missing one."""

    version: str = ""
    texts: Texts | None = None

    @property
    def is_large(self) -> bool:
        """Whether it is worth a request to find out that it is unchanged."""
        return self.texts is not None and sum(map(len, self.texts.values())) > LARGE_BYTES


@dataclass
class Cached:
    """The Secrets of one resource, by `namespace/name`."""

    copies: dict[str, Copy] = field(default_factory=dict)
    expired: dict[str, datetime] = field(default_factory=dict)
    """Those to read again, and since when."""
    edited_at: datetime | None = None
    """When the latest edit or deletion among the copies was noticed."""
    is_checked: bool = False
    """Whether a check has completed since the last verification."""


class SecretCache:
    """Reads a Secret again only if its version has changed, or if it has been expired.

    The watch reports changes. Where it does not run, `check` finds them, and a missing Secret is always read again.
    """

    def __init__(self, secrets: SecretStore, watch: SecretWatch, now: Callable[[], datetime]) -> None:
        self._secrets = secrets
        self._watch = watch
        self._now = now
        self._cached: defaultdict[Identity, Cached] = defaultdict(Cached)

    async def texts(self, resource: Identity, names: Collection[str], depth: Depth) -> dict[str, Texts]:
        """Return the values of the named Secrets that exist, by `namespace/name`.

        Unchanged values are the same objects as before. At `Depth.VERIFY`, it runs a `check` unless a poll has.
        """
        cached = self._cached[resource]
        if depth >= Depth.VERIFY:
            if not cached.is_checked:
                await self.check(resource, lambda: None)
            cached.is_checked = False
        copies = {name: cached.copies.get(name, Copy()) for name in names}
        due = [name for name in names if name in cached.expired or self._may_have_appeared(cached, name)]
        # Both come before the reads, so that a change during them expires the result.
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
        """Return when the latest edit or deletion that `texts` has returned was noticed."""
        return self._cached[resource].edited_at

    def take_change(self, namespace: str, name: str) -> list[Identity]:
        """Expire the copies that a report of the watch outdates, and return the resources that have them."""
        affected = []
        for resource, cached in self._cached.items():
            if name:
                names = [name] if name in cached.copies else []
            else:
                names = [each for each in cached.copies if not namespace or each.startswith(f"{namespace}/")]
            # One without a version may be being read, and have existed until now.
            if outdated := [
                each for each in names if (cached.copies[each].version or None) != self._watch.version(each)
            ]:
                self.expire(resource, outdated)
                affected.append(resource)
        return affected

    async def check(self, resource: Identity, changed: Callable[[], None]) -> None:
        """Expire a resource's unwatched Secrets that have another version, and call `changed` as soon as there is one.

        This can run during a reconcile.
        """
        cached = self._cached.get(resource, Cached())
        rest = iter(self.unwatched(resource))
        while batch := list(islice(rest, CHECK_BATCH)):
            if await self._expire_outdated(resource, cached, batch):
                changed()
        cached.is_checked = True

    async def catch_up(self, resource: Identity, names: Collection[str]) -> bool:
        """Expire those of the named Secrets that have another version, and return whether any of them is expired."""
        cached = self._cached[resource]
        await self._expire_outdated(resource, cached, names)
        return not cached.expired.keys().isdisjoint(names)

    def unwatched(self, resource: Identity) -> list[str]:
        """Return the Secrets that a check asks for."""
        return [name for name in self._cached.get(resource, Cached()).copies if self._watch.version(name) is None]

    def expire(self, resource: Identity, names: Iterable[str]) -> None:
        """Have `texts` read these Secrets again."""
        cached = self._cached[resource]
        cached.expired = dict.fromkeys(names, self._now()) | cached.expired

    def forget(self, resource: Identity) -> None:
        """Drop the Secrets of a deleted resource."""
        self._cached.pop(resource, None)

    def _may_have_appeared(self, cached: Cached, name: str) -> bool:
        return name not in cached.copies or (cached.copies[name].texts is None and self._watch.version(name) != "")

    async def _expire_outdated(self, resource: Identity, cached: Cached, names: Collection[str]) -> bool:
        """Expire the Secrets that have another version, and return whether any was not expired before."""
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
    """The administrator of another namespace must not be able to block a resource."""
    return nullcontext() if namespace == resource[1] else suppress(ForbiddenError)
