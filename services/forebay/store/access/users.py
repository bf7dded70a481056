"""Reads the users and virtual hosts of a Store from its configuration.

An invalid user has no access. An error in a password file or in the second password affects only those credentials.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from forebay.api import read_objects
from forebay.api.password_file import PasswordFile, parse_password_file
from forebay.api.secrets import trimmed_password
from forebay.api.store_names import team_of
from forebay.api.v1alpha1 import Store, StoreUser
from forebay.api.v1alpha1.peer_settings import PasswordSource
from forebay.api.v1alpha1.storeuser import MqttRule, Permission
from forebay.common.errors import FieldError, FieldViolation
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.runtime.base_service import NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.access import USER_DOMAIN, without_series
from forebay.runtime.security.peer_certificates import der_certificates
from forebay.store.access.fleet import Fleet
from forebay.store.access.topic_access import name_in_address
from forebay.store.access.user import LoginSettings, PasswordHash, User

KIND = "StoreUser"
LIVE_FIELDS = ("devices", "password_from", "password_hash_from", "second_password_from", "certificate_name", "limits")
"""The fields of a StoreUser's spec whose change does not by itself close the user's connections.

A connection is still closed if, for example, the password, certificate or device with which it logged in is removed.
"""


@dataclass
class Users:
    """The users and virtual hosts of one configuration."""

    by_name: dict[str, User] = field(default_factory=dict)
    by_certificate: dict[str, User | None] = field(default_factory=dict)
    """The users by certificate name. The value is None for the certificate of an invalid user."""
    reissued: dict[str, str] = field(default_factory=dict)
    """The names of the users with a certificate of the operator, by `without_series` of the name in it."""
    by_authority: dict[bytes, User] = field(default_factory=dict)
    """The users whose devices log in with certificates, by the CA certificate (DER) that signs those."""
    by_device: dict[str, User] = field(default_factory=dict)
    """The users that have password files, by each device name in those files."""
    logins: dict[str, LoginSettings] = field(default_factory=dict)
    """The login settings, such as password hashes, by user name.

    They are copied to the `User` objects when this configuration is applied.
    """
    widened: dict[str, User] = field(default_factory=dict)
    """The new versions of those users whose configuration change takes no access away, by user name.

    The existing `User` objects stay in `by_name`, and copy the new permissions when the configuration is applied.
    """
    configured: set[str] = field(default_factory=set)
    """All login names, also those of invalid users."""
    hosts: set[str] = field(default_factory=lambda: {DEFAULT_HOST})
    serves_mqtt: bool = False
    violations: dict[str, FieldViolation] = field(default_factory=dict)
    """The configuration errors, by the name of the StoreUser resource."""
    files: dict[str, PasswordFile] = field(default_factory=dict, repr=False)
    """Cache of parsed password files, by their text. Parsing them all at each change would stall the Store."""

    def named_by(self, names: Iterable[str]) -> set[User | None]:
        """Return the users that a client certificate with these names identifies.

        The set contains None if a name belongs to a user with an invalid configuration.
        """
        return {self.by_certificate[name] for name in names if name in self.by_certificate}

    def updated(
        self, document: ConfigDocument, store: NamespacedName, check_certificate: Callable[[str], None]
    ) -> Users:
        """Return the `Users` that a newer configuration document defines.

        A user that loses no access normally keeps its existing `User` object. The callback `check_certificate` is given
        a user's certificate name, and must raise `FieldError` if that name is not allowed.
        """
        users, valid = Users(), []
        for manifest, reading in zip(document.manifests, read_objects(document.manifests), strict=True):
            resource = None if reading.violations else reading.resource
            if reading.identity == ("Store", *store):
                stated = _stated_hosts(manifest, self.hosts)
                users.hosts |= stated if isinstance(resource, Store) else stated & self.hosts
                users.serves_mqtt = (
                    resource.spec.listeners.serve_mqtt if isinstance(resource, Store) else self.serves_mqtt
                )
            elif reading.kind == KIND:
                with suppress(KeyError, TypeError):
                    if (reading.namespace, manifest["spec"]["storeRef"]["name"]) == store:
                        users.configured.add(str(manifest["spec"].get("username") or reading.identity[2]))
                        valid += [resource] if isinstance(resource, StoreUser) else []
                        users.by_certificate[manifest["spec"]["certificateName"]] = None
        counts = Counter(key for resource in valid for key in _unique_fields(resource))
        # Of two fleets with one authority, the one that is already served keeps it.
        for owner in sorted(valid, key=lambda owner: not self._has_fleet(owner.username)):
            try:
                if shared := next((key for key in _unique_fields(owner) if counts[key] > 1), None):
                    raise FieldError(shared[0], f"another StoreUser has {shared[1]!r} too: change or remove one")
                fleet = Fleet.read(owner, document, partial(users._parsed, earlier=self))
                login = LoginSettings(users._passwords(owner, document), owner.spec.limits, fleet)
                version = self._user(owner, login, _authorities(owner, document), serves_mqtt=users.serves_mqtt)
                user = self._continued(version)
                if not user.authorities.isdisjoint(users.by_authority):
                    raise FieldError("spec.devices.caFrom", "another StoreUser has this authority: use one per fleet")
                if name := owner.spec.certificate_name:
                    check_certificate(name)
                    users.by_certificate[name] = user
                    users.reissued |= {without_series(name): user.name} if name.endswith(USER_DOMAIN) else {}
                users.by_name[user.name] = user
                users.logins[user.name] = login
                users.widened |= {} if version is user else {user.name: version}
                users.by_authority |= dict.fromkeys(user.authorities, user)
            except FieldError as error:
                users.violations[owner.metadata.name] = error.violation
        users._index_devices(self.by_device)
        users._report_fleets(valid)
        return users

    def _parsed(self, text: str, earlier: Users) -> PasswordFile:
        self.files[text] = earlier.files.get(text) or parse_password_file(text)
        return self.files[text]

    def _report_fleets(self, resources: Iterable[StoreUser]) -> None:
        for resource in resources:
            if resource.username in self.logins and (violation := self.logins[resource.username].fleet.violation):
                self.violations.setdefault(resource.metadata.name, violation)

    def _index_devices(self, previous: dict[str, User]) -> None:
        """Fill `by_device`, which maps the login name of each device to the user that it belongs to.

        Several users may list the same name. If a user is itself called by that name and has a password, no device gets
        the name. Otherwise, the user that had the device in `previous` keeps it.
        """
        for device, user in previous.items():
            if user.name in self.logins and device in self.logins[user.name].fleet.passwords:
                self.by_device[device] = self.by_name[user.name]
        for name, login in self.logins.items():
            for device in list(login.fleet.passwords):
                if device in self.logins and self.logins[device].passwords:
                    self.by_device.pop(device, None)
                    login.fleet.give_up(device, device)
                elif (owner := self.by_device.setdefault(device, self.by_name[name])).name != name:
                    login.fleet.give_up(device, owner.name)

    def _passwords(self, user: StoreUser, document: ConfigDocument) -> tuple[PasswordHash, ...]:
        spec = user.spec
        found = []
        if spec.password_from:
            found.append(_password(user, document, spec.password_from, "passwordFrom"))
        if spec.password_hash_from:
            found.append(_password(user, document, spec.password_hash_from, "passwordHashFrom"))
        if spec.second_password_from:
            try:
                found.append(_password(user, document, spec.second_password_from, "secondPasswordFrom"))
            except FieldError as error:  # Deleting the old Secret too early must not lock out the new password.
                self.violations[user.metadata.name] = error.violation
        return tuple(found)

    def _continued(self, version: User) -> User:
        """Return the `User` object to use after a user's configuration has changed to `version`.

        That is the existing object if the change is certain to take no access away, and otherwise `version`.
        """
        known = self.by_name.get(version.name)
        return known if known and (version is known or version.includes(known)) else version

    def _has_fleet(self, name: str) -> bool:
        return name in self.by_name and bool(self.by_name[name].authorities)

    def _user(
        self, resource: StoreUser, login: LoginSettings, authorities: frozenset[bytes], *, serves_mqtt: bool
    ) -> User:
        permissions = tuple(map(_without_named_rules, resource.spec.permissions))
        spec = resource.spec.model_copy(update=dict.fromkeys(LIVE_FIELDS) | {"permissions": permissions})
        team = team_of(resource.metadata.name)
        # Without MQTT, a name is inserted as it is, like in RabbitMQ.
        has_patterns = any("{username}" in topic.write + topic.read for host in permissions for topic in host.topics)
        topic_name = name_in_address(resource.username) if serves_mqtt and has_patterns else resource.username
        known = self.by_name.get(resource.username)
        if (
            known
            and (known.spec, known.authorities, known.team, known.topic_name) == (spec, authorities, team, topic_name)
            and login.continues(known.login)
            and login.fleet.rules.get(known.name) == known.login.fleet.rules.get(known.name)
        ):
            return known
        try:
            return User(resource.username, spec, login, authorities, team, topic_name)
        except ValueError as error:
            raise FieldError("spec.permissions", str(error)) from None


def _without_named_rules(granted: Permission) -> Permission:
    """Return a copy of a permission without the MQTT rules for specific user or device names.

    Those rules are kept in `Fleet` instead. If no rule is left, the copy gets an empty one, because a permission
    without any MQTT rule would not restrict topics.
    """
    common = tuple(rule for rule in granted.mqtt if rule.usernames is None)
    return granted.model_copy(update={"mqtt": common or (MqttRule(),)}) if granted.mqtt else granted


def _stated_hosts(manifest: dict[str, Any], default: set[str]) -> set[str]:
    """Return the virtual host names in a Store's unvalidated manifest, or `default` if it is malformed.

    The manifest is read directly, so that removing a virtual host takes effect even if another field is invalid.
    """
    with suppress(AttributeError, KeyError, TypeError):
        return {host["name"] for host in manifest.get("spec", {}).get("virtualHosts") or ()}
    return default


def _unique_fields(user: StoreUser) -> list[tuple[str, str]]:
    fields = ("spec.username", user.username), ("spec.certificateName", user.spec.certificate_name)
    return [(path, value) for path, value in fields if value]


def _authorities(user: StoreUser, document: ConfigDocument) -> frozenset[bytes]:
    if user.spec.devices is None or user.spec.devices.ca_from is None:
        return frozenset()
    secret, path = user.spec.devices.ca_from.secret_ref, "spec.devices.caFrom.secretRef"
    try:
        return der_certificates(
            document.referenced(user.metadata.namespace, secret.name, secret.key, path).reveal().encode()
        )
    except ValueError:
        raise FieldError(path, "expected PEM certificates: fix the Secret") from None


def _password(user: StoreUser, document: ConfigDocument, source: PasswordSource, field_name: str) -> PasswordHash:
    path = f"spec.{field_name}.secretRef"
    value = document.referenced(user.metadata.namespace, source.secret_ref.name, source.secret_ref.key, path)
    text = trimmed_password(value.reveal())
    if not text or "\0" in text:
        raise FieldError(path, "the value is empty or contains a zero byte: fix the Secret")
    try:
        return PasswordHash.parse(text) if field_name == "passwordHashFrom" else PasswordHash.of(text)
    except ValueError:
        raise FieldError(path, "expected RabbitMQ's salted SHA-256, SHA-512 or MD5 hash, in base64") from None
