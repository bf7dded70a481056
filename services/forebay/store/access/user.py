"""A user of a Store: its passwords, its permissions and its MQTT clients."""

import hashlib
from base64 import b64decode
from dataclasses import dataclass, field
from functools import reduce
from hmac import compare_digest
from weakref import WeakSet

import re2

from forebay.api.narrowing.pattern_inclusion import includes
from forebay.api.queue_settings import TOPIC_EXCHANGE
from forebay.api.v1alpha1.storeuser import IMPLIED_TAGS, STORE_WIDE_TAGS, StoreUserSpec, UserLimits, UserTag
from forebay.api.v1alpha1.storeuser import Permission as HostPermission
from forebay.common.errors import UnauthenticatedError
from forebay.common.qualified_names import DEFAULT_HOST, qualify, split
from forebay.store.access.filters import Rules, TopicFilters
from forebay.store.access.fleet import Fleet
from forebay.store.access.patterns import compile_pattern, matches, with_names
from forebay.store.access.principal import Permission, Principal
from forebay.store.access.topic_access import TopicAccess

SALT_BYTES = 4
ALGORITHMS = {16: "md5", 32: "sha256", 64: "sha512"}
"""RabbitMQ's hash functions, by the size of their digest."""


@dataclass(frozen=True)
class PasswordHash:
    """The digest of a salt followed by a password."""

    salt: bytes = field(repr=False)
    digest: bytes = field(repr=False)

    @classmethod
    def of(cls, password: str) -> PasswordHash:
        """Hash a plain-text password, so that the time to compare it does not depend on the password's length."""
        return cls(b"", hashlib.sha256(password.encode()).digest())

    @classmethod
    def parse(cls, text: str) -> PasswordHash:
        """Read RabbitMQ's `password_hash`. Raises `ValueError`."""
        data = b64decode(text, validate=True)
        if len(data) - SALT_BYTES not in ALGORITHMS:
            raise ValueError("unknown digest size")
        return cls(data[:SALT_BYTES], data[SALT_BYTES:])

    def accepts(self, password: bytes) -> bool:
        """Return whether `password` matches this hash. An empty password never does."""
        digest = hashlib.new(ALGORITHMS[len(self.digest)], self.salt + password).digest()
        return compare_digest(digest, self.digest) and bool(password)


@dataclass(frozen=True)
class LoginSettings:
    """The settings of a user that can change while it stays connected."""

    passwords: tuple[PasswordHash, ...] = ()
    limits: UserLimits = field(default_factory=UserLimits)
    fleet: Fleet = field(default_factory=Fleet)

    def matching(self, password: bytes) -> PasswordHash | None:
        """Return the first of the user's password hashes that matches `password`, or None."""
        return next((hashed for hashed in self.passwords if hashed.accepts(password)), None)

    def continues(self, previous: LoginSettings) -> bool:
        """Return whether a user's clients may stay logged in when these settings replace `previous`.

        They may, unless the user had passwords and none of them is still valid.
        """
        return not previous.passwords or any(hashed in self.passwords for hashed in previous.passwords)


class User(TopicAccess):
    """The permissions and login settings of one StoreUser.

    If a configuration change takes permissions away, this object is revoked and replaced by a new one. The removal of a
    device or of a Store's virtual host is applied in place instead.
    """

    def __init__(
        self,
        name: str,
        spec: StoreUserSpec,
        login: LoginSettings,
        authorities: frozenset[bytes] = frozenset(),
        team: str = "",
        topic_name: str | None = None,
    ) -> None:
        """Compile the user's permissions. Raises `ValueError` if a pattern is too complex."""
        self.name = name
        self.spec = spec
        self.team = team
        self.login = login
        self.topic_name = name if topic_name is None else topic_name
        self.authorities = authorities
        """The CA certificates that sign the certificates of the user's devices, in DER."""
        self.revoked = False
        self._tags = {implied for tag in spec.tags for implied in (tag, *IMPLIED_TAGS.get(tag, ()))}
        self._store_wide_tags = self._tags.intersection(STORE_WIDE_TAGS if spec.rabbitmq_tags else ())
        self.hosts = {granted.virtual_host: granted for granted in spec.permissions}
        self.topics: dict[tuple[str, Permission], str] = {}
        for host, granted in self.hosts.items():
            for topic in granted.topics:
                for permission in (Permission.WRITE, Permission.READ):
                    pattern = getattr(topic, permission).replace("{vhost}", re2.escape(host))
                    self.topics[qualify(host, topic.exchange), permission] = pattern
                    compile_pattern(with_names(pattern, name, ""))
            for permission in Permission:
                compile_pattern(getattr(granted, permission))
        self._common_rules = {
            host: reduce(Rules.plus, (rule for rule in granted.mqtt if rule.usernames is None), Rules())
            for host, granted in self.hosts.items()
            if granted.mqtt
        }
        self.clients = WeakSet[MqttClient]()
        super().__init__(self.topics)

    def _build_filters(self) -> dict[str, TopicFilters]:
        return self.filters_of(self.name, "")

    def includes(self, previous: User) -> bool:
        """Return whether this version of a user is certain to have all the access that the version `previous` had.

        If so, the user's existing connections can stay open. Any change to the CAs of the user's devices counts as a
        loss of access.
        """
        if (self.authorities, self.team) != (previous.authorities, previous.team):
            return False
        new, old = self.spec, previous.spec
        return (
            self.login.continues(previous.login)
            and new.loopback_only <= old.loopback_only
            and self._tags >= previous._tags
            and self._store_wide_tags >= previous._store_wide_tags
            and self.login.fleet.entry(self.name).includes(previous.login.fleet.entry(self.name))
            and all(self._includes_host(previous, granted) for granted in old.permissions)
        )

    def _includes_host(self, previous: User, granted: HostPermission) -> bool:
        host = granted.virtual_host
        if (present := self.hosts.get(host)) is None:
            return False
        if not all(includes(getattr(present, kind), getattr(granted, kind)) for kind in Permission):
            return False
        used = [
            (exchange, permission)
            for exchange, permission in self.topics
            if split(exchange)[0] == host and previous.may(permission, exchange)
        ]
        if not all(includes(self._topic_pattern(*key), previous._topic_pattern(*key)) for key in used):
            return False
        rules, earlier = self._common_rules.get(host), previous._common_rules.get(host)
        if rules is not None and earlier is not None:
            return rules.includes(earlier)
        # MQTT rules give access to the exchange, and restrict it.
        shared = qualify(host, TOPIC_EXCHANGE)
        if rules is not None:
            return not (previous.may(Permission.READ, shared) or previous.may(Permission.WRITE, shared))
        return earlier is None or (self.may(Permission.READ, shared) and self.may(Permission.WRITE, shared))

    def _topic_pattern(self, exchange: str, permission: Permission) -> str:
        name = self.topic_name if split(exchange)[1] == TOPIC_EXCHANGE else self.name
        return self.topics.get((exchange, permission), ".*").replace("{username}", with_names("{username}", name, ""))

    def update(self, login: LoginSettings, hosts: set[str], wider: User | None = None) -> None:
        """Update this user in place, after a configuration change that takes no permission away.

        `wider` has the user's new permissions, if they have changed. `hosts` are the existing virtual hosts. The user
        loses access to any host that is not among them.
        """
        has_changed = wider is not None or login.fleet.rules != self.login.fleet.rules
        self.login = login
        if wider:
            self.spec = wider.spec
            self._tags = wider._tags
            self._store_wide_tags = wider._store_wide_tags
            self.topics = wider.topics
            self.topic_name = wider.topic_name
            self._common_rules = wider._common_rules
        before = self.hosts.keys()
        # The queues of a removed virtual host remain.
        self.hosts = {entry.virtual_host: entry for entry in self.spec.permissions if entry.virtual_host in hosts}
        if has_changed or self.hosts.keys() != before:
            self.revision += 1
            for principal in (self, *self.clients):
                principal.set_topics(self.topics, self.topic_name)

    def filters_of(self, name: str, client_id: str) -> dict[str, TopicFilters]:
        """Return the MQTT filters for a login or device name, by exchange."""
        own = self.login.fleet.rules.get(name, {})
        return {
            qualify(host, TOPIC_EXCHANGE): TopicFilters((own.get(host, Rules()), common), name, client_id)
            for host, common in self._common_rules.items()
        }

    @property
    def has_mqtt_rules(self) -> bool:
        """Whether the user has MQTT rules, so that the allowed topics can depend on the client ID."""
        return bool(self._common_rules)

    def for_client(self, client_id: str) -> Principal:
        """Return the principal that applies when the caller connects as the MQTT client with this ID."""
        return MqttClient(self, "", client_id) if self._common_rules else self

    @property
    def default_host(self) -> str:
        """The virtual host to use when the client does not specify one.

        It is `/` if the user has access to it. Otherwise it is the first host in the user's permissions.
        """
        return DEFAULT_HOST if DEFAULT_HOST in self.hosts else next(iter(self.hosts), DEFAULT_HOST)

    def check_device(self, device: str) -> None:
        """Raise `UnauthenticatedError` if this device of the user has been revoked."""
        if device in self.login.fleet.revoked:
            problem = f"the device {device!r} is in spec.devices.revoked of the user {self.name!r}"
            raise UnauthenticatedError(problem, reason="DEVICE_REVOKED")

    def has_device(self, device: str) -> bool:
        """Return whether a device is still one of this user's devices."""
        fleet = self.login.fleet
        return device not in fleet.revoked and (bool(self.authorities) or device in fleet.passwords)

    def revoke(self) -> None:
        """Deny access to every virtual host from now on, also to operations that have already started."""
        self.revoked = True
        self.hosts = {}
        self._store_wide_tags = set()

    def may(self, permission: Permission, resource: str) -> bool:
        """Return whether the caller has a permission on the queue or exchange with this qualified name."""
        host, name = split(resource)
        granted = self.hosts.get(host)
        if resource in self._filters and permission is not Permission.CONFIGURE:
            return granted is not None
        return granted is not None and matches(getattr(granted, permission), name)

    def only_watches(self, host: str) -> bool:
        """Return whether the user may list a virtual host's objects, but has no configure, write or read permission.

        Such a user needs no capacity to be reserved for that host.
        """
        granted = self.hosts[host]
        return self.may_list(host) and {granted.configure, granted.write, granted.read} <= {"", "^$"}

    def may_enter(self, host: str) -> bool:
        """Return whether the caller has access to a virtual host."""
        return host in self.hosts

    def may_manage(self, tag: UserTag) -> bool:
        """Return whether the user may call the management API routes for which RabbitMQ requires this tag.

        A user whose spec does not set `rabbitmqTags` may call every route. Its permissions and tags still limit what
        the responses show.
        """
        return tag in self._tags or not self.spec.rabbitmq_tags

    def may_list(self, host: str) -> bool:
        """Return whether the caller may list all queues, exchanges, consumers and policies of a virtual host."""
        return self._has_tag(UserTag.MANAGEMENT, host) or self.administers_store

    def may_monitor(self, host: str) -> bool:
        """Return whether the caller may see the totals and all connections of a virtual host."""
        return self._has_tag(UserTag.MONITORING, host)

    def _has_tag(self, tag: UserTag, host: str) -> bool:
        return tag in (self._tags if host in self.hosts else self._store_wide_tags)

    @property
    def administers_store(self) -> bool:
        """Whether the caller administers all virtual hosts and users."""
        return UserTag.ADMINISTRATOR in self._store_wide_tags

    @property
    def may_impersonate(self) -> bool:
        """Whether the caller may publish messages that name another user as their sender."""
        return UserTag.IMPERSONATOR in self.spec.tags

    def may_administer(self, host: str) -> bool:
        """Return whether the caller may close the connections of other users in a virtual host."""
        return self._has_tag(UserTag.ADMINISTRATOR, host)

    def has_full_access(self, host: str) -> bool:
        """Return whether the caller administers a virtual host, and may read and write all of its messages."""
        granted = self.hosts.get(host)
        if granted is None or granted.topics or granted.mqtt or not self.may_administer(host):
            return False
        return includes(granted.read, ".*") and includes(granted.write, ".*")


class MqttClient(TopicAccess):
    """The permissions of one MQTT client or device that logs in as a user.

    They are the user's permissions, with placeholders such as `{device}` filled in for this client.
    """

    def __init__(self, user: User, device: str, client_id: str = "") -> None:
        super().__init__(user.topics)
        self.name = user.name
        self.device = device
        self.team = user.team
        self.topic_name = user.topic_name
        self._user = user
        self._client_id = client_id
        user.clients.add(self)

    def _build_filters(self) -> dict[str, TopicFilters]:
        return self._user.filters_of(self.device or self.name, self._client_id)

    @property
    def default_host(self) -> str:
        """The virtual host of a client that names none."""
        return self._user.default_host

    def may_enter(self, host: str) -> bool:
        """Return whether the caller has access to a virtual host."""
        return self._user.may_enter(host)

    def may(self, permission: Permission, resource: str) -> bool:
        """Return whether the caller has a permission on the queue or exchange with this qualified name."""
        return (not self.device or self._user.has_device(self.device)) and self._user.may(permission, resource)

    def for_client(self, client_id: str) -> Principal:
        """Return the principal that applies when the caller connects as the MQTT client with this ID."""
        return MqttClient(self._user, self.device, client_id) if self._user.has_mqtt_rules else self
