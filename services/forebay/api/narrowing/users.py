"""Narrows a StoreUser and its credentials."""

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
"""Returns the value of a Secret key in the user's namespace, or None."""


class UserNarrowing:
    """Narrows one user. A replaced password applies, because it admits nobody new and the old one has to end."""

    def __init__(self, previous: StoreUser, spec: Any, previous_value: Lookup, stated_value: Lookup) -> None:
        """`spec` may have any form. What is invalid stays as it was, also if `stated_value` raises `SecretError`."""
        self._previous = previous
        self._spec = spec
        self._previous_value = previous_value
        self._stated_value = stated_value
        self.secret_name = f"narrowed-{sha256(previous.metadata.name.encode()).hexdigest()[:32]}"
        """The Secret of this user alone that holds its changed values. Others may share the original Secrets."""
        self.secret: dict[str, str] = {}
        """The values that `user` has added to it."""

    def user(self, hosts: Container[str]) -> StoreUser | None:
        """Return the user with the access that it keeps in these virtual hosts; None if it is another user now."""
        before = self._previous.spec
        username = self._stated("username") or self._previous.metadata.name
        if username != self._previous.username or self._stated_store() != before.store_ref.name:
            return None
        stated = {each.virtual_host: each for each in self._stated("permissions") if each.virtual_host in hosts}
        kept = (each for each in before.permissions if each.virtual_host in stated)
        changes = {
            "permissions": tuple(common_permission(each, stated[each.virtual_host]) for each in kept),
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
        return {"tags": tags, "rabbitmq_tags": not any(each in STORE_WIDE_TAGS for each in tags)}

    def _passwords(self) -> dict[str, PasswordSource | None]:
        fields = (*FIRST_PASSWORDS, "second_password_from")
        sources = {field: getattr(self._previous.spec, field) for field in fields}
        before = {field: each and self._previous_value(each.secret_ref) for field, each in sources.items()}
        stated = {field: self._value(self._stated(field), before[field]) for field in fields}
        if all(stated[field] for field in FIRST_PASSWORDS):  # Only one is allowed.
            stated |= {field: None for field in FIRST_PASSWORDS if not before[field]}
        changes: dict[str, PasswordSource | None] = {}
        for field, value in stated.items():
            replaces = any(before[each] for each in (FIRST_PASSWORDS if field in FIRST_PASSWORDS else (field,)))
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
        previous = tuple(self._previous_value(each.secret_ref) or "" for each in before.passwords_from or ())
        fallbacks = chain(previous, repeat(""))
        texts = tuple(self._value(each, next(fallbacks)) or "" for each in stated.passwords_from or ())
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
        wanted = {"".join(each.split()) for each in _CERTIFICATE.findall(self._value(stated, previous) or "")}
        kept = [each for each in trusted if "".join(each.split()) in wanted]
        if kept == trusted:
            return before
        return AuthoritySource(secret_ref=self._keep("authority", "\n".join(kept))) if kept else None

    def _value(self, source: Source | None, previous: str | None) -> str | None:
        """Return the stated value of a source, or `previous` if that is not known."""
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
    return {implied for each in tags for implied in (each, *IMPLIED_TAGS.get(each, ()))}


@lru_cache(2)
def _common_files(previous: tuple[str, ...], stated: tuple[str, ...]) -> tuple[str, ...]:
    """Return each previous file with the devices that are still stated. Cached, because a rejection can last."""
    hashes: dict[str, str] = {}
    for text in stated:
        hashes |= parse_password_file(shorten_hashes(text)).hashes
    files = []
    for text in previous:
        before = parse_password_file(shorten_hashes(text)).hashes
        kept = {name: hashes[name] for name in before if name in hashes}
        files.append(text if kept == before else "".join(f"{name}:{hashed}\n" for name, hashed in kept.items()))
    return tuple(files)
