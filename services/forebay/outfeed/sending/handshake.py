"""The dialogue before the first article: the greeting, then STARTTLS, login, COMPRESS and MODE STREAM as wished.

What the peer can do is asked (CAPABILITIES, RFC 3977 section 5.2) only where the answer saves a command that could
fail, so that a peer is fed after the fewest exchanges.
"""

from collections.abc import Callable
from dataclasses import dataclass

from forebay.outfeed.sending.ending import Cause, Ending
from forebay.outfeed.sending.replies import FATAL_CODES, fatal_reply, is_reply, printable
from forebay.runtime.secret import Secret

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
"""What the answers to AUTHINFO mean (RFC 4643, section 2.3)."""
MAX_CAPABILITIES = 100
"""Lines that a list of capabilities may have."""
MAX_ARGUMENT_BYTES = 496
"""Octets of an argument: RFC 3977 (section 3.1) gives a command 512 with its line end, and AUTHINFO PASS needs 16."""


@dataclass(frozen=True, slots=True)
class Login:
    """Who we are to a peer (RFC 4643). Both texts have passed `argument_problem`."""

    username: str
    password: Secret


def argument_problem(text: str) -> str:
    """Why a text cannot be an argument of AUTHINFO (RFC 4643, section 3.1), without quoting it; empty when it can."""
    encoded = text.encode()
    if not encoded:
        return "is empty"
    if len(encoded) > MAX_ARGUMENT_BYTES:
        return f"is {len(encoded)} bytes long; NNTP allows at most {MAX_ARGUMENT_BYTES}"
    if any(byte <= 0x20 or byte == 0x7F for byte in encoded):
        return "contains a space, line break or control character, which NNTP cannot send; remove it"
    return ""


@dataclass(frozen=True, slots=True)
class HandshakeOptions:
    """What is asked of the peer before the first article."""

    starttls: bool = False
    """The connection is to be secured by STARTTLS, or not to be used."""
    login: Login | None = None
    """What the peer is told about us."""
    compress: bool = False
    """COMPRESS DEFLATE is tried where the peer offers it; it does without where the peer declines."""
    streaming: bool = True
    """MODE STREAM is tried; articles go by IHAVE where the peer declines."""
    headfeed: bool = False
    """The peer has to agree to MODE HEADFEED."""


class Handshake:
    """A script of steps, each of which judges one reply line and names the next command to send.

    `refusal` tells why the peer cannot be fed, if so; `done` is true once it can. A login comes before MODE STREAM,
    since a server may allow streaming only to those it knows (RFC 4643, section 2.2).
    """

    def __init__(self, options: HandshakeOptions = HandshakeOptions()) -> None:
        self.done = False
        self.streams = False
        """The peer takes CHECK and TAKETHIS; else only IHAVE."""
        self.refusal: Ending | None = None
        self.awaiting = "the greeting"
        """What the peer owes an answer to, for messages."""
        self.securing = False
        """The peer waits for TLS to begin; `secured` goes on."""
        self.compresses = False
        """All that follows is compressed."""
        self._capabilities: dict[bytes, list[bytes]] = {}
        """Arguments by label; empty where the peer was not asked or did not say."""
        self._listing = False
        """The lines that come are those of the list."""
        self._options = options
        self._login = options.login
        self._step: Step = self._greeting

    def answer(self, line: bytes) -> bytes:
        """Judge a reply line; returns the command to send next, or nothing."""
        if self._listing:
            return self._listed(line)
        if is_reply(line):
            return self._step(self._without_password(line))
        return self._refuse(Cause.PROTOCOL_ERROR, "the answer is not an NNTP reply; is this a news server?", line)

    def _greeting(self, line: bytes) -> bytes:
        # A 201 forbids posting, not feeding.
        if line[:3] not in (b"200", b"201"):
            return self._end(line, "greeted with")
        return self._send("STARTTLS", self._starttls) if self._options.starttls else self._authenticate()

    def _starttls(self, line: bytes) -> bytes:
        if line[:3] == b"382":
            self.securing = True
            self.awaiting = "the TLS handshake"
            return b""
        if line[:3] == b"400":
            return self._end(line, "STARTTLS was answered")
        return self._refuse(Cause.TLS_FAILED, "the peer declined TLS: STARTTLS was answered", line)

    def secured(self) -> bytes:
        """TLS has begun; returns the command to send next, or nothing."""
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
        return self._refuse(Cause.AUTH_FAILED, f"{meaning}: {self.awaiting} was answered", line)

    def _compress(self) -> bytes:
        return self._send("CAPABILITIES", self._list) if self._options.compress else self._stream()

    def _list(self, line: bytes) -> bytes:
        if line[:3] in (b"400", b"480"):
            return self._end(line, "CAPABILITIES was answered")
        self._listing = line[:3] == b"101"
        # A peer that does not know the command may know the other all the same.
        return b"" if self._listing else self._send("COMPRESS DEFLATE", self._compressed)

    def _listed(self, line: bytes) -> bytes:
        if line != b".":
            label, *arguments = line.upper().split() or [b""]
            self._capabilities[label] = arguments
            if len(self._capabilities) > MAX_CAPABILITIES:
                return self._refuse(Cause.PROTOCOL_ERROR, "the capability list is too long", line)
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
        if line[:3] in FATAL_CODES:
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
            Cause.REFUSED, "the peer does not accept header-only feeds: MODE HEADFEED was answered", line
        )

    def _send(self, command: str, step: Step, *arguments: str) -> bytes:
        self.awaiting = command
        self._step = step
        return " ".join((command, *arguments)).encode() + b"\r\n"

    def _end(self, line: bytes, prefix: str) -> bytes:
        self.refusal = fatal_reply(line, f"{prefix}: ")
        return b""

    def _refuse(self, cause: Cause, reason: str, line: bytes) -> bytes:
        self.refusal = Ending(cause, f"{reason}: {printable(line)[:200]}")
        return b""

    def _without_password(self, line: bytes) -> bytes:
        """The reply, but of one that repeats the password (some servers quote what they do not know) only its code."""
        echoed = self._login is not None and self._login.password.reveal().encode() in line
        return line[:3] if echoed else line
