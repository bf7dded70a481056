"""Checks logins against the current users, and limits the rate at which passwords can be guessed."""

from collections import OrderedDict
from collections.abc import Callable, Hashable, Sequence

from forebay.api.password_file import MAX_NAME_LENGTH
from forebay.common.clock import Clock
from forebay.common.errors import UnauthenticatedError
from forebay.common.network.address import Address
from forebay.store.access.hashing import PasswordChecker
from forebay.store.access.principal import Principal
from forebay.store.access.user import MqttClient, User
from forebay.store.access.users import Users

FREE_GUESSES, GUESS_SECONDS = 10, 5.0
"""Limits on password guessing, for each pair of client address and user name.

`FREE_GUESSES` wrong passwords are allowed at once. After that, one guess is allowed every `GUESS_SECONDS`.
"""
MAX_TRACKED = 10_000
"""Maximum size of each of the two tables that throttle failed logins.

One tracks pairs of client address and user name. The other remembers recent wrong passwords.
"""


class LoopbackOnlyError(UnauthenticatedError):
    """A user with `spec.loopbackOnly` tried to log in from another machine or from a disallowed web page.

    Such a login is refused whatever its credentials.
    """


class Authenticator:
    """Authenticates users. Its errors state the cause of a failure, so they are for the log and not for the client."""

    def __init__(self, clock: Clock) -> None:
        self.users = Users()
        self.is_configured = False
        self._clock = clock
        self._checker = PasswordChecker()
        self._failures: OrderedDict[tuple[str, str], float] = OrderedDict()
        """The login throttle's state for each pair of client address and user name.

        The value is the monotonic time at which the pair's failed logins will all have expired. Each counted failure
        extends it by `GUESS_SECONDS`.
        """
        self._known_wrong: OrderedDict[int, None] = OrderedDict()
        """Hashes of the login attempts that had a wrong password, with the most recently tried one last.

        An attempt that is listed here does not count toward the login throttle again.
        """

    def replace(self, users: Users) -> None:
        """Switch to a new set of users, and revoke the logins of users who were removed or lost access."""
        for name, user in self.users.by_name.items():
            if users.by_name.get(name) is not user:
                user.revoke()
        for name, user in users.by_name.items():
            user.update(users.logins[name], users.hosts, users.widened.pop(name, None))
        self.users = users
        self.is_configured = True

    def has_password(self, name: str) -> bool:
        """Return whether `name` is the login name of a user or device that has a password."""
        return name in self.users.by_device or (name in self.users.logins and bool(self.users.logins[name].passwords))

    def by_password(self, name: str, password: bytes, peer: Address, loopback: bool) -> User:
        """Return the user with this password. Raises `UnauthenticatedError`."""
        user = self.users.by_name.get(name)
        if user is None or not user.login.passwords:
            if name in self.users.by_device:
                raise _failed(f"{name!r} is in a password file, which is only for MQTT: give it its own StoreUser")
            raise _failed(f"no valid StoreUser with a password has the name {name[:255]!r}")
        _check_origin(user, loopback)
        self._check_guesses(name, peer)
        if not user.login.matching(password):
            raise self._wrong_password(name, password, peer, user.login.passwords)
        return user

    async def by_device_password(
        self, name: str, password: bytes, peer: Address, loopback: bool, is_connected: Callable[[], bool]
    ) -> User:
        """Authenticate a device by its name and password, and return the user that the device belongs to.

        The password is checked against that user's password files. Raises `UnauthenticatedError`.
        """

        def is_wanted() -> bool:
            return is_connected() and not self._is_throttled(name, peer)

        self._check_guesses(name, peer)
        hashed = self.users.by_device[name].login.fleet.passwords[name]
        accepted = await self._checker.accepts(hashed, password, is_wanted)
        # Other guesses and new configurations may have arrived meanwhile.
        self._check_guesses(name, peer)
        user = self.users.by_device.get(name)
        if accepted is None or user is None or user.login.fleet.passwords[name] != hashed:
            raise _failed(f"the device {name!r} left or was changed while its password waited to be checked")
        _check_origin(user, loopback)
        if not accepted:
            raise self._wrong_password(name, password, peer, hashed)
        user.check_device(name)
        return user

    def _is_throttled(self, name: str, peer: Address) -> bool:
        until = self._failures.get((peer.host, name))
        return until is not None and until - self._clock.monotonic() > (FREE_GUESSES - 1) * GUESS_SECONDS

    def _check_guesses(self, name: str, peer: Address) -> None:
        if self._is_throttled(name, peer):
            raise _failed(f"{peer.host} has tried too many passwords for {name!r}: stop that client", "LOGIN_THROTTLED")

    def _wrong_password(self, name: str, password: bytes, peer: Address, expected: Hashable) -> UnauthenticatedError:
        """Count a wrong password toward the login throttle of this address and user, and return the error.

        Repeating the same wrong password counts only once. A client with an outdated password learns nothing by
        repeating it, and may share its address with other clients. The attempt counts again once the `expected`
        password has changed.
        """
        key = peer.host, name
        attempt = hash((key, password, expected))
        if attempt not in self._known_wrong:
            now = self._clock.monotonic()
            _remember(self._failures, key, max(self._failures.get(key, now), now) + GUESS_SECONDS)
        _remember(self._known_wrong, attempt, None)
        return _failed(f"wrong password for {name!r}")

    def by_certificate(self, names: Sequence[str], loopback: bool) -> User:
        """Return the user that a verified certificate names. Raises `UnauthenticatedError`."""
        found = self.users.named_by(names)
        if len(found) != 1 or (user := found.pop()) is None:
            raise _failed(f"exactly one valid StoreUser must have a spec.certificateName among {list(names)}")
        _check_origin(user, loopback)
        return user

    def by_authority(self, authority: bytes, device: str, loopback: bool) -> User:
        """Authenticate a device by the CA of its client certificate, and return the user that it belongs to.

        `authority` is the CA that signed the already verified certificate, and `device` is the certificate's common
        name. Raises `UnauthenticatedError`.
        """
        if (user := self.users.by_authority.get(authority)) is None:
            raise _failed("no valid StoreUser has the certificate's authority in spec.devices")
        if not (0 < len(device) <= MAX_NAME_LENGTH and device.isprintable() and set(device).isdisjoint("/+#*")):
            expected = f"1 to {MAX_NAME_LENGTH} characters other than / + # *"
            raise _failed(f"the certificate's common name is {device!r:.140}: issue it with {expected}")
        user.check_device(device)
        _check_origin(user, loopback)
        return user

    def without_credentials(self, name: str, loopback: bool = True) -> User:
        """Return the user with this name without checking credentials. Raises `UnauthenticatedError`."""
        if (user := self.users.by_name.get(name)) is None:
            raise _failed(f"no valid StoreUser has the name {name!r}")
        _check_origin(user, loopback)
        return user

    def principal(self, name: str, device: str) -> Principal:
        """Return the current permissions of a user or one of its devices. Raises `UnauthenticatedError`."""
        user = self.without_credentials(name)
        return MqttClient(user, device) if device else user


def _remember[K, V](recent: OrderedDict[K, V], key: K, value: V) -> None:
    recent[key] = value
    recent.move_to_end(key)
    if len(recent) > MAX_TRACKED:
        recent.popitem(last=False)


def _check_origin(user: User, loopback: bool) -> None:
    if user.spec.loopback_only and not loopback:
        remedy = "connect over loopback, and from a web page only if it is local or in the listener's allowedOrigins"
        raise LoopbackOnlyError(f"{user.name!r} has spec.loopbackOnly: {remedy}", reason="LOGIN_FAILED")


def _failed(problem: str, reason: str = "LOGIN_FAILED") -> UnauthenticatedError:
    return UnauthenticatedError(problem, reason=reason)
