"""OutfeedService: requests in, answers out, without a socket."""

import asyncio
from dataclasses import replace

import pytest

from forebay.common.errors import (
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    ResourceExhaustedError,
    UnavailableError,
)
from forebay.outfeed.errors import IntakeFullError
from forebay.outfeed.incoming.intake import IntakeResult, Verdict
from forebay.outfeed.peering.peer import PAUSED_BY_CALL
from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.servicer import (
    ARTICLES_PER_TURN,
    MAX_BATCH_ARTICLES,
    MAX_CONCURRENT_BATCHES,
    MAX_PAGE_SIZE,
    OutfeedServicer,
    _runs,
    explanation,
)
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle
from support.common.manifests import peer_options
from support.outfeed.article_storage import content
from support.outfeed.peerfeed_harness import IDLE

ACCEPTED, DUPLICATE, NO_PEER, REJECTED = (IntakeResult(verdict) for verdict in Verdict)


class GatedMasterfeed:
    """A masterfeed that accepts a batch when the test opens its gate."""

    def __init__(self):
        self.offered = []
        self.gates = []

    async def offer(self, contents, *, wire, recipients):
        assert not wire
        self.offered.append(list(contents))
        self.gates.append(asyncio.get_running_loop().create_future())
        await self.gates[-1]
        return [ACCEPTED] * len(contents)

    def open(self, *indexes):
        for index in indexes:
            self.gates[index].set_result(None)


class OfferStream:
    """A stream of batches of two articles. With `open_end`, it stays open until that event is set."""

    def __init__(self, count, *, open_end=False):
        self.left = list(range(count))
        self.open_end = asyncio.Event()
        if not open_end:
            self.open_end.set()
        self.read = 0

    def __aiter__(self):
        return self

    async def __anext__(self):
        if not self.left:
            await self.open_end.wait()
            raise StopAsyncIteration
        number = self.left.pop(0)
        self.read += 1
        articles = [pb.Article(content=b"%d" % (2 * number + index)) for index in range(2)]
        return pb.OfferRequest(first=2 * number, articles=articles)


@pytest.fixture
async def intake():
    return GatedMasterfeed()


@pytest.fixture
async def servicer(intake):
    servicer = OutfeedServicer(FakeClock())
    servicer.masterfeed = intake
    return servicer


@pytest.fixture
async def configured(harness):
    """A servicer of an outfeed with the peers a and b."""
    await harness.add("a", "b")
    servicer = OutfeedServicer(harness.clock)
    servicer.masterfeed, servicer.peers = harness.masterfeed, harness.peers
    return servicer


async def gather(responses, into):
    async for response in responses:
        into.append(response)


def ranges(responses):
    return [(verdict.first, verdict.count, verdict.outcome) for each in responses for verdict in each.verdicts]


# Offer


async def test_offer_answers_batches_in_order_even_if_stored_out_of_order(servicer, intake):
    responses = []
    work = asyncio.ensure_future(gather(servicer.Offer(OfferStream(3), None), responses))
    await settle()
    assert intake.offered == [[b"0", b"1"], [b"2", b"3"], [b"4", b"5"]]
    intake.open(1, 2)
    await settle()
    assert responses == []
    intake.open(0)
    await work
    assert ranges(responses) == [(first, 2, pb.OUTCOME_ACCEPTED) for first in (0, 2, 4)]


async def test_offer_answers_a_batch_without_waiting_for_the_next(servicer, intake):
    responses = []
    requests = OfferStream(1, open_end=True)
    work = asyncio.ensure_future(gather(servicer.Offer(requests, None), responses))
    await settle()
    intake.open(0)
    await settle()
    assert len(responses) == 1
    requests.open_end.set()
    await work


async def test_offer_limits_the_number_of_concurrent_batches(servicer, intake):
    requests = OfferStream(MAX_CONCURRENT_BATCHES + 5)
    responses = []
    work = asyncio.ensure_future(gather(servicer.Offer(requests, None), responses))
    await settle()
    assert len(intake.offered) == MAX_CONCURRENT_BATCHES
    intake.open(0)
    await settle()
    assert len(intake.offered) == MAX_CONCURRENT_BATCHES + 1
    while len(responses) < MAX_CONCURRENT_BATCHES + 5:
        intake.open(*[index for index, gate in enumerate(intake.gates) if not gate.done()])
        await settle()
    await work


async def single(request):
    yield request


async def test_large_batch_is_unpacked_in_turns_with_its_order_and_recipients(servicer):
    count, offers, turns = 3 * ARTICLES_PER_TURN + 1, [], []

    async def offer(contents, *, wire, recipients):
        offers.append((contents, recipients, len(turns)))
        return [ACCEPTED] * len(contents)

    async def count_turns():
        while True:
            turns.append(None)
            await asyncio.sleep(0)

    servicer.masterfeed.offer = offer
    articles = [pb.Article(content=b"%d" % number) for number in range(count)]
    articles[-1].peers.append("east")
    counting = asyncio.create_task(count_turns())
    for some in (articles[:1], articles):
        turns.clear()
        await gather(servicer.Offer(single(pb.OfferRequest(articles=some)), None), [])
    counting.cancel()

    [(_, _, few), (contents, recipients, many)] = offers
    assert (contents, recipients) == ([article.content for article in articles], {count - 1: ["east"]})
    assert many >= few + 3


async def test_request_with_too_many_articles_is_refused(servicer, intake):
    request = pb.OfferRequest.FromString(pb.OfferRequest(articles=[{}]).SerializeToString() * (MAX_BATCH_ARTICLES + 1))
    with pytest.raises(InvalidArgumentError, match=r"articles.* 200001 items: send at most 200000"):
        await gather(servicer.Offer(single(request), None), [])
    assert intake.offered == []


@pytest.mark.slow
async def test_listing_refuses_more_names_than_there_can_be_peers(configured):
    assert len((await configured.ListPeers(pb.ListPeersRequest(peers=["a"] * 2040), None)).peers) == 2040
    with pytest.raises(InvalidArgumentError, match=r"peers.* 2041 items"):
        await configured.ListPeers(pb.ListPeersRequest(peers=["a"] * 2041), None)


async def test_empty_offer_stream_ends_without_responses(servicer):
    responses = []
    await gather(servicer.Offer(OfferStream(0), None), responses)
    assert responses == []


async def test_full_intake_fails_the_offer_with_resource_exhausted_and_a_retry_delay(servicer, intake):
    work = asyncio.ensure_future(gather(servicer.Offer(OfferStream(2), None), []))
    await settle()
    intake.gates[0].set_exception(IntakeFullError("the log is full"))
    with pytest.raises(ResourceExhaustedError, match="the log is full") as refused:
        await work
    assert (refused.value.reason, refused.value.retry_after) == ("INTAKE_FULL", 5.0)
    await settle()
    assert intake.gates[1].cancelled()


async def test_canceled_offer_cancels_its_pending_batches(servicer, intake):
    work = asyncio.ensure_future(gather(servicer.Offer(OfferStream(2, open_end=True), None), []))
    await settle()
    work.cancel()
    with pytest.raises(asyncio.CancelledError):
        await work
    await settle()
    assert [gate.cancelled() for gate in intake.gates] == [True, True]


async def test_request_stream_error_is_raised_after_earlier_batches_are_answered(servicer, intake):
    async def broken():
        async for request in OfferStream(1):
            yield request
        raise ConnectionError("gone")

    responses = []
    work = asyncio.ensure_future(gather(servicer.Offer(broken(), None), responses))
    await settle()
    intake.open(0)
    with pytest.raises(ConnectionError):
        await work
    assert len(responses) == 1


def test_consecutive_equal_verdicts_are_merged_except_for_rejections():
    bad = IntakeResult(Verdict.REJECTED, "header Date is not a valid date", b"<x@y>")
    runs = list(_runs(10, [ACCEPTED, ACCEPTED, DUPLICATE, bad, bad, NO_PEER, ACCEPTED]))
    assert [(run.first, run.count, run.outcome) for run in runs] == [
        (10, 2, pb.OUTCOME_ACCEPTED),
        (12, 1, pb.OUTCOME_DUPLICATE),
        (13, 1, pb.OUTCOME_REJECTED),
        (14, 1, pb.OUTCOME_REJECTED),
        (15, 1, pb.OUTCOME_NO_PEER),
        (16, 1, pb.OUTCOME_ACCEPTED),
    ]
    assert {(run.reason, run.message_id) for run in runs if run.reason} == {
        ("header Date is not a valid date", "<x@y>")
    }


# Explain


async def test_explain_names_the_rule_that_excludes_each_peer(harness):
    await harness.apply(peer_options("b", groups=["comp.*"]), peer_options("a"))
    explained = explanation(harness.masterfeed, harness.peers, content("one"))
    assert (explained.outcome, explained.message_id) == (pb.OUTCOME_ACCEPTED, "<one@example.org>")
    assert [(peer.peer, peer.wanted, peer.rule) for peer in explained.peers] == [
        ("a", True, ""),
        ("b", False, "groups"),
    ]
    assert explained.peers[1].detail


async def test_explain_gives_a_reason_and_no_peers_for_a_rejected_article(harness):
    await harness.add("a")
    explained = explanation(harness.masterfeed, harness.peers, b"nonsense\r\n")
    assert explained.outcome == pb.OUTCOME_REJECTED
    assert explained.reason
    assert not explained.peers


async def test_explain_reports_the_delay_pause_or_hours_that_hold_an_article(harness):
    await harness.apply(
        peer_options("delayed", delay="1m"),
        peer_options("paused", pause=True),
        peer_options("stopped"),
        peer_options("night", hours={"windows": [{"start": "00:00", "end": "00:01"}]}),
    )
    harness.peers["stopped"].pause()
    harness.clock.advance(3600)
    explained = explanation(harness.masterfeed, harness.peers, content("one"))
    assert all(peer.wanted for peer in explained.peers)
    assert {peer.peer: peer.rule for peer in explained.peers} == {
        "delayed": "delay",
        "night": "hours",
        "paused": "pause",
        "stopped": "",
    }
    assert PAUSED_BY_CALL in explained.peers[-1].detail


async def test_explain_can_be_retried_while_a_peer_is_being_renamed(harness):
    await harness.add("a")
    renaming = asyncio.create_task(harness.apply(replace(peer_options("b"), adopted_id=peer_options("a").uid)))
    await eventually(lambda: not list(harness.peers), every=0)
    with pytest.raises(UnavailableError, match="being renamed"):
        explanation(harness.masterfeed, harness.peers, content("one"))
    await renaming
    assert [peer.peer for peer in explanation(harness.masterfeed, harness.peers, content("one")).peers] == ["b"]


async def test_explain_looks_up_a_stored_article_by_message_id(configured, harness):
    await harness.offer("one")
    request = pb.ExplainRequest(message_id="<one@example.org>")
    explained = await configured.Explain(request, None)
    assert (explained.message_id, explained.outcome) == ("<one@example.org>", pb.OUTCOME_DUPLICATE)
    assert [peer.peer for peer in explained.peers] == ["a", "b"]


async def test_explain_raises_not_found_for_an_unknown_message_id(configured):
    with pytest.raises(NotFoundError, match="pass the article's headers instead"):
        await configured.Explain(pb.ExplainRequest(message_id="<one@example.org>"), None)


async def test_list_refusals_returns_all_peers_or_the_requested_ones(configured, harness):
    harness.peers["b"].feed.settler.replies.add(Outcome.REJECTED, "439 no", 3)
    everyone = await configured.ListRefusals(pb.ListRefusalsRequest(), None)
    assert [(peer.peer, len(peer.refusals)) for peer in everyone.peers] == [("a", 0), ("b", 1)]
    some = await configured.ListRefusals(pb.ListRefusalsRequest(peers=["a"]), None)
    assert [peer.peer for peer in some.peers] == ["a"]
    with pytest.raises(NotFoundError):
        await configured.ListRefusals(pb.ListRefusalsRequest(peers=["c"]), None)


async def test_explain_does_not_record_the_article(configured, harness):
    await configured.Explain(pb.ExplainRequest(article=pb.Article(content=content("one"))), None)
    (result,) = await harness.offer("one")
    assert result.verdict is Verdict.ACCEPTED


# Peers


async def test_list_peers_returns_all_peers_or_the_requested_ones(configured):
    everyone = await configured.ListPeers(pb.ListPeersRequest(), None)
    assert [peer.name for peer in everyone.peers] == ["a", "b"]
    some = await configured.ListPeers(pb.ListPeersRequest(peers=["b"]), None)
    assert [peer.name for peer in some.peers] == ["b"]


async def test_list_peers_raises_not_found_for_an_unknown_peer(configured):
    with pytest.raises(NotFoundError):
        await configured.ListPeers(pb.ListPeersRequest(peers=["nobody"]), None)


async def test_watch_peers_streams_updates_until_the_service_stops(configured, harness):
    request = pb.WatchPeersRequest(peers=["a"])
    request.interval.FromMilliseconds(100)
    responses = []
    work = asyncio.ensure_future(gather(configured.WatchPeers(request, None), responses))
    await eventually(lambda: len(responses) > 1)
    configured.end()
    with pytest.raises(UnavailableError):
        await work
    assert {peer.name for response in responses for peer in response.peers} == {"a"}
    assert responses[0].time.ToMilliseconds() == int(harness.clock.wall() * 1000)


@pytest.mark.parametrize("milliseconds", [0, 99, 3_600_001, -1])
async def test_watch_peers_rejects_an_interval_out_of_range(configured, milliseconds):
    request = pb.WatchPeersRequest()
    request.interval.FromMilliseconds(milliseconds)
    with pytest.raises(InvalidArgumentError) as refused:
        await gather(configured.WatchPeers(request, None), [])
    assert [violation.field for violation in refused.value.violations] == ["interval"]


async def test_pause_and_resume_change_the_peer_state(configured):
    paused = await configured.Pause(pb.PauseRequest(peer="a"), None)
    assert (paused.peer.state, paused.peer.reason) == (pb.PEER_STATE_PAUSED, PAUSED_BY_CALL)
    resumed = await configured.Resume(pb.ResumeRequest(peer="a"), None)
    assert resumed.peer.state != pb.PEER_STATE_PAUSED


@pytest.mark.slow
async def test_resume_fails_for_a_peer_paused_in_its_spec(configured, harness):
    await harness.apply(peer_options("a", pause=True), peer_options("b"))
    with pytest.raises(FailedPreconditionError, match=r"set spec\.pause to false") as refused:
        await configured.Resume(pb.ResumeRequest(peer="a"), None)
    assert refused.value.reason == "PAUSED_BY_SPEC"


async def test_flush_returns_the_number_of_spilled_articles(configured, harness, fake_connections):
    fake_connections.created[0].open(capacity=0)
    await harness.offer("one", "two")
    assert (await configured.Flush(pb.FlushRequest(peer="a"), None)).entries == 2


async def test_a_flush_is_refused_while_redis_cannot_be_used(configured, harness):
    harness.redis.unavailable = True
    await harness.tick()
    with pytest.raises(UnavailableError, match="peer a: Redis is away"):
        await configured.Flush(pb.FlushRequest(peer="a"), None)


# Dead letters


@pytest.fixture
async def with_dead_letters(configured, harness, fake_connections):
    await harness.apply(peer_options("a", deadLetter={"maxTries": 1}), peer_options("b"))
    fake_connections.created[0].open()
    await harness.offer("one", "two", "three")
    feed = fake_connections.created[0].feed
    feed.settle(Outcome.FAILED, feed.take(9), "501 bad")
    await settle(IDLE)
    return configured


async def test_list_dead_letters_is_paginated(with_dead_letters):
    request = pb.ListDeadLettersRequest(peer="a", page_size=2)
    first_page = await with_dead_letters.ListDeadLetters(request, None)
    assert [letter.message_id for letter in first_page.dead_letters] == ["<one@example.org>", "<two@example.org>"]
    request.page_token = first_page.next_page_token
    second_page = await with_dead_letters.ListDeadLetters(request, None)
    assert [letter.message_id for letter in second_page.dead_letters] == ["<three@example.org>"]
    assert second_page.next_page_token == ""


async def test_dead_letter_page_size_has_a_default_and_a_maximum(with_dead_letters, monkeypatch):
    asked = []

    async def page(peer, size, token):
        asked.append(size)
        return []

    monkeypatch.setattr("forebay.outfeed.peering.dead_letters.page", page)
    for size in (0, 7, 1_000_000):
        await with_dead_letters.ListDeadLetters(pb.ListDeadLettersRequest(peer="a", page_size=size), None)
    assert asked == [100, 7, MAX_PAGE_SIZE]


async def test_negative_dead_letter_page_size_is_rejected(with_dead_letters):
    with pytest.raises(InvalidArgumentError, match="page_size"):
        await with_dead_letters.ListDeadLetters(pb.ListDeadLettersRequest(peer="a", page_size=-1), None)


async def test_replay_dead_letters_replays_selected_or_all_entries(with_dead_letters):
    request = pb.ReplayDeadLettersRequest(peer="a", message_ids=["<two@example.org>"])
    assert (await with_dead_letters.ReplayDeadLetters(request, None)).entries == 1
    assert (await with_dead_letters.ReplayDeadLetters(pb.ReplayDeadLettersRequest(peer="a"), None)).entries == 2


# Not configured


@pytest.mark.parametrize(
    "call",
    [
        lambda servicer: gather(servicer.Offer(OfferStream(1), None), []),
        lambda servicer: servicer.Explain(pb.ExplainRequest(), None),
        lambda servicer: servicer.ListPeers(pb.ListPeersRequest(), None),
        lambda servicer: gather(servicer.WatchPeers(pb.WatchPeersRequest(), None), []),
        lambda servicer: servicer.Pause(pb.PauseRequest(peer="a"), None),
        lambda servicer: servicer.Resume(pb.ResumeRequest(peer="a"), None),
        lambda servicer: servicer.Flush(pb.FlushRequest(peer="a"), None),
        lambda servicer: servicer.ListDeadLetters(pb.ListDeadLettersRequest(peer="a"), None),
        lambda servicer: servicer.ReplayDeadLetters(pb.ReplayDeadLettersRequest(peer="a"), None),
    ],
    ids=["Offer", "Explain", "ListPeers", "WatchPeers", "Pause", "Resume", "Flush", "ListDeadLetters", "Replay"],
)
async def test_every_rpc_is_unavailable_without_a_configuration(call):
    with pytest.raises(UnavailableError, match="no valid configuration"):
        await call(OutfeedServicer(FakeClock()))


def test_verdict_says_whether_the_outfeed_has_no_peer_at_all():
    runs = _runs(0, [NO_PEER._replace(reason="no Peerfeed")] * 2 + [NO_PEER])
    assert [(run.count, run.reason) for run in runs] == [(2, "no Peerfeed"), (1, "")]
