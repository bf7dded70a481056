"""The per-device settings of a StoreUser. Changing them affects only the devices concerned."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.api.password_file import PasswordFile
from forebay.api.v1alpha1 import StoreUser
from forebay.common.errors import FieldError, FieldViolation
from forebay.runtime.config.document import ConfigDocument
from forebay.store.access.filters import Rules

PASSWORDS = "spec.devices.passwordsFrom"
_NO_RULES: Mapping[str, Rules] = {}


class DeviceEntry(NamedTuple):
    """The password hash of one user or device name, and its MQTT topic permissions by virtual host."""

    password: str | None = None
    rules: Mapping[str, Rules] = _NO_RULES

    def includes(self, previous: DeviceEntry) -> bool:
        """Return whether this entry has the same password as `previous`, and MQTT rules that allow at least as much."""
        return self.password == previous.password and all(
            self.rules.get(host, Rules()).includes(previous.rules.get(host, Rules()))
            for host in {*self.rules, *previous.rules}
        )


NO_ENTRY = DeviceEntry()


@dataclass
class Fleet:
    """The devices that log in as one user, with their passwords and MQTT rules, in one version of the configuration."""

    revoked: frozenset[str] = frozenset()
    passwords: dict[str, str] = field(default_factory=dict, repr=False)
    """The password hash of each device, by device name."""
    rules: dict[str, dict[str, Rules]] = field(default_factory=dict)
    """The MQTT rules that apply to specific user or device names, by name and virtual host."""
    violation: FieldViolation | None = None
    """The first error found in the configuration of the user's devices, or None.

    The error keeps only the affected devices from logging in.
    """

    @classmethod
    def read(cls, user: StoreUser, document: ConfigDocument, parse: Callable[[str], PasswordFile]) -> Fleet:
        """Build a StoreUser's device settings from its MQTT rules and password files.

        `parse` is called to parse the text of each password file.
        """
        fleet = cls()
        for granted in user.spec.permissions:
            for rule in granted.mqtt:
                for name in rule.usernames or ():
                    by_host = fleet.rules.setdefault(name, {})
                    by_host[granted.virtual_host] = by_host.get(granted.virtual_host, Rules()).plus(rule)
        if devices := user.spec.devices:
            fleet.revoked = frozenset(devices.revoked)
            for source in devices.passwords_from or ():
                secret = source.secret_ref
                try:
                    text = document.referenced(user.metadata.namespace, secret.name, secret.key, PASSWORDS).reveal()
                    fleet._add_file(parse(text), secret.name, secret.key)
                except FieldError as error:
                    fleet.violation = fleet.violation or error.violation
        return fleet

    def _add_file(self, file: PasswordFile, secret: str, key: str) -> None:
        self.passwords |= file.hashes
        if file.problems:
            number, problem = file.problems[0]
            raise FieldError(PASSWORDS, f"line {number} of {key} in Secret {secret} is ignored: {problem}")

    def entry(self, device: str) -> DeviceEntry:
        """Return the password hash and MQTT rules of a device."""
        return DeviceEntry(self.passwords.get(device), self.rules.get(device, _NO_RULES))

    def give_up(self, device: str, owner: str) -> None:
        """Remove a device because its login name belongs to another user, `owner`."""
        del self.passwords[device]
        problem = f"the device {device!r} is ignored, because the user {owner!r} has that login: remove one of them"
        self.violation = self.violation or FieldViolation(PASSWORDS, problem)
