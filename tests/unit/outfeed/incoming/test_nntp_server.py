"""The NNTP server's reply to each command."""

from collections.abc import Sequence

import pytest

from forebay.outfeed.incoming.intake import CheckResult, IntakeResult, Verdict
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.nntp_server import MessageIdClaims, NntpServer, ReplyBatch

ARTICLE = b"Message-ID: <a@b>\r\nSubject: x\r\n\r\ntext\r\n.\r\n"


class ScriptedIntake:
    """Returns a preset check result, and records its calls."""

    def __init__(self) -> None:
        self.want = CheckResult.SEND
        self.rejected: list[tuple[bytes, str]] = []
        self.asked: list[list[bytes]] = []

    def reject(self, message_id: bytes, reason: str) -> None:
        self.rejected.append((message_id, reason))

    def wanted(self, message_ids: Sequence[bytes]) -> list[CheckResult]:
        self.asked.append(list(message_ids))
        return [self.want] * len(message_ids)

    async def take(self, articles: Sequence[bytes], message_ids: Sequence[bytes]) -> list[IntakeResult]:
        raise NotImplementedError


@pytest.fixture
def intake():
    return ScriptedIntake()


@pytest.fixture
def claims():
    return MessageIdClaims()


@pytest.fixture
def server(intake, claims):
    return NntpServer(CommandReader(1000), intake, claims)


def only(batches: list[ReplyBatch]) -> ReplyBatch:
    assert len(batches) == 1
    return batches[0]


def answer(server: NntpServer, text: bytes) -> bytes:
    batch = only(server.receive(text))
    assert batch.ready
    return b"".join(batch.answers)


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (b"MODE STREAM", b"203 "),
        (b"mode stream", b"203 "),
        (b"MODE", b"501 "),
        (b"HELP", b"100 "),
        (b"DATE", b"111 20"),
        (b"LIST ACTIVE", b"500 "),
        (b"", b"500 "),
        (b"CHECK", b"438 ? "),
        (b"CHECK <no-at>", b"438 <no-at> Message-ID has a syntax error"),
        (b"CHECK <" + b"x" * 260 + b"@b>", b"438 <xxx"),
        (b"CHECK \x01\xff", b"438 ?? "),
        (b"CHECK " + b"x" * 600, b"501 line is over the limit of 512 bytes"),
        (b"IHAVE", b"501 "),
        (b"IHAVE <no-at>", b"435 Message-ID has a syntax error"),
        (b"STAT", b"412 "),
        (b"STAT 12", b"412 "),
    ],
)
def test_each_command_gets_the_expected_reply_within_the_line_limit(server, command, expected):
    reply = answer(server, command + b"\r\n")
    assert reply.startswith(expected)
    assert all(len(line) <= 510 for line in reply.split(b"\r\n"))


def test_capabilities_list_streaming_and_ihave(server):
    lines = answer(server, b"CAPABILITIES\r\n").split(b"\r\n")
    assert lines[:2] == [b"101 Capability list:", b"VERSION 2"]
    assert {b"IHAVE", b"STREAMING"} < set(lines)
    assert lines[-2:] == [b".", b""]


@pytest.mark.parametrize(("command", "code"), [(b"QUIT", b"205"), (b"MODE READER", b"502")])
def test_quit_and_mode_reader_close_the_connection(server, command, code):
    batch = only(server.receive(command + b"\r\nDATE\r\n"))
    assert batch.closing
    assert [line[:3] for line in batch.answers] == [code]


@pytest.mark.parametrize(
    ("want", "check", "ihave", "stat"),
    [
        (CheckResult.SEND, b"238 <a@b>\r\n", b"335 ", b"430 "),
        (CheckResult.HAVE, b"438 <a@b>\r\n", b"435 ", b"223 0 <a@b>\r\n"),
        (CheckResult.LATER, b"431 <a@b>\r\n", b"436 ", b"430 "),
        (CheckResult.PAUSED, b"431 <a@b>\r\n", b"436 ", b"403 "),
    ],
)
def test_check_ihave_and_stat_replies_follow_the_intake_result(server, intake, want, check, ihave, stat):
    intake.want = want
    assert answer(server, b"CHECK <a@b>\r\n") == check
    assert answer(server, b"STAT <a@b>\r\n").startswith(stat)
    assert answer(server, b"IHAVE <a@b>\r\n").startswith(ihave)


def test_pipelined_checks_query_the_intake_in_one_call(server, intake):
    reply = answer(server, b"CHECK <a@b>\r\nDATE\r\nCHECK <c@d>\r\n")
    assert intake.asked == [[b"<a@b>", b"<c@d>"]]
    assert [line[:3] for line in reply.splitlines()] == [b"238", b"111", b"238"]


def test_article_requested_on_one_connection_is_deferred_on_another(server, intake, claims):
    other = NntpServer(CommandReader(1000), intake, claims)
    answer(server, b"CHECK <a@b>\r\n")
    assert answer(other, b"CHECK <a@b>\r\n") == b"431 <a@b>\r\n"
    assert answer(other, b"IHAVE <a@b>\r\n").startswith(b"436")
    assert answer(server, b"CHECK <a@b>\r\n") == b"238 <a@b>\r\n"
    server.disconnected()
    assert answer(other, b"CHECK <a@b>\r\n") == b"238 <a@b>\r\n"


def test_answers_to_articles_wait_for_their_verdicts(server):
    batch = only(server.receive(b"DATE\r\nTAKETHIS <a@b>\r\n" + ARTICLE + b"CHECK <c@d>\r\n"))
    assert not batch.ready
    assert batch.articles == [ARTICLE]
    batch.fill([IntakeResult(Verdict.ACCEPTED)])
    assert batch.ready
    assert batch.answers[1:] == [b"239 <a@b>\r\n", b"238 <c@d>\r\n"]


@pytest.mark.parametrize(
    ("result", "takethis", "ihave"),
    [
        (IntakeResult(Verdict.ACCEPTED), b"239 <a@b>\r\n", b"235 article accepted\r\n"),
        (IntakeResult(Verdict.DUPLICATE), b"439 <a@b> seen before\r\n", b"437 seen before\r\n"),
        (IntakeResult(Verdict.NO_PEER), b"239 <a@b>\r\n", b"235 article accepted\r\n"),
        (IntakeResult(Verdict.REJECTED, "why"), b"439 <a@b> why\r\n", b"437 why\r\n"),
    ],
)
def test_intake_verdicts_map_to_takethis_and_ihave_replies(server, result, takethis, ihave):
    batch = only(server.receive(b"TAKETHIS <a@b>\r\n" + ARTICLE))
    batch.fill([result])
    assert batch.answers == [takethis]
    server.receive(b"IHAVE <a@b>\r\n")
    batch = only(server.receive(ARTICLE))
    batch.fill([result])
    assert batch.answers == [ihave]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (b"TAKETHIS\r\n" + ARTICLE, b"501 TAKETHIS needs a message-id"),
        (b"TAKETHIS <" + b"x" * 600 + b"@b>\r\n" + ARTICLE, b"501 line is over"),
        (b"TAKETHIS <no-at>\r\n" + ARTICLE, b"439 <no-at> Message-ID has a syntax error"),
        (b"TAKETHIS <a@b>\r\n" + b"x" * 1000 + b"\r\n.\r\n", b"439 <a@b> article of 1005 bytes is over the limit"),
    ],
)
def test_invalid_takethis_is_rejected_and_the_next_command_is_answered(server, text, expected):
    batch = only(server.receive(text + b"DATE\r\n"))
    assert batch.articles == []
    assert batch.answers[0].startswith(expected)
    assert batch.answers[1].startswith(b"111")


def test_protocol_level_rejections_are_reported_to_the_intake(server, intake):
    answer(server, b"CHECK <no-at>\r\nTAKETHIS <c>\r\n" + ARTICLE)
    assert [message_id for message_id, _ in intake.rejected] == [b"<no-at>", b"<c>"]


def test_full_intake_answers_the_first_pending_takethis_with_400_and_closes(server):
    batch = only(server.receive(b"CHECK <c@d>\r\nTAKETHIS <a@b>\r\n" + ARTICLE + b"CHECK <e@f>\r\n"))
    batch.refuse("disk is full\r\nreally")
    assert batch.answers == [b"238 <c@d>\r\n", b"400 disk is full??really\r\n"]
    assert batch.closing


def test_full_intake_defers_ihave_with_436(server):
    server.receive(b"IHAVE <a@b>\r\n")
    batch = only(server.receive(ARTICLE))
    batch.refuse("disk is full")
    assert batch.answers == [b"436 disk is full\r\n"]
    assert not batch.closing


def test_input_after_a_refused_ihave_is_parsed_as_a_command(server, intake):
    intake.want = CheckResult.HAVE
    assert [batch.answers[0][:3] for batch in server.receive(b"IHAVE <a@b>\r\nDATE\r\n")] == [b"435", b"111"]
