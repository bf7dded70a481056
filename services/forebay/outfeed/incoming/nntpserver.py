"""The receiving side of an NNTP feed (RFC 3977, RFC 4644): what is answered to each command, without any I/O."""

import re
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from importlib.metadata import version

from forebay.outfeed.incoming.article import MAX_MESSAGE_ID_BYTES, message_id_problem
from forebay.outfeed.incoming.intake import CheckResult, Intake, IntakeResult, Verdict
from forebay.outfeed.incoming.nntpinput import Command, CommandReader

CAPABILITIES = (
    b"101 Capability list:\r\nVERSION 2\r\nIMPLEMENTATION Forebay "
    + version("forebay").encode()
    + b"\r\nIHAVE\r\nSTREAMING\r\n.\r\n"
)
HELP = (
    b"100 Commands:\r\nCAPABILITIES\r\nCHECK message-id\r\nDATE\r\nHELP\r\nIHAVE message-id\r\nMODE STREAM\r\nQUIT\r\n"
    b"STAT message-id\r\nTAKETHIS message-id\r\n.\r\n"
)
_ANSWERS_TO_CHECK = {
    CheckResult.SEND: b"238 ",
    CheckResult.HAVE: b"438 ",
    CheckResult.LATER: b"431 ",
    CheckResult.PAUSED: b"431 ",
}
# An article that nobody wants was taken all the same: its sender has nothing to mend, and no reason to worry.
_TAKEN = (Verdict.ACCEPTED, Verdict.NO_PEER)
_ID_HEADER = re.compile(rb"(?i)(?:\A|\r\n)message-id:(?:[ \t]|\r\n[ \t])*(<[^\r]*>)")
_ID_HEADER_BYTES = len(b"Message-ID: ")
_UNPRINTABLE = re.compile(rb"[^ -~]")
_MAX_TEXT_BYTES = 200
_MAX_CLAIMS = 65_536
_CLAIM_TIMEOUT = 5.0


class MessageIdClaims:
    """A bounded set of promised message-ids, each of one owner; a promise lapses after a time.

    When it is full the oldest promise goes, which at worst lets an article be sent twice. Times are in seconds of one
    monotonic clock.
    """

    def __init__(self, limit: int = _MAX_CLAIMS, timeout: float = _CLAIM_TIMEOUT) -> None:
        self._limit = limit
        self._timeout = timeout
        self._claims: dict[bytes, tuple[Hashable, float]] = {}

    def __len__(self) -> int:
        return len(self._claims)

    def claim(self, message_id: bytes, owner: Hashable, now: float) -> bool:
        """Promise a message-id to an owner; False while it is promised to another."""
        claim = self._claims.pop(message_id, None)
        if claim is not None and claim[0] is not owner and claim[1] > now:
            self._claims[message_id] = claim
            return False
        if len(self._claims) >= self._limit:
            del self._claims[next(iter(self._claims))]
        self._claims[message_id] = (owner, now + self._timeout)
        return True

    def release(self, message_ids: Iterable[bytes]) -> None:
        """These have arrived."""
        for message_id in message_ids:
            self._claims.pop(message_id, None)

    def forget(self, owner: Hashable) -> None:
        """The owner is gone, and its promises with it."""
        self._claims = {key: claim for key, claim in self._claims.items() if claim[0] is not owner}


@dataclass(slots=True)
class ReplyBatch:
    """The answers to commands that were read together, in their order.

    Those to articles are open until the verdicts are there: `articles` are to be taken, then `fill` or `refuse` called.
    """

    answers: list[bytes] = field(default_factory=list)
    articles: list[bytes] = field(default_factory=list)
    closing: bool = False
    """The connection ends after these answers."""
    _reserved: list[tuple[int, bytes]] = field(default_factory=list)
    """Place of each open answer, and the message-id of a TAKETHIS or nothing for an IHAVE."""

    @classmethod
    def ending(cls, reason: str) -> "ReplyBatch":
        """The last of a connection."""
        return cls([_line(b"400", reason)], closing=True)

    @property
    def ready(self) -> bool:
        """No answer is open."""
        return not self._reserved

    def reserve(self, message_id: bytes, article: bytes) -> None:
        """Answer later; an IHAVE has no message-id."""
        self._reserved.append((len(self.answers), message_id))
        self.answers.append(b"")
        self.articles.append(article)

    def fill(self, judged: Sequence[IntakeResult]) -> None:
        """Answer with verdicts, one for each of the articles."""
        for (index, message_id), (verdict, reason, _) in zip(self._reserved, judged, strict=True):
            if verdict in _TAKEN:
                self.answers[index] = b"239 " + message_id + b"\r\n" if message_id else b"235 article accepted\r\n"
            else:
                self.answers[index] = _rejection(message_id, reason or "seen before")
        self._reserved.clear()

    def refuse(self, reason: str) -> None:
        """Nothing could be taken. No answer to TAKETHIS can say so, but 400 and the end (RFC 4644 section 2.5)."""
        for index, message_id in self._reserved:
            if message_id:
                self.answers[index:] = [_line(b"400", reason)]
                self.closing = True
                break
            self.answers[index] = _line(b"436", reason)
        self._reserved.clear()


class NntpServer:
    """One sender's commands, and what is answered."""

    def __init__(self, reader: CommandReader, intake: Intake, claims: MessageIdClaims) -> None:
        self.reader = reader
        self._intake = intake
        self._claims = claims
        self._handlers: dict[bytes, Callable[[Command, ReplyBatch], None]] = {
            b"CAPABILITIES": lambda _, batch: batch.answers.append(CAPABILITIES),
            b"DATE": self._date,
            b"HELP": lambda _, batch: batch.answers.append(HELP),
            b"IHAVE": self._ihave,
            b"MODE": self._mode,
            b"QUIT": self._quit,
            b"STAT": self._stat,
            b"TAKETHIS": self._takethis,
        }

    def receive(self, data: bytes) -> list[ReplyBatch]:
        """Read on. After a closing turn nothing is read any more."""
        batches: list[ReplyBatch] = []
        while commands := self.reader.feed(data):
            batches.append(self._batch(commands))
            if batches[-1].closing:
                break
            data = b""
        return batches

    def disconnected(self) -> None:
        """The connection has ended."""
        self._claims.forget(self)

    def _batch(self, commands: list[Command]) -> ReplyBatch:
        batch = ReplyBatch()
        checks: list[tuple[int, bytes]] = []
        for command in commands:
            if command.verb == b"CHECK" and not command.error and not message_id_problem(command.argument):
                checks.append((len(batch.answers), command.argument))
                batch.answers.append(b"")
            else:
                self._answer(command, batch)
                if batch.closing:
                    break
        if checks:
            self._answer_checks(checks, batch)
        return batch

    def _answer(self, command: Command, batch: ReplyBatch) -> None:
        handler = self._handlers.get(command.verb)
        if command.error and command.body is None:
            batch.answers.append(_line(b"501", command.error))
        elif command.verb == b"CHECK":
            problem = message_id_problem(command.argument)
            batch.answers.append(_line(b"438 " + _echo(command.argument), problem))
        elif handler is None:
            batch.answers.append(_line(b"500", "unknown command; see HELP"))
        else:
            handler(command, batch)

    def _answer_checks(self, checks: list[tuple[int, bytes]], batch: ReplyBatch) -> None:
        now = time.monotonic()
        wants = self._intake.wanted([message_id for _, message_id in checks])
        for (index, message_id), want in zip(checks, wants, strict=True):
            if want is CheckResult.SEND and not self._claims.claim(message_id, self, now):
                want = CheckResult.LATER
            batch.answers[index] = _ANSWERS_TO_CHECK[want] + message_id + b"\r\n"

    def _takethis(self, command: Command, batch: ReplyBatch) -> None:
        message_id, body = command.argument, command.body or b""
        self._claims.release((message_id,))
        if not message_id:
            batch.answers.append(_line(b"501", command.error or "TAKETHIS needs a message-id"))
        elif problem := command.error or _upload_problem(message_id, body):
            batch.answers.append(_rejection(_echo(message_id), problem))
        else:
            batch.reserve(message_id, body)

    def _ihave(self, command: Command, batch: ReplyBatch) -> None:
        message_id = command.argument
        if command.body is not None:
            self._claims.release((message_id,))
            if problem := command.error or _upload_problem(message_id, command.body):
                batch.answers.append(_rejection(b"", problem))
            else:
                batch.reserve(b"", command.body)
        elif problem := message_id_problem(message_id):
            batch.answers.append(_line(b"435", problem) if message_id else _line(b"501", "IHAVE needs a message-id"))
        else:
            batch.answers.append(self._answer_ihave(command))

    def _answer_ihave(self, command: Command) -> bytes:
        (want,) = self._intake.wanted([command.argument])
        if want is CheckResult.HAVE:
            return b"435 seen before\r\n"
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
                # RFC 3977 section 5.3.2: 502 says that there will never be a reader, and ends the connection.
                batch.answers.append(b"502 reader mode is not supported\r\n")
                batch.closing = True
            case _:
                batch.answers.append(b"501 only MODE STREAM is supported\r\n")

    def _date(self, _: Command, batch: ReplyBatch) -> None:
        batch.answers.append(time.strftime("111 %Y%m%d%H%M%S\r\n", time.gmtime()).encode())

    def _quit(self, _: Command, batch: ReplyBatch) -> None:
        batch.answers.append(b"205 bye\r\n")
        batch.closing = True


def _upload_problem(message_id: bytes, body: bytes) -> str:
    """Why an article cannot be the one of the command; what else may be wrong with it shows when it is taken."""
    if problem := message_id_problem(message_id):
        return problem
    # In nearly all articles the header is where the message-id is met first.
    first = body.find(message_id)
    if body[max(first - _ID_HEADER_BYTES, 0) : max(first, 0)].lower() == b"message-id: ":
        return ""
    header = _ID_HEADER.search(body, 0, body.find(b"\r\n\r\n") + 1)
    return "header Message-ID does not match the command's message-id" if header and header[1] != message_id else ""


def _rejection(message_id: bytes, reason: str) -> bytes:
    return _line(b"439 " + message_id if message_id else b"437", reason)


def _line(start: bytes, text: str) -> bytes:
    return start + b" " + _UNPRINTABLE.sub(b"?", text.encode()[:_MAX_TEXT_BYTES]) + b"\r\n"


def _echo(argument: bytes) -> bytes:
    """What was given for a message-id, fit for a reply."""
    return re.sub(rb"[^!-~]", b"?", argument[:MAX_MESSAGE_ID_BYTES]) or b"?"
