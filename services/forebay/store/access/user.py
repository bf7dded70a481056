"""A user of a Store: its password and its permissions."""

import hashlib
from base64 import b64decode
from dataclasses import dataclass, field
from functools import lru_cache
from hmac import compare_digest
from typing import Any

import re2

from forebay.api.v1alpha1.storeuser import StoreUserSpec, UserLimits, UserTag
from forebay.runtime.errors import UnauthenticatedError
from forebay.store.access.principal import Permission, Principal
from forebay.util.qualified_names import DEFAULT_HOST, qualify, split

DEVICE = r"[^\x00-\x{10FFFF}]"
"""Stands for `{device}` in a pattern. It matches nothing, until a device puts its name there."""
SALT_BYTES = 4
ALGORITHMS = {16: "md5", 32: "sha256", 64: "sha512"}
"""RabbitMQ's hash functions, by the size of their digest."""
CACHED_PATTERNS, CACHED_MATCHES = 512, 4096
PATTERN_BYTES = 256 << 10
"""Memory that one compiled pattern may use."""


@dataclass(frozen=True)
class PasswordHash:
    """The digest of a salt followed by a password."""

    salt: bytes = field(repr=False)
    digest: bytes = field(repr=False)

    @classmethod
    def of(cls, password: str) -> "PasswordHash":
        """Hash a password, so that the time of a comparison does not depend on its length."""
        return cls(b"", hashlib.sha256(password.encode()).digest())

    @classmethod
    def parse(cls, text: str) -> "PasswordHash":
        """Read RabbitMQ's `password_hash`. Raises `ValueError`."""
        data = b64decode(text, validate=True)
        if len(data) - SALT_BYTES not in ALGORITHMS:
            raise ValueError("unknown digest size")
        return cls(data[:SALT_BYTES], data[SALT_BYTES:])

    def accepts(self, password: bytes) -> bool:
        """Return whether this is the password. An empty one never is."""
        digest = hashlib.new(ALGORITHMS[len(self.digest)], self.salt + password).digest()
        return compare_digest(digest, self.digest) and bool(password)


@dataclass(frozen=True)
class LoginSettings:
    """The settings of a user that can change while it stays connected."""

    passwords: tuple[PasswordHash, ...] = ()
    limits: UserLimits = field(default_factory=UserLimits)

    def matching(self, password: bytes) -> PasswordHash | None:
        """Return the hash that accepts a password."""
        return next((each for each in self.passwords if each.accepts(password)), None)

    def continues(self, previous: "LoginSettings") -> bool:
        """Return False if all passwords were replaced at once, which ends every login."""
        return not previous.passwords or any(each in self.passwords for each in previous.passwords)


class User(Principal):
    """One version of a StoreUser. A change other than of `login` revokes it, and creates another."""

    restricted = True

    def __init__(
        self,
        name: str,
        spec: StoreUserSpec,
        login: LoginSettings,
        authorities: frozenset[bytes] = frozenset(),
        team: str = "",
    ) -> None:
        """Raises `ValueError` if a pattern is too complex."""
        self.name = name
        self.spec = spec
        self.team = team
        self.login = login
        self.authorities = authorities
        """The CA certificates of its fleet, in DER."""
        self.revoked_devices: frozenset[str] = frozenset()
        self.revoked = False
        self.hosts = {each.virtual_host: each for each in spec.permissions}
        self.topics: dict[tuple[str, Permission], str] = {}
        for host, granted in self.hosts.items():
            for topic in granted.topics:
                for permission in (Permission.WRITE, Permission.READ):
                    pattern = getattr(topic, permission).replace("{username}", re2.escape(name))
                    pattern = pattern.replace("{vhost}", re2.escape(host)).replace("{device}", DEVICE)
                    self.topics[qualify(host, topic.exchange), permission] = pattern
                    compile_pattern(pattern)
            for permission in Permission:
                compile_pattern(getattr(granted, permission))

    @property
    def default_host(self) -> str:
        """See `Principal`. It is the first one of the permissions, unless those include `/`."""
        return DEFAULT_HOST if DEFAULT_HOST in self.hosts else next(iter(self.hosts), DEFAULT_HOST)

    def limit_to(self, hosts: set[str]) -> None:
        """Keep only the permissions in these virtual hosts, because the queues of a removed one remain."""
        self.hosts = {each.virtual_host: each for each in self.spec.permissions if each.virtual_host in hosts}

    def check_device(self, device: str) -> None:
        """Raise `UnauthenticatedError` if a device of its fleet is revoked."""
        if device in self.revoked_devices:
            problem = f"the device {device!r} is in spec.devices.revoked of the user {self.name!r}"
            raise UnauthenticatedError(problem, reason="DEVICE_REVOKED")

    def revoke(self) -> None:
        """Deny everything from now on, also to operations that have already started."""
        self.revoked, self.hosts = True, {}

    def may(self, permission: Permission, resource: str) -> bool:
        """See `Principal`."""
        host, name = split(resource)
        granted = self.hosts.get(host)
        return granted is not None and matches(getattr(granted, permission), name)

    def may_enter(self, host: str) -> bool:
        """See `Principal`."""
        return host in self.hosts

    def may_monitor(self, host: str) -> bool:
        """See `Principal`."""
        return bool(self.spec.tags) and host in self.hosts

    def may_administer(self, host: str) -> bool:
        """See `Principal`."""
        return UserTag.ADMINISTRATOR in self.spec.tags and host in self.hosts

    def may_forward_to(self, exchange: str) -> bool:
        """See `Principal`."""
        return self.topics.get((exchange, Permission.WRITE), ".*") in (".*", "^.*", "^.*$")

    def may_use_topic(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        """See `Principal`."""
        pattern = self.topics.get((exchange, permission))
        return pattern is None or matches(pattern, routing_key)


@lru_cache(CACHED_PATTERNS)
def compile_pattern(pattern: str) -> Any:
    """Compile a regular expression that searches bytes in linear time. Raises `ValueError`."""
    options = re2.Options()
    options.log_errors, options.never_capture, options.max_mem = False, True, PATTERN_BYTES
    try:
        return re2.compile(pattern.encode(), options)
    except re2.error:
        raise ValueError(f"the pattern {pattern!r} is not in RE2 syntax, or too complex: simplify it") from None


def compile_once(pattern: str) -> Any:
    """Like `compile_pattern`, for a client's pattern, which must not occupy this module's cache or that of RE2."""
    compiled = compile_pattern.__wrapped__(pattern)
    re2.purge()
    return compiled


def _search(pattern: str, text: str) -> bool:
    return bool(pattern) and compile_pattern(pattern).search(text.encode(errors="replace")) is not None


_cached_search = lru_cache(CACHED_MATCHES)(_search)


def matches(pattern: str, text: str) -> bool:
    """Return whether a permission's pattern occurs in a name."""
    # A name that is too long to be valid must not fill the cache.
    return pattern == ".*" or (_cached_search if len(text) <= 255 else _search)(pattern, text)
