"""Checks logins against the current users, and limits the rate at which passwords can be guessed."""

from collections import OrderedDict
from collections.abc import Sequence

from forebay.runtime.clock import Clock
from forebay.runtime.errors import UnauthenticatedError
from forebay.runtime.network.address import Address
from forebay.store.access.device import Device
from forebay.store.access.principal import Principal
from forebay.store.access.user import User
from forebay.store.access.users import Users

FREE_GUESSES, GUESS_SECONDS = 10, 5.0
"""An address may try this many wrong passwords for a user at once, and then one per interval."""
MAX_TRACKED = 10_000
MAX_DEVICE_LENGTH = 128


class Authenticator:
    """Identifies users. Its errors state the cause, so they are for the log and not for an unknown client."""

    def __init__(self, clock: Clock) -> None:
        self.users = Users()
        self._clock = clock
        self._failures: OrderedDict[tuple[str, str], tuple[float, int | None]] = OrderedDict()
        """By address and user: when all failures are forgotten, and the hash of the last wrong password."""

    def replace(self, users: Users) -> None:
        """Use a new configuration, and revoke the users that it has changed or removed."""
        for name, user in self.users.by_name.items():
            if users.by_name.get(name) is not user:
                user.revoke()
        for user in users.by_name.values():
            user.limit_to(users.hosts)
            user.login = users.logins[user.name]
            user.revoked_devices = users.revoked_devices.get(user.name, frozenset())
        self.users = users

    def by_password(self, name: str, password: bytes, peer: Address) -> User:
        """Return the user with this password. Raises `UnauthenticatedError`."""
        user = self.users.by_name.get(name)
        if user is None or not user.login.passwords:
            raise _failed(f"no valid StoreUser with a password has the name {name[:255]!r}")
        _check_origin(user, peer.is_loopback)
        key, now = (peer.host, name), self._clock.monotonic()
        until, last = self._failures.get(key, (now, None))
        if until - now > (FREE_GUESSES - 1) * GUESS_SECONDS:
            raise _failed(f"{peer.host} has tried too many passwords for {name!r}: stop that client", "LOGIN_THROTTLED")
        if user.login.matching(password):
            return user
        # A client that repeats an outdated password is not guessing, and may share its address with others.
        if hash(password) != last:
            self._failures[key] = max(until, now) + GUESS_SECONDS, hash(password)
            self._failures.move_to_end(key)
            if len(self._failures) > MAX_TRACKED:
                self._failures.popitem(last=False)
        raise _failed(f"wrong password for {name!r}")

    def by_certificate(self, names: Sequence[str], loopback: bool) -> User:
        """Return the user that a verified certificate names. Raises `UnauthenticatedError`."""
        found = self.users.named_by(names)
        if len(found) != 1 or (user := found.pop()) is None:
            raise _failed(f"exactly one valid StoreUser must have a spec.certificateName among {list(names)}")
        _check_origin(user, loopback)
        return user

    def by_authority(self, authority: bytes, device: str, loopback: bool) -> User:
        """Return the user whose fleet a verified certificate belongs to. Raises `UnauthenticatedError`."""
        if (user := self.users.by_authority.get(authority)) is None:
            raise _failed("no valid StoreUser has the certificate's authority in spec.devices")
        if not (0 < len(device) <= MAX_DEVICE_LENGTH and device.isprintable() and set(device).isdisjoint("/+#*")):
            expected = f"1 to {MAX_DEVICE_LENGTH} characters other than / + # *"
            raise _failed(f"the certificate's common name is {device!r:.140}: issue it with {expected}")
        user.check_device(device)
        _check_origin(user, loopback)
        return user

    def without_credentials(self, name: str, loopback: bool = True) -> User:
        """Return a user. Raises `UnauthenticatedError`."""
        if (user := self.users.by_name.get(name)) is None:
            raise _failed(f"no valid StoreUser has the name {name!r}")
        _check_origin(user, loopback)
        return user

    def principal(self, name: str, device: str) -> Principal:
        """Return the current permissions of a user or one of its devices. Raises `UnauthenticatedError`."""
        user = self.without_credentials(name)
        return Device(user, device) if device else user


def _check_origin(user: User, loopback: bool) -> None:
    if user.spec.loopback_only and not loopback:
        raise _failed(f"{user.name!r} has spec.loopbackOnly: connect over loopback, or as another user")


def _failed(problem: str, reason: str = "LOGIN_FAILED") -> UnauthenticatedError:
    return UnauthenticatedError(problem, reason=reason)
