"""The NNTP handshake before the first article: greeting, STARTTLS, AUTHINFO, COMPRESS and MODE STREAM.

To minimize round trips, the client does not always ask for the server's capabilities (RFC 3977 section 5.2). It sends
CAPABILITIES only if the answer could let it skip a command that the server does not support.
"""

from collections.abc import Callable
from dataclasses import dataclass

from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.replies import fatal_reply, is_reply, printable
from forebay.runtime.security.secret import Secret

Step = Callable[[bytes], bytes]

LOGIN_REFUSALS = {
    b"480": "the peer requires another authentication method",
    b"481": "the peer rejected the user name or password",
    b"482": "the peer reports the login commands as out of sequence",
    b"483": "the peer requires TLS for login, so set spec.tls",
    b"500": "the peer does not support AUTHINFO, so remove spec.auth",
    b"501": "the peer reports a syntax error in the login",
    b"502": "the peer does not permit login, so remove spec.auth or ask its administrator",
}
"""Error messages for AUTHINFO reply codes (RFC 4643, section 2.3)."""
MAX_CAPABILITIES = 100
"""Maximum number of lines accepted in a peer's reply to the NNTP CAPABILITIES command."""
MAX_ARGUMENT_BYTES = 496
"""Maximum length of a user name or password in bytes.

RFC 3977 (section 3.1) allows 512 per command line, and AUTHINFO PASS uses 16 of them.
"""


@dataclass(frozen=True, slots=True)
class Login:
    """The user name and password for logging in to a peer with the NNTP command AUTHINFO (RFC 4643).

    Both values have already been validated with `argument_problem`.
    """

    username: str
    password: Secret


def argument_problem(text: str) -> str:
    """Return why `text` is not a valid AUTHINFO argument, or "". Never quotes the text.

    Blanks are allowed: servers take the rest of the line as the argument (RFC 4643, section 2.3.2).
    """
    encoded = text.encode()
    if not encoded:
        return "is empty"
    if len(encoded) > MAX_ARGUMENT_BYTES:
        return f"is {len(encoded)} bytes long; NNTP allows at most {MAX_ARGUMENT_BYTES}"
    if any(byte < 0x20 or byte == 0x7F for byte in encoded.replace(b"\t", b" ")):
        return "contains a line break or control character, which NNTP cannot send; remove it"
    if not encoded.strip():
        return "contains only blanks"
    return ""


@dataclass(frozen=True, slots=True)
class HandshakeOptions:
    """Features to negotiate before the first article."""

    starttls: bool = False
    """Require STARTTLS."""
    login: Login | None = None
    compress: bool = False
    """Try COMPRESS DEFLATE, and continue without it if the peer declines."""
    streaming: bool = True
    """Try MODE STREAM, and fall back to IHAVE if the peer declines."""
    headfeed: bool = False
    """Whether to send MODE HEADFEED, which announces articles without bodies.

    The handshake fails if the peer refuses it.
    """
    is_tls_optional: bool = False
    """Whether to continue without TLS if the peer answers STARTTLS with 502."""


class Handshake:
    """The client side of the NNTP handshake, as a state machine without I/O.

    Each step takes one reply line from the server, and returns the next command to send. At the end, `done` is set on
    success and `refusal` on failure. The client logs in before it sends MODE STREAM, because a server may allow
    streaming only to authenticated clients (RFC 4643, section 2.2).
    """

    def __init__(self, options: HandshakeOptions = HandshakeOptions()) -> None:
        self.done = False
        self.streams = False
        """Whether the peer supports CHECK and TAKETHIS, or only IHAVE."""
        self.refusal: CloseReason | None = None
        self.greeted = False
        self.awaiting = "the greeting"
        """The name of the handshake step or command whose reply is awaited. It is used in error messages."""
        self.securing = False
        """Whether the caller must now start TLS and then call `secured`."""
        self.lacks_tls = False
        """Whether the peer has declined an optional STARTTLS."""
        self.compresses = False
        """Whether all further data is compressed."""
        self._capabilities: dict[bytes, list[bytes]] = {}
        """The peer's reply to CAPABILITIES, mapping each capability name to its arguments.

        It is empty if no such reply was received.
        """
        self._listing = False
        """Whether the capability list is being received."""
        self._listed_lines = 0
        self._options = options
        self._login = options.login
        self._step: Step = self._greeting

    def answer(self, line: bytes) -> bytes:
        """Handle one line from the peer during the handshake, and return the next command to send.

        Return `b""` if there is nothing to send.
        """
        if self._listing:
            return self._listed(line)
        if is_reply(line):
            return self._step(self._without_password(line))
        return self._refuse(CloseCause.PROTOCOL_ERROR, "the answer is not an NNTP reply; is this a news server?", line)

    def _greeting(self, line: bytes) -> bytes:
        # A 201 forbids posting, not feeding.
        if line[:3] not in (b"200", b"201"):
            return self._end(line, "greeted with")
        self.greeted = True
        return self._send("STARTTLS", self._starttls) if self._options.starttls else self._authenticate()

    def _starttls(self, line: bytes) -> bytes:
        if line[:3] == b"382":
            self.securing = True
            self.awaiting = "the TLS handshake"
            return b""
        if line[:3] == b"400":
            return self._end(line, "STARTTLS was answered")
        if line[:3] == b"502" and self._options.is_tls_optional:
            self.lacks_tls = True
            return self._authenticate()
        return self._refuse(CloseCause.TLS_FAILED, "the peer declined TLS: STARTTLS was answered", line)

    def secured(self) -> bytes:
        """Continue after the TLS handshake and return the next command, which may be empty."""
        self.securing = False
        return self._authenticate()

    def _authenticate(self) -> bytes:
        if self._login is None:
            return self._compress()
        return self._send("AUTHINFO USER", self._user, self._login.username)

    def _user(self, line: bytes) -> bytes:
        if line[:3] == b"381" and self._login is not None:
            return self._send("AUTHINFO PASS", self._password, self._login.password.reveal())
        return self._password(line)

    def _password(self, line: bytes) -> bytes:
        code = line[:3]
        if code == b"281":
            return self._compress()
        if code == b"400":
            return self._end(line, f"{self.awaiting} was answered")
        meaning = LOGIN_REFUSALS.get(code, "the login failed")
        return self._refuse(CloseCause.AUTH_FAILED, f"{meaning}: {self.awaiting} was answered", line)

    def _compress(self) -> bytes:
        return self._send("CAPABILITIES", self._list) if self._options.compress else self._stream()

    def _list(self, line: bytes) -> bytes:
        if line[:3] in (b"400", b"480"):
            return self._end(line, "CAPABILITIES was answered")
        self._listing = line[:3] == b"101"
        # A peer without CAPABILITIES may still support COMPRESS.
        return b"" if self._listing else self._send("COMPRESS DEFLATE", self._compressed)

    def _listed(self, line: bytes) -> bytes:
        if line != b".":
            label, *arguments = line.upper().split() or [b""]
            self._capabilities[label] = arguments
            self._listed_lines += 1
            if self._listed_lines > MAX_CAPABILITIES:
                return self._refuse(CloseCause.PROTOCOL_ERROR, "the capability list is too long", line)
            return b""
        self._listing = False
        if b"DEFLATE" in self._capabilities.get(b"COMPRESS", ()):
            return self._send("COMPRESS DEFLATE", self._compressed)
        return self._stream()

    def _compressed(self, line: bytes) -> bytes:
        if line[:3] in (b"400", b"480"):
            return self._end(line, "COMPRESS was answered")
        self.compresses = line[:3] == b"206"
        return self._stream()

    def _stream(self) -> bytes:
        ihave_only = b"IHAVE" in self._capabilities and b"STREAMING" not in self._capabilities
        if ihave_only or not self._options.streaming:
            return self._ask_for_headers()
        return self._send("MODE STREAM", self._mode_stream)

    def _mode_stream(self, line: bytes) -> bytes:
        # Servers that allow only IHAVE also decline with 502 and 503.
        if line[:3] in (b"400", b"480", b"483"):
            return self._end(line, "MODE STREAM was answered")
        self.streams = line[:3] == b"203"
        return self._ask_for_headers()

    def _ask_for_headers(self) -> bytes:
        if self._options.headfeed:
            return self._send("MODE HEADFEED", self._mode_headfeed)
        self.done = True
        return b""

    def _mode_headfeed(self, line: bytes) -> bytes:
        if line[:1] == b"2":
            self.done = True
            return b""
        return self._refuse(
            CloseCause.REFUSED, "the peer does not accept header-only feeds: MODE HEADFEED was answered", line
        )

    def _send(self, command: str, step: Step, *arguments: str) -> bytes:
        self.awaiting = command
        self._step = step
        return " ".join((command, *arguments)).encode() + b"\r\n"

    def _end(self, line: bytes, prefix: str) -> bytes:
        self.refusal = fatal_reply(line, f"{prefix}: ")
        return b""

    def _refuse(self, cause: CloseCause, reason: str, line: bytes) -> bytes:
        self.refusal = CloseReason(cause, f"{reason}: {printable(line)[:200]}")
        return b""

    def _without_password(self, line: bytes) -> bytes:
        """Return a peer's reply in a form that is safe to log.

        Some servers echo commands that they do not know, so if the reply contains the password, return only its
        three-digit code.
        """
        echoed = self._login is not None and self._login.password.reveal().encode() in line
        return line[:3] if echoed else line
