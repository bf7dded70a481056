"""Computes a StoreUser's logins and rights while a configuration change is rejected or paused.

The user keeps only what both the old and the new settings allow.
"""

import re
from collections.abc import Callable, Container
from functools import lru_cache
from hashlib import sha256
from itertools import chain, repeat
from typing import Any

from forebay.api.errors import SecretError
from forebay.api.narrowing.permissions import common_permission
from forebay.api.narrowing.stated import stated_field
from forebay.api.password_file import parse_password_file, shorten_hashes
from forebay.api.v1alpha1 import SecretReference, StoreUser
from forebay.api.v1alpha1.peer_settings import PasswordSource
from forebay.api.v1alpha1.storeuser import (
    IMPLIED_TAGS,
    MAX_REVOKED,
    STORE_WIDE_TAGS,
    AuthoritySource,
    Devices,
    PasswordFileSource,
    StoreUserSpec,
    UserTag,
)

FIRST_PASSWORDS = ("password_from", "password_hash_from")
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")

Source = PasswordSource | PasswordFileSource | AuthoritySource
Lookup = Callable[[SecretReference], str | None]
"""A function that returns the value of a Secret key in a StoreUser's namespace, or None if it is missing."""


class UserNarrowing:
    """Removes from a StoreUser the access that a rejected change of that user would have removed.

    A changed password takes effect too, because the old password must stop working and no new user is admitted.
    """

    def __init__(self, previous: StoreUser, spec: Any, previous_value: Lookup, stated_value: Lookup) -> None:
        """Prepare to restrict the running user `previous` according to a new, possibly invalid `spec`.

        The two lookups read the previous and the new values of Secrets. A field keeps its previous value if it is
        invalid, or if `stated_value` raises `SecretError` for it.
        """
        self._previous = previous
        self._spec = spec
        self._previous_value = previous_value
        self._stated_value = stated_value
        self.secret_name = f"narrowed-{sha256(previous.metadata.name.encode()).hexdigest()[:32]}"
        """The name of a generated Secret that holds this user's changed credentials.

        The original Secrets are not modified, because other users may share them.
        """
        self.secret: dict[str, str] = {}
        """The content of the generated Secret that holds this user's changed credentials, by key."""

    def user(self, hosts: Container[str]) -> StoreUser | None:
        """Return the user with only the access that both its previous and its new spec allow.

        `hosts` are the virtual hosts in which it may keep permissions. Returns None if the new spec has another login
        name or Store.
        """
        before = self._previous.spec
        username = self._stated("username") or self._previous.metadata.name
        if username != self._previous.username or self._stated_store() != before.store_ref.name:
            return None
        stated = {grant.virtual_host: grant for grant in self._stated("permissions") if grant.virtual_host in hosts}
        kept = (grant for grant in before.permissions if grant.virtual_host in stated)
        changes = {
            "permissions": tuple(common_permission(grant, stated[grant.virtual_host]) for grant in kept),
            "loopback_only": before.loopback_only or self._stated("loopback_only"),
            **self._tags(),
            **self._passwords(),
        }
        if self._stated("certificate_name") != before.certificate_name:
            changes["certificate_name"] = None
        if before.devices:
            changes["devices"] = self._devices(before.devices, self._stated("devices"))
        changes = {name: value for name, value in changes.items() if value != getattr(before, name)}
        return self._previous.model_copy(update={"spec": before.model_copy(update=changes)})

    def _stated(self, name: str) -> Any:
        return stated_field(StoreUserSpec, self._spec, name, getattr(self._previous.spec, name))

    def _stated_store(self) -> str:
        is_stated = isinstance(self._spec, dict) and "storeRef" in self._spec
        return str((self._stated("store_ref") if is_stated else self._previous.spec.store_ref).name)

    def _tags(self) -> dict[str, Any]:
        before = self._previous.spec
        tags = before.tags
        if not _implied(self._stated("tags")).issuperset(tags):
            tags = tuple(sorted(_implied(tags) & _implied(self._stated("tags"))))
        if self._stated("rabbitmq_tags") == before.rabbitmq_tags:
            return {"tags": tags}
        # It widens the tags that can cover the whole Store, and restricts a user without those.
        return {"tags": tags, "rabbitmq_tags": not any(tag in STORE_WIDE_TAGS for tag in tags)}

    def _passwords(self) -> dict[str, PasswordSource | None]:
        fields = (*FIRST_PASSWORDS, "second_password_from")
        sources = {field: getattr(self._previous.spec, field) for field in fields}
        before = {field: source and self._previous_value(source.secret_ref) for field, source in sources.items()}
        stated = {field: self._value(self._stated(field), before[field]) for field in fields}
        if all(stated[field] for field in FIRST_PASSWORDS):  # Only one is allowed.
            stated |= {field: None for field in FIRST_PASSWORDS if not before[field]}
        changes: dict[str, PasswordSource | None] = {}
        for field, value in stated.items():
            replaces = any(before[name] for name in (FIRST_PASSWORDS if field in FIRST_PASSWORDS else (field,)))
            if value is None or not (replaces or value in before.values()):
                changes[field] = None
            elif value != before[field]:
                changes[field] = PasswordSource(secret_ref=self._keep(field, value))
        return changes

    def _devices(self, before: Devices, stated: Devices | None) -> Devices | None:
        if stated is None:
            return None
        revoked = tuple(dict.fromkeys(before.revoked + stated.revoked))
        files = self._password_files(before, stated)
        authority = self._authority(before.ca_from, stated.ca_from)
        if len(revoked) > MAX_REVOKED or not (files or authority):
            return None
        return before.model_copy(update={"revoked": revoked, "passwords_from": files, "ca_from": authority})

    def _password_files(self, before: Devices, stated: Devices) -> tuple[PasswordFileSource, ...] | None:
        previous = tuple(self._previous_value(source.secret_ref) or "" for source in before.passwords_from or ())
        fallbacks = chain(previous, repeat(""))
        texts = tuple(self._value(source, next(fallbacks)) or "" for source in stated.passwords_from or ())
        if previous == texts:
            return before.passwords_from
        files = []
        for number, source in enumerate(before.passwords_from or ()):
            text = _common_files(previous, texts)[number]
            is_same = text == previous[number]
            files.append(source if is_same else PasswordFileSource(secret_ref=self._keep(f"passwords-{number}", text)))
        return tuple(files) or None

    def _authority(self, before: AuthoritySource | None, stated: AuthoritySource | None) -> AuthoritySource | None:
        if before is None or stated is None:
            return None
        previous = self._previous_value(before.secret_ref) or ""
        trusted = _CERTIFICATE.findall(previous)
        wanted = {"".join(pem.split()) for pem in _CERTIFICATE.findall(self._value(stated, previous) or "")}
        kept = [pem for pem in trusted if "".join(pem.split()) in wanted]
        if kept == trusted:
            return before
        return AuthoritySource(secret_ref=self._keep("authority", "\n".join(kept))) if kept else None

    def _value(self, source: Source | None, previous: str | None) -> str | None:
        """Return the new value of a Secret reference, or `previous` if the new value cannot be read."""
        if source is None:
            return None
        try:
            return previous if source.secret_ref.name == self.secret_name else self._stated_value(source.secret_ref)
        except SecretError:
            return previous

    def _keep(self, key: str, value: str) -> SecretReference:
        self.secret[key] = value
        return SecretReference(name=self.secret_name, key=key)


def _implied(tags: tuple[UserTag, ...]) -> set[UserTag]:
    return {implied for tag in tags for implied in (tag, *IMPLIED_TAGS.get(tag, ()))}


@lru_cache(2)
def _common_files(previous: tuple[str, ...], stated: tuple[str, ...]) -> tuple[str, ...]:
    """Return the previous password files, reduced to the devices that the new files still list.

    Those devices get their new hashes. The result is cached, because a change can stay rejected for a long time.
    """
    hashes: dict[str, str] = {}
    for text in stated:
        hashes |= parse_password_file(shorten_hashes(text)).hashes
    files = []
    for text in previous:
        before = parse_password_file(shorten_hashes(text)).hashes
        kept = {name: hashes[name] for name in before if name in hashes}
        files.append(text if kept == before else "".join(f"{name}:{hashed}\n" for name, hashed in kept.items()))
    return tuple(files)
