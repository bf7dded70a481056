"""The server side of an NNTP feed (RFC 3977, RFC 4644): computes the reply to each command, without I/O."""

import re
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field

from forebay.outfeed.incoming.access import FeederSession
from forebay.outfeed.incoming.article import message_id_problem, printable_id
from forebay.outfeed.incoming.feeders import RejectedIds
from forebay.outfeed.incoming.intake import CheckResult, Intake, IntakeResult, Verdict
from forebay.outfeed.incoming.nntp_input import Command, CommandReader
from forebay.runtime.release import VERSION

_CAPABILITIES = b"101 Capability list:\r\nVERSION 2\r\nIMPLEMENTATION Forebay %b\r\n" % VERSION.encode()
HELP = (
    b"100 Commands:\r\nAUTHINFO USER name|PASS password\r\nCAPABILITIES\r\nCHECK message-id\r\nDATE\r\nHELP\r\n"
    b"IHAVE message-id\r\nMODE STREAM\r\nQUIT\r\nSTARTTLS\r\nSTAT message-id\r\nTAKETHIS message-id\r\n.\r\n"
)
_FEEDING_COMMANDS = frozenset({b"CHECK", b"IHAVE", b"MODE", b"STAT", b"TAKETHIS"})
_ANSWERS_TO_CHECK = {
    CheckResult.SEND: b"238 ",
    CheckResult.HAVE: b"438 ",
    CheckResult.LATER: b"431 ",
    CheckResult.PAUSED: b"431 ",
}
# An article that no peer wants is reported as accepted, because the sender has nothing to fix.
_TAKEN = (Verdict.ACCEPTED, Verdict.NO_PEER)
_UNPRINTABLE = re.compile(rb"[^ -~]")
_MAX_TEXT_BYTES = 200
_MAX_CLAIMS = 65_536
_CLAIM_TIMEOUT = 5.0


class MessageIdClaims:
    """Reserves each requested message ID for one connection, so that two senders do not transfer one article.

    A reservation (claim) expires after a timeout. If there are too many, the oldest is evicted, which at worst causes a
    duplicate transfer. Times are in monotonic seconds.
    """

    def __init__(self, limit: int = _MAX_CLAIMS, timeout: float = _CLAIM_TIMEOUT) -> None:
        self._limit = limit
        self._timeout = timeout
        self._claims: dict[bytes, tuple[Hashable, float]] = {}

    def __len__(self) -> int:
        return len(self._claims)

    def claim(self, message_id: bytes, owner: Hashable, now: float) -> bool:
        """Reserve a message ID for the connection `owner`, which is about to be asked for that article.

        Return False if another connection has an unexpired reservation for the ID.
        """
        claim = self._claims.pop(message_id, None)
        if claim is not None and claim[0] is not owner and claim[1] > now:
            self._claims[message_id] = claim
            return False
        if len(self._claims) >= self._limit:
            del self._claims[next(iter(self._claims))]
        self._claims[message_id] = (owner, now + self._timeout)
        return True

    def release(self, message_ids: Iterable[bytes]) -> None:
        """Remove the reservations of these message IDs, because their articles have arrived."""
        for message_id in message_ids if self._claims else ():
            self._claims.pop(message_id, None)

    def forget(self, owner: Hashable) -> None:
        """Remove all message ID reservations of the connection `owner`."""
        self._claims = {key: claim for key, claim in self._claims.items() if claim[0] is not owner}


@dataclass(slots=True)
class ReplyBatch:
    """The replies to a batch of NNTP commands that were read together, in command order.

    The reply to an uploaded article starts as a placeholder, because the article has yet to be validated and stored.
    The caller submits `articles` for that, and then completes the replies with `fill` or `refuse`.
    """

    answers: list[bytes] = field(default_factory=list)
    articles: list[bytes] = field(default_factory=list)
    message_ids: list[bytes] = field(default_factory=list)
    """For each item of `articles`, the message ID that its command has named."""
    closing: bool = False
    """Whether the connection closes after these replies."""
    securing: bool = False
    """Whether the TLS handshake starts after these replies."""
    _reserved: list[tuple[int, bytes]] = field(default_factory=list)
    """The placeholder replies for articles that have not been accepted or rejected yet.

    Each item is an index into `answers` and the article's message ID. The message ID is empty for IHAVE.
    """

    @classmethod
    def ending(cls, reason: str) -> ReplyBatch:
        """Create a final batch that replies 400 and closes the connection."""
        return cls([_line(b"400", reason)], closing=True)

    @property
    def ready(self) -> bool:
        """Whether all replies are filled in."""
        return not self._reserved

    def reserve(self, message_id: bytes, article: bytes, *, is_streamed: bool) -> None:
        """Add a placeholder for the reply to an article. `is_streamed` is True for TAKETHIS, and False for IHAVE."""
        self._reserved.append((len(self.answers), message_id if is_streamed else b""))
        self.message_ids.append(message_id)
        self.answers.append(b"")
        self.articles.append(article)

    def fill(self, results: Sequence[IntakeResult]) -> None:
        """Write the reply for each article of the batch, from the result of storing it.

        `results` must have one item per article, in the same order.
        """
        for (index, message_id), (verdict, reason, _) in zip(self._reserved, results, strict=True):
            if verdict in _TAKEN:
                self.answers[index] = b"239 " + message_id + b"\r\n" if message_id else b"235 article accepted\r\n"
            else:
                self.answers[index] = _line(b"439 " + message_id if message_id else b"437", reason or "seen before")
        self._reserved.clear()

    def refuse(self, reason: str) -> None:
        """Set the replies for the case that none of the batch's articles could be stored.

        IHAVE gets the reply 436 (try again later). TAKETHIS has no such reply, so it gets 400 and the connection is
        closed (RFC 4644, section 2.5).
        """
        for index, message_id in self._reserved:
            if message_id:
                self.answers[index:] = [_line(b"400", reason)]
                self.closing = True
                break
            self.answers[index] = _line(b"436", reason)
        self._reserved.clear()


class NntpServer:
    """The protocol state of one incoming connection."""

    def __init__(
        self,
        reader: CommandReader,
        intake: Intake,
        claims: MessageIdClaims,
        session: FeederSession | None = None,
        rejected: RejectedIds | None = None,
    ) -> None:
        self.reader = reader
        self.feeder = ""
        """Name of the sending server on this connection. Rejected message IDs are remembered per name."""
        self._rejected = rejected or RejectedIds()
        self._session = session or FeederSession()
        self._intake = intake
        self._claims = claims
        self._handlers: dict[bytes, Callable[[Command, ReplyBatch], None]] = {
            b"AUTHINFO": self._authinfo,
            b"CAPABILITIES": self._capabilities,
            b"DATE": self._date,
            b"HELP": lambda _, batch: batch.answers.append(HELP),
            b"IHAVE": self._ihave,
            b"MODE": self._mode,
            b"QUIT": self._quit,
            b"STARTTLS": self._starttls,
            b"STAT": self._stat,
        }

    def receive(self, data: bytes) -> list[ReplyBatch]:
        """Process input and return batches of replies.

        Input after a command that closes the connection or starts TLS is ignored.
        """
        batches: list[ReplyBatch] = []
        while commands := self.reader.feed(data):
            batches.append(self._batch(commands))
            if batches[-1].closing or batches[-1].securing:
                break
            data = b""
        return batches

    def settle(self, batch: ReplyBatch, results: Sequence[IntakeResult]) -> None:
        """Complete a batch's replies from the results of storing its articles, and remember the rejected IDs."""
        batch.fill(results)
        for named, result in zip(batch.message_ids, results, strict=True):
            # An article with another ID says nothing about the article that the command names.
            if result.reason and result.message_id == named:
                self._remember_rejected(named)

    def _remember_rejected(self, message_id: bytes) -> None:
        if not message_id_problem(message_id):
            self._rejected.add(message_id, self.feeder, time.monotonic())

    def disconnected(self) -> None:
        """Release the message IDs that this connection has reserved, so that other feeders may send them."""
        self._claims.forget(self)

    def _batch(self, commands: list[Command]) -> ReplyBatch:
        batch = ReplyBatch()
        checks: list[tuple[int, bytes]] = []
        denial = self._session.denial
        for command in commands:
            if denial and command.verb in _FEEDING_COMMANDS:
                batch.answers.append(self._session.deny())
            elif command.verb == b"TAKETHIS":
                self._takethis(command, batch)
            elif command.verb == b"CHECK" and not command.error and not message_id_problem(command.argument):
                checks.append((len(batch.answers), command.argument))
                batch.answers.append(b"")
            else:
                self._answer(command, batch)
                if batch.closing or batch.securing:
                    break
                denial = self._session.denial
        self._claims.release(command.argument for command in commands if command.body is not None and not denial)
        if checks:
            self._answer_checks(checks, batch)
        return batch

    def _answer(self, command: Command, batch: ReplyBatch) -> None:
        handler = self._handlers.get(command.verb)
        if command.error and command.body is None:
            batch.answers.append(_line(b"501", command.error))
        elif command.verb == b"CHECK":
            self._reject(b"438 " + _echo(command.argument), command, message_id_problem(command.argument), batch)
        elif handler is None:
            batch.answers.append(_line(b"500", "unknown command; see HELP"))
        else:
            handler(command, batch)

    def _reject(self, start: bytes, command: Command, reason: str, batch: ReplyBatch) -> None:
        self._intake.reject(command.argument, reason)
        self._remember_rejected(command.argument)
        batch.answers.append(_line(start, reason))

    def _answer_checks(self, checks: list[tuple[int, bytes]], batch: ReplyBatch) -> None:
        now = time.monotonic()
        wants = self._intake.wanted([message_id for _, message_id in checks])
        for (index, message_id), want in zip(checks, wants, strict=True):
            if self._rejected.refuses(message_id, self.feeder, now):
                want = CheckResult.HAVE
            elif want is CheckResult.SEND and not self._claims.claim(message_id, self, now):
                want = CheckResult.LATER
            batch.answers[index] = _ANSWERS_TO_CHECK[want] + message_id + b"\r\n"

    def _takethis(self, command: Command, batch: ReplyBatch) -> None:
        _, message_id, body, error = command
        if not message_id:
            batch.answers.append(_line(b"501", error or "TAKETHIS needs a message-id"))
        elif problem := error or message_id_problem(message_id):
            self._reject(b"439 " + _echo(message_id), command, problem, batch)
        else:
            batch.reserve(message_id, body or b"", is_streamed=True)

    def _ihave(self, command: Command, batch: ReplyBatch) -> None:
        message_id = command.argument
        if command.body is not None:
            if command.error:
                self._reject(b"437", command, command.error, batch)
            else:
                batch.reserve(message_id, command.body, is_streamed=False)
        elif not message_id:
            batch.answers.append(_line(b"501", "IHAVE needs a message-id"))
        elif problem := message_id_problem(message_id):
            self._reject(b"435", command, problem, batch)
        else:
            batch.answers.append(self._answer_ihave(command))

    def _answer_ihave(self, command: Command) -> bytes:
        (want,) = self._intake.wanted([command.argument])
        if want is CheckResult.HAVE:
            return b"435 seen before\r\n"
        if self._rejected.refuses(command.argument, self.feeder, time.monotonic()):
            return b"435 rejected before\r\n"
        if want is not CheckResult.SEND or not self._claims.claim(command.argument, self, time.monotonic()):
            return b"436 try again later\r\n"
        self.reader.expect_article(command)
        return b"335 send it\r\n"

    def _stat(self, command: Command, batch: ReplyBatch) -> None:
        if message_id_problem(command.argument):
            batch.answers.append(b"412 no newsgroup selected; use a message-id\r\n")
            return
        match self._intake.wanted([command.argument]):
            case [CheckResult.HAVE]:
                batch.answers.append(b"223 0 " + command.argument + b"\r\n")
            case [CheckResult.PAUSED]:
                batch.answers.append(b"403 paused\r\n")
            case _:
                batch.answers.append(b"430 not seen\r\n")

    def _mode(self, command: Command, batch: ReplyBatch) -> None:
        match command.argument.upper():
            case b"STREAM":
                batch.answers.append(b"203 streaming permitted\r\n")
            case b"READER":
                # RFC 3977 section 5.3.2: 502 means that reading is permanently unavailable; close afterwards.
                batch.answers.append(b"502 reader mode is not supported\r\n")
                batch.closing = True
            case _:
                batch.answers.append(b"501 only MODE STREAM is supported\r\n")

    def _capabilities(self, _: Command, batch: ReplyBatch) -> None:
        available = self._session.capabilities or b"IHAVE\r\nSTREAMING\r\n"
        batch.answers.append(_CAPABILITIES + available + b".\r\n")

    def _authinfo(self, command: Command, batch: ReplyBatch) -> None:
        batch.answers.append(self._session.authinfo(command.argument))
        batch.closing = self._session.locked_out

    def _starttls(self, _: Command, batch: ReplyBatch) -> None:
        if not self._session.may_start_tls:
            batch.answers.append(b"502 TLS is already active or not configured\r\n")
            return
        # Plain text that follows the command must not pass for text that TLS protected.
        self.reader.discard()
        batch.answers.append(b"382 start the TLS handshake\r\n")
        batch.securing = True

    def _date(self, _: Command, batch: ReplyBatch) -> None:
        batch.answers.append(time.strftime("111 %Y%m%d%H%M%S\r\n", time.gmtime()).encode())

    def _quit(self, _: Command, batch: ReplyBatch) -> None:
        batch.answers.append(b"205 bye\r\n")
        batch.closing = True


def _line(start: bytes, text: str) -> bytes:
    return start + b" " + _UNPRINTABLE.sub(b"?", text.encode()[:_MAX_TEXT_BYTES]) + b"\r\n"


def _echo(argument: bytes) -> bytes:
    """Sanitize a message ID argument for use in a reply."""
    return printable_id(argument) or b"?"
