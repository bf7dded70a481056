"""The masterfeed: a verdict for each article, once it is durable, and what goes to which peer."""

import asyncio
import errno
import gc
import threading
from contextlib import contextmanager, suppress
from operator import attrgetter
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from forebay.common.turns import Turn
from forebay.msgstore import DiskFullError, StoreFailedError
from forebay.msgstore.disk import RealFile
from forebay.outfeed.article_ref import message_key
from forebay.outfeed.disk_space import RESERVE
from forebay.outfeed.errors import HistoryFullError, IntakeFullError, LogFullError
from forebay.outfeed.incoming.intake import CheckResult, Verdict
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.nntp_server import MessageIdClaims, NntpServer
from forebay.outfeed.incoming.routing import Routing
from forebay.outfeed.incoming.rules import PeerRules
from forebay.outfeed.masterfeed import YIELD_ARTICLES, Masterfeed
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle
from support.outfeed.article_storage import content, message_id, open_article_storage, wire

ACCEPTED, DUPLICATE, NO_PEER, REJECTED = Verdict


class RecordingPeerfeed:
    """A peerfeed that records the offered tokens."""

    def __init__(self) -> None:
        self.offered = []

    def offer(self, tokens):
        self.offered += tokens

    @property
    def names(self):
        return [token.message_id.partition(b"@")[0][1:].decode() for token in self.offered]


@pytest.fixture
async def intake(tmp_path):
    """A masterfeed with a peer for misc.* (0) and one for everything but comp.* (1)."""
    clock = FakeClock()
    async with open_article_storage(tmp_path, clock) as storage:
        for number in range(2):
            assert await storage.feedlog.add_peer(f"uid-{number}") == number
        masterfeed = Masterfeed(storage, clock)
        masterfeed.routing = Routing([PeerRules(0, "misc.*"), PeerRules(1, "*,!comp.*")])
        masterfeed.name_peers({"east": 0, "west": 1})
        masterfeed.peerfeeds = {0: RecordingPeerfeed(), 1: RecordingPeerfeed()}
        yield SimpleNamespace(
            clock=clock, storage=storage, masterfeed=masterfeed, peers=masterfeed.peerfeeds, feed=storage.feedlog
        )


async def offer(intake, *contents):
    return await intake.masterfeed.offer(contents, wire=False)


def verdicts(results):
    return [each.verdict for each in results]


async def converse(server, intake, text):
    """Return the replies of an NNTP server whose articles go to the masterfeed."""
    batches = server.receive(text)
    for batch in batches:
        server.settle(batch, await intake.masterfeed.take(batch.articles, batch.message_ids))
    return b"".join(answer for batch in batches for answer in batch.answers)


@pytest.mark.quick("bare LF-IHAVE")
@pytest.mark.parametrize("verb", [b"TAKETHIS", b"IHAVE"])
@pytest.mark.parametrize(
    "decoy", [b"", b"X-Old-Message-ID: %b\r\n", b"X-Note: text\nMessage-ID: %b\r\n"], ids=["none", "header", "bare LF"]
)
async def test_article_whose_id_differs_from_its_command_is_rejected_and_blocks_neither_id(intake, verb, decoy):
    server = NntpServer(CommandReader(10_000), intake.masterfeed, MessageIdClaims())
    named, actual = message_id("named"), message_id("actual")

    replies = await converse(server, intake, b"%b %b\r\n" % (verb, named))
    replies += await converse(server, intake, decoy.replace(b"%b", named) + wire("actual"))
    checks = await converse(server, intake, b"CHECK %b\r\nCHECK %b\r\n" % (named, actual))

    assert b"header Message-ID does not match" in replies
    assert (intake.peers[1].names, intake.masterfeed.counts.rejected) == ([], 1)
    assert [line[:3] for line in checks.splitlines()] == [b"238", b"238"]


@pytest.mark.parametrize(
    "header", [b"message-id: ", b"Message-ID: \r\n ", b"X-Note: text\nMessage-ID: <other@b>\r\nMessage-ID:  "]
)
async def test_id_of_a_command_matches_any_form_of_the_header_that_the_parser_reads(intake, header):
    server = NntpServer(CommandReader(10_000), intake.masterfeed, MessageIdClaims())
    article = wire("a").replace(b"Message-ID: ", header)

    assert (await converse(server, intake, b"TAKETHIS %b\r\n%b" % (message_id("a"), article))).startswith(b"239")


async def test_a_rejection_is_logged_with_its_message_id_and_reason(intake):
    with capture_logs() as logs:
        (verdict,) = await offer(intake, b"Message-ID: <a\x1b@b>\r\n\r\nText.\r\n")
    assert [(entry["message_id"], entry["reason"]) for entry in logs] == [("<a?@b>", "header Date is missing")]
    assert (verdict.message_id, intake.masterfeed.counts.rejected) == (b"<a?@b>", 1)


async def test_article_with_explicit_recipients_bypasses_routing_and_history(intake):
    article = content("a", group="comp.x")
    for recipients in ({0: ["east"], 1: ["west"]}, {0: ["west"], 1: ["east"]}):
        results = await intake.masterfeed.offer([article] * 2, wire=False, recipients=recipients)
        assert verdicts(results) == [ACCEPTED] * 2
    assert [peer.names for peer in intake.peers.values()] == [["a", "a"]] * 2
    assert (verdicts(await offer(intake, article)), len(intake.storage.history)) == ([DUPLICATE], 1)
    # Each of the four deliveries holds a reference to the one body.
    intake.storage.store.remove([message_key(message_id("a"))] * 3)
    assert await intake.masterfeed.stored_body(message_id("a"))


async def test_an_unknown_recipient_is_reported_and_does_not_affect_the_others(intake):
    recipients = {0: ["north", "east"], 1: ["south"]}
    results = await intake.masterfeed.offer([content("a"), content("b")], wire=False, recipients=recipients)
    assert (verdicts(results), results[1].reason) == ([ACCEPTED, REJECTED], "no Peerfeed is named south: create it")
    assert [peer.names for peer in intake.peers.values()] == [["a"], []]
    assert (intake.masterfeed.unknown_peers, intake.masterfeed.counts.unknown_peer) == ({"north", "south"}, 2)


@contextmanager
def gate(target, name):
    """Calls of a coroutine function wait until the gate is opened, or raise what it is given."""
    real = getattr(target, name)
    gate = asyncio.get_running_loop().create_future()

    async def gated(*args):
        await asyncio.shield(gate)
        return await real(*args)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(target, name, gated)
        yield gate


@contextmanager
def slow_log_sync():
    """Syncs of the feed log wait until the block ends. Yields an event that is set when one has begun."""
    begun, released = threading.Event(), threading.Event()
    real = RealFile.datasync

    def datasync(file):
        if file.name.endswith(".log"):
            begun.set()
            released.wait()
        real(file)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RealFile, "datasync", datasync)
        try:
            yield begun
        finally:
            released.set()


def failing(error):
    def fail(*args):
        raise error

    return fail


def failing_async(error):
    async def fail(*args):
        raise error

    return fail


# Verdicts


async def test_every_article_gets_its_verdict_in_order(intake):
    results = await offer(
        intake,
        content("a"),
        b"nonsense\r\n",
        content("b", group="comp.test"),
        content("a"),
        content("c", group="sci.test"),
    )
    assert verdicts(results) == [ACCEPTED, REJECTED, NO_PEER, DUPLICATE, ACCEPTED]
    assert results[1].reason
    counts = intake.masterfeed.counts
    assert (counts.accepted, counts.duplicate, counts.no_peer, counts.rejected) == (2, 1, 1, 1)


async def test_articles_that_no_peer_wants_are_logged_once(intake):
    with capture_logs() as logs:
        await offer(intake, content("a", group="comp.test"), content("b", group="comp.test"))
    assert [each["event"] for each in logs] == ["articles are discarded because no peer wants them"]


async def test_empty_offer_returns_no_verdicts(intake):
    assert await offer(intake) == []


@pytest.mark.parametrize("group", ["misc.test", "comp.test"], ids=["accepted", "no peer"])
async def test_repeated_article_is_a_duplicate_even_if_no_peer_wanted_it(intake, group):
    await offer(intake, content("a", group=group))
    assert verdicts(await offer(intake, content("a", group=group))) == [DUPLICATE]


async def test_rejected_message_id_can_be_offered_again(intake):
    assert verdicts(await offer(intake, content("a").replace(b"Subject: a\r\n", b""))) == [REJECTED]
    assert verdicts(await offer(intake, content("a"))) == [ACCEPTED]


async def test_old_articles_are_rejected_unless_that_is_turned_off(intake):
    intake.clock.advance(20 * 86_400)
    (result,) = await offer(intake, content("a"))
    assert result.verdict is REJECTED
    assert result.reason.startswith("too old")
    assert result.message_id == message_id("a")
    intake.masterfeed.reject_old = False
    assert verdicts(await offer(intake, content("a"))) == [ACCEPTED]


async def test_nntp_intake_accepts_only_articles_in_wire_format(intake):
    assert verdicts(await intake.masterfeed.take([wire("a"), content("b")], [message_id("a"), message_id("b")])) == [
        ACCEPTED,
        REJECTED,
    ]


async def test_large_batch_yields_to_the_event_loop(intake):
    turns = 0

    async def count_turns():
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    counting = asyncio.ensure_future(count_turns())
    await intake.masterfeed._offer_all([b"nonsense\r\n"] * 1500, wire=False, recipients={})
    counting.cancel()
    assert turns >= 5


# Storage and fan-out


async def test_bodies_are_stored_once_with_a_reference_for_each_peer(intake):
    await offer(intake, content("a"), content("b", group="sci.test"))
    assert dict(intake.feed.references()) == {message_key(message_id("a")): 2, message_key(message_id("b")): 1}
    stored = intake.storage.store.read([message_key(message_id("a"))])
    assert [bytes(body) for body in stored] == [wire("a")]


async def test_each_peer_is_offered_the_articles_that_match_its_rules(intake):
    await offer(intake, content("a"), content("b", group="sci.test"), content("c"))
    assert intake.peers[0].names == ["a", "c"]
    assert intake.peers[1].names == ["a", "b", "c"]
    assert [token.seq for token in intake.peers[0].offered] == [0, 2]
    token = intake.peers[0].offered[0]
    assert (token.size, token.arrival, token.tries) == (len(wire("a")), 1_700_000_000_000, 0)
    assert intake.masterfeed.fan_out.head == 3


async def test_newly_accepted_bodies_are_served_from_memory(intake):
    await offer(intake, content("a"))
    loaded = intake.storage.bodies.load(intake.peers[0].offered, None)
    assert loaded == [wire("a")]


async def test_article_is_not_offered_to_peers_until_it_is_durable(intake):
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        assert not work.done()
        assert not intake.peers[0].offered
        opening.set_result(None)
        assert verdicts(await work) == [ACCEPTED]
    assert intake.peers[0].names == ["a"]


async def test_bodies_are_synced_before_their_records_are_written(intake, monkeypatch):
    await offer(intake, content("first"))  # creates the files
    events = []

    def record(name):
        real = getattr(RealFile, name)

        def recorded(file, *args):
            if (kind := file.name.rpartition(".")[2]) in ("messages", "log"):
                events.append(f"{name} {kind}")
            return real(file, *args)

        monkeypatch.setattr(RealFile, name, recorded)

    record("append")
    record("datasync")
    assert verdicts(await intake.masterfeed.take([wire("a"), wire("b")], [message_id("a"), message_id("b")])) == [
        ACCEPTED,
        ACCEPTED,
    ]
    assert events == ["append messages", "datasync messages", "append log"]
    await intake.storage.flush({})
    assert events[3:] == ["datasync log"]


@pytest.mark.holds_threads
async def test_batches_are_accepted_during_the_periodic_sync_of_the_log(intake):
    for name in "ab":
        await offer(intake, content(name))
    with slow_log_sync() as begun:
        flush = asyncio.ensure_future(intake.storage.flush({}))
        await eventually(begun.is_set)
        assert verdicts(await offer(intake, content("c"))) == [ACCEPTED]
        assert not flush.done()
    await flush
    assert intake.peers[0].names == ["a", "b", "c"]


async def test_article_stays_pending_for_a_peer_detached_during_the_write(intake):
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        intake.masterfeed.peerfeeds = {1: intake.peers[1]}
        opening.set_result(None)
        assert verdicts(await work) == [ACCEPTED]
    assert list(intake.feed.owed(0)) == list(intake.feed.owed(1)) == [0]


async def test_article_is_fanned_out_even_if_the_offer_is_canceled(intake):
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        work.cancel()
        with pytest.raises(asyncio.CancelledError):
            await work
        opening.set_result(None)
        await eventually(lambda: intake.peers[0].offered)
    assert verdicts(await offer(intake, content("a"))) == [DUPLICATE]


@pytest.mark.slow
async def test_refusal_of_a_canceled_offer_is_not_logged_as_an_exception(intake, monkeypatch):
    unhandled = []
    monkeypatch.setattr(asyncio.get_running_loop(), "call_exception_handler", unhandled.append)
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        work.cancel()
        await asyncio.wait([work])
        opening.set_exception(DiskFullError("disk full"))
        await eventually(lambda: intake.masterfeed.counts.refused)
    del work, opening
    await settle(50)
    gc.collect()
    assert not [each for each in unhandled if isinstance(each.get("exception"), IntakeFullError)]


# Concurrent duplicates


async def test_concurrent_copy_is_a_duplicate_once_the_first_is_stored(intake):
    with gate(intake.feed, "append") as opening:
        first = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        second = asyncio.ensure_future(offer(intake, content("a"), b"nonsense\r\n"))
        await settle(50)
        assert not second.done()
        opening.set_result(None)
        assert verdicts(await first) == [ACCEPTED]
        assert verdicts(await second) == [DUPLICATE, REJECTED]


async def test_concurrent_copy_also_fails_when_the_first_cannot_be_stored(intake):
    with gate(intake.feed, "append") as opening:
        first = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        second = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        opening.set_exception(LogFullError("full"))
        for work in (first, second):
            with pytest.raises(IntakeFullError):
                await work
    assert verdicts(await offer(intake, content("a"))) == [ACCEPTED]


async def test_concurrent_batches_are_checked_and_stored_in_arrival_order(intake):
    padding = [b"nonsense\r\n"] * YIELD_ARTICLES
    first = offer(intake, content("a"), *padding, content("b"))
    second = offer(intake, content("b"), content("c"), content("a"))
    one, other = await asyncio.gather(first, second)
    assert (one[0].verdict, one[-1].verdict) == (ACCEPTED, ACCEPTED)
    assert verdicts(other) == [DUPLICATE, ACCEPTED, DUPLICATE]
    assert intake.peers[0].names == ["a", "b", "c"]


async def test_slow_routing_lets_other_tasks_run_but_no_batch_overtake(intake, monkeypatch):
    monkeypatch.setattr("forebay.common.turns.TURN_SECONDS", 0)
    route, steps = intake.masterfeed.routing.route, []

    def slow_route(article):
        steps.append("route")
        asyncio.get_running_loop().call_soon(steps.append, "other")
        return route(article)

    intake.masterfeed.routing.route = slow_route
    results = await asyncio.gather(offer(intake, *map(content, "abc")), offer(intake, content("c"), content("d")))
    assert list(map(verdicts, results)) == [[ACCEPTED] * 3, [DUPLICATE, ACCEPTED]]
    assert steps[:4] == ["route", "other"] * 2
    assert intake.peers[0].names == [*"abcd"]


async def test_check_defers_an_article_that_is_being_written(intake):
    asked = [message_id(name) for name in ("new", "arriving", "old")]
    await offer(intake, content("old"))
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("arriving")))
        await settle(50)
        assert intake.masterfeed.wanted(asked) == [CheckResult.SEND, CheckResult.LATER, CheckResult.HAVE]
        opening.set_result(None)
        await work
    assert intake.masterfeed.wanted(asked) == [CheckResult.SEND, CheckResult.HAVE, CheckResult.HAVE]


# Full storage


@pytest.mark.quick("log")
@pytest.mark.parametrize(
    ("part", "method", "error", "later"),
    [
        ("feedlog.capacity", "check", LogFullError("log full"), False),
        ("history", "reserve", HistoryFullError("history full"), False),
        ("store._writer", "_check_space", OSError(errno.ENOSPC, "no space"), False),
        ("feedlog", "append", LogFullError("log full"), True),
        ("feedlog._writer", "_write", DiskFullError("disk full"), False),
    ],
    ids=["log", "history", "store", "log at the last moment", "disk of the log"],
)
async def test_full_storage_stores_nothing_and_the_batch_can_be_offered_again(intake, part, method, error, later):
    with pytest.MonkeyPatch.context() as patch:
        fail = failing_async(error) if later else failing(error)
        patch.setattr(attrgetter(part)(intake.storage), method, fail)
        with pytest.raises(IntakeFullError, match=error.args[-1]):
            await offer(intake, content("a"), content("b"))
    assert not intake.peers[0].offered
    assert intake.storage.store.stats.messages == 0
    assert intake.masterfeed.counts.accepted == 0
    assert verdicts(await offer(intake, content("a"), content("b"))) == [ACCEPTED, ACCEPTED]


async def test_refused_copy_of_a_stored_article_does_not_release_its_body(intake, monkeypatch):
    await intake.masterfeed.offer([content("a")], wire=False, recipients={0: ["east"]})
    monkeypatch.setattr(intake.storage.store, "put_blocking", failing(DiskFullError("disk full")))
    with pytest.raises(IntakeFullError):
        await intake.masterfeed.offer([content("a"), content("b")], wire=False, recipients={0: ["west"]})
    assert await intake.masterfeed.stored_body(message_id("a")) == wire("a")


async def test_full_history_also_refuses_articles_that_no_peer_wants(intake):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(intake.storage.history, "add_batch", failing(HistoryFullError("history full")))
        with pytest.raises(IntakeFullError, match="history full"):
            await offer(intake, content("a"), content("b", group="comp.test"))
    assert verdicts(await offer(intake, content("a"), content("b", group="comp.test"))) == [ACCEPTED, NO_PEER]


async def test_logged_article_is_fanned_out_even_if_the_history_fills_up(intake):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(intake.storage.history, "add_batch", failing(HistoryFullError("history full")))
        try:
            await offer(intake, content("a"))
        except IntakeFullError:
            assert not list(intake.feed.owed(0))
        else:
            assert intake.peers[0].names == ["a"]


async def test_article_whose_log_sync_has_failed_keeps_its_body_for_the_next_start(intake, tmp_path, monkeypatch):
    """The start finds its record, so the sender's second attempt is a duplicate."""
    flush = RealFile._flush

    def fail_for_the_log(file):
        if file.name.endswith(".log"):
            raise OSError(errno.EIO, "sync failed")
        flush(file)

    with monkeypatch.context() as patch:
        patch.setattr(RealFile, "_flush", fail_for_the_log)
        with pytest.raises(StoreFailedError):
            await offer(intake, content("a"))
    with suppress(StoreFailedError):
        await intake.storage.close()
    async with open_article_storage(tmp_path, intake.clock) as storage:
        masterfeed = Masterfeed(storage, intake.clock)
        assert await masterfeed.stored_body(message_id("a")) == wire("a")
        assert masterfeed.wanted([message_id("a")]) == [CheckResult.HAVE]


async def test_disk_failure_stops_the_intake(intake):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(intake.storage.store, "put_blocking", failing(StoreFailedError("sync failed")))
        with pytest.raises(StoreFailedError):
            await offer(intake, content("a"))
    assert intake.storage.fault.error
    assert intake.masterfeed.wanted([message_id("b")]) == [CheckResult.PAUSED]
    with pytest.raises(IntakeFullError, match="sync failed"):
        await offer(intake, content("b"))


async def test_disk_full_refusal_is_counted_and_logged_even_with_some_free_space(intake, monkeypatch):
    monkeypatch.setattr(type(intake.storage), "disk_free", RESERVE + 50)
    assert not intake.masterfeed.disk_full
    monkeypatch.setattr(intake.storage.store, "put_blocking", failing(DiskFullError("disk full")))
    with pytest.raises(IntakeFullError), capture_logs() as logs:
        await offer(intake, content("a"))
    assert intake.masterfeed.disk_full
    assert (intake.masterfeed.counts.refused, logs[0]["event"]) == ({"disk-full": 1}, "articles refused")


async def test_write_seconds_reports_the_duration_of_a_stalled_write(intake):
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        intake.clock.advance(40)
        assert intake.masterfeed.write_seconds == 40
        opening.set_result(None)
        await work
    assert intake.masterfeed.write_seconds == 0


async def test_closed_intake_refuses_offers_with_the_reason(intake):
    intake.masterfeed.closed = "the service is shutting down"
    with pytest.raises(IntakeFullError, match="the service is shutting down"):
        await offer(intake, content("a"))


# Explaining


@pytest.mark.parametrize(
    ("article", "verdict"),
    [(content("a"), ACCEPTED), (content("b", group="comp.test"), NO_PEER), (content("old"), DUPLICATE)],
    ids=["accepted", "no peer", "duplicate"],
)
async def test_judge_predicts_the_verdict_of_an_offer(intake, article, verdict):
    await offer(intake, content("old"))
    found, result = intake.masterfeed.evaluate(article)
    assert result.verdict is verdict
    assert result.message_id == found.message_id
    assert verdicts(await offer(intake, article)) == [verdict]


async def test_judge_returns_the_reason_for_a_rejection(intake):
    found, result = intake.masterfeed.evaluate(b"nonsense\r\n")
    assert found is None
    assert result.verdict is REJECTED
    assert result.reason


async def test_judge_reports_an_article_being_written_as_a_duplicate(intake):
    with gate(intake.feed, "append") as opening:
        work = asyncio.ensure_future(offer(intake, content("a")))
        await settle(50)
        assert intake.masterfeed.evaluate(content("a"))[1].verdict is DUPLICATE
        opening.set_result(None)
        await work


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_long_fan_out_pauses_and_is_not_overtaken_by_a_later_batch(intake, monkeypatch, is_cancelled):
    monkeypatch.setattr("forebay.outfeed.masterfeed.FAN_OUT_OFFERS", 2)
    peer = intake.peers[0]
    first_head = intake.masterfeed.fan_out.head
    # After two articles, the first batch pauses at every chance, so only the second can go on.
    monkeypatch.setattr(Turn, "is_over", lambda _: len(peer.offered) >= 2 and asyncio.current_task() is first)
    first = asyncio.create_task(intake.masterfeed.take([wire(name) for name in "abcd"], ()))
    await eventually(lambda: peer.offered)
    assert (peer.names, intake.masterfeed.fan_out.head) == (["a", "b"], first_head + 2)
    if is_cancelled:
        first.cancel()
    await offer(intake, content("e"))
    await asyncio.wait([first])
    assert peer.names == intake.peers[1].names == list("abcde")
