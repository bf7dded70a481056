"""Decides who may feed the NNTP listener: by address, TLS (RFC 4642) and login (RFC 4643). Performs no I/O."""

import ssl
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address

from forebay.runtime.security.secret import Secret

MAX_FAILED_LOGINS = 3
"""Failed logins after which a connection is closed."""
TLS_REQUIRED = b"483 TLS is required: send STARTTLS\r\n"
LOGIN_REQUIRED = b"480 login is required: send AUTHINFO USER and AUTHINFO PASS\r\n"
DENIAL_REASONS = {
    TLS_REQUIRED: "it has not started TLS: make it send STARTTLS, or remove spec.listeners.nntp.tls",
    LOGIN_REQUIRED: "it has not logged in: give it an account in spec.listeners.nntp.users, or set only allow",
}


def feeder_address(host: str) -> str:
    """Return the IP address that identifies a sending server before it logs in.

    An IPv4-mapped address is converted to IPv4, so that dual-stack and IPv4 sockets give the same result.
    """
    return host.removeprefix("::ffff:") if "." in host else host


@dataclass(frozen=True)
class ListenerAccess:
    """The access rules of the NNTP listener: allowed networks, passwords and TLS."""

    networks: tuple[IPv4Network | IPv6Network, ...] = ()
    """Networks that may connect. If empty, all may if a login is required, and otherwise only loopback."""
    passwords: Mapping[str, Secret] = field(default_factory=dict)
    """Passwords by user name; empty requires no login."""
    tls: ssl.SSLContext | None = None
    """The TLS context with the listener's certificate. If it is set, clients must use TLS."""
    starttls: bool = False
    """Whether connections start in plain text and upgrade with STARTTLS."""
    optional_tls: Callable[[], ssl.SSLContext] | None = None
    """Without `tls`, returns the context for a STARTTLS that is offered but not required."""

    @property
    def implicit_tls(self) -> bool:
        """Whether connections start with the TLS handshake."""
        return self.tls is not None and not self.starttls

    def allows(self, host: str) -> bool:
        """Return whether an IP address may connect. IPv4 networks also apply on a dual-stack socket."""
        if self.passwords and not self.networks:
            return True
        try:
            address = ip_address(host)
        except ValueError:
            return False
        if isinstance(address, IPv6Address):
            address = address.ipv4_mapped or address
        return any(address in network for network in self.networks) if self.networks else address.is_loopback


class FeederSession:
    """The TLS and login state of one connection."""

    def __init__(
        self,
        access: ListenerAccess = ListenerAccess(),
        on_failure: Callable[[], None] = lambda: None,
        on_login: Callable[[str], str] = lambda _: "",
        on_denial: Callable[[str], None] = lambda _: None,
    ) -> None:
        """Create the TLS and login state for a new connection.

        `on_failure` is called for each failed login. `on_login` is called with the user name at a login. It returns the
        reason to refuse that user, or "" to let the user in. `on_denial` is called with the reason when an offer is
        first denied.
        """
        self._on_denial = on_denial
        self._is_reported = False
        self._on_login = on_login
        self.denial = b""
        """The NNTP error reply for commands that offer articles, if the client must first start TLS or log in.

        It is empty once the client may send articles.
        """
        self._on_failure = on_failure
        self._secure = access.implicit_tls
        self._user = ""
        self._password: Secret | None = None
        self._claimed_user = ""
        self._failures = 0
        self.apply(access)

    @property
    def locked_out(self) -> bool:
        """Whether the connection must close, because too many logins failed or the user may not connect now."""
        return self._failures >= MAX_FAILED_LOGINS

    @property
    def may_start_tls(self) -> bool:
        """Whether STARTTLS is allowed now. It never is after a login."""
        is_offered = self._access.optional_tls is not None and self.denial == LOGIN_REQUIRED
        return self.denial == TLS_REQUIRED or (is_offered and not self._secure)

    @property
    def capabilities(self) -> bytes:
        """The CAPABILITIES lines for STARTTLS and AUTHINFO, if the client may use them now."""
        starttls = b"STARTTLS\r\n" if self.may_start_tls else b""
        return starttls + (b"AUTHINFO USER\r\n" if self.denial == LOGIN_REQUIRED else b"")

    def apply(self, access: ListenerAccess) -> None:
        """Apply new access rules, and work out whether the client must now start TLS or log in.

        A user whose password has changed must log in again.
        """
        self._access = access
        if access.tls and not self._secure:
            self.denial = TLS_REQUIRED
        elif access.passwords and (self._password is None or access.passwords.get(self._user) != self._password):
            self.denial = LOGIN_REQUIRED
        else:
            self.denial = b""

    def deny(self) -> bytes:
        """Return the reply to an offer from a client that must first start TLS or log in, and report it once."""
        if not self._is_reported:
            self._is_reported = True
            self._on_denial(DENIAL_REASONS[self.denial])
        return self.denial

    def secured(self) -> None:
        """Record that the STARTTLS handshake is complete."""
        self._secure, self._claimed_user = True, ""
        self.apply(self._access)

    def authinfo(self, argument: bytes) -> bytes:
        """Return the reply to AUTHINFO. The password is the rest of the line, so it may contain blanks."""
        if self.denial != LOGIN_REQUIRED:
            return self.denial or b"502 no login is needed\r\n"
        match argument.decode("utf-8", "replace").split(None, 1):
            case [keyword, user] if keyword.upper() == "USER":
                self._claimed_user = user
                return b"381 send the password\r\n"
            case [keyword, password] if keyword.upper() == "PASS":
                return self._log_in(password) if self._claimed_user else b"482 send AUTHINFO USER first\r\n"
        return b"501 expected AUTHINFO USER name or AUTHINFO PASS password\r\n"

    def _log_in(self, password: str) -> bytes:
        user, self._claimed_user = self._claimed_user, ""
        expected = self._access.passwords.get(user)
        # Blanks around a password cannot be distinguished from the separators of the command.
        if expected is None or Secret(expected.reveal().strip()) != Secret(password.strip()):
            self._failures += 1
            self._on_failure()
            return b"481 wrong user name or password\r\n"
        if problem := self._on_login(user):
            self._failures = MAX_FAILED_LOGINS
            return b"400 %b\r\n" % problem.encode()
        self._user, self._password = user, expected
        self.apply(self._access)
        return b"281 logged in\r\n"
