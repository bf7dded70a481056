"""What a subscriber gets while its router stops, and what waits for its next subscription. Time is virtual."""

import asyncio
from collections import Counter

import pytest

from forebay.client.router import DroppedError, Flag, NoReplyError, OutcomeUnknownError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.gateway import left_messages
from support.router.threads import Inbox
from support.router.virtual import now, scenario, settle

WORK_SECONDS = 8
"""The documented time for acknowledgements."""
QUICK = {"lookup": 0.01}
either_address = pytest.mark.parametrize("recipient", ["catalog", "pool"])


class Shop:
    """A caller at the router that stays."""

    def __init__(self, thread, recipient):
        self.thread = thread
        self._recipient, self._balanced = recipient, recipient == "pool"

    def send(self, name, body=b""):
        return self.thread.send_confirmed(self._recipient, name, body, balanced=self._balanced)

    def ask(self, name, body=b"", seconds=5):
        asking = self.thread.request(self._recipient, name, body, timeout=seconds, balanced=self._balanced)
        return asyncio.create_task(asking)


async def begin(domain, recipient, seconds, **options):
    worker = await domain.worker(seconds, name="catalog", groups=["pool"], **options)
    return worker, Shop(await domain.thread("shop"), recipient)


async def start_stopping(domain):
    await settle()
    stopping = asyncio.create_task(domain.routers[0].stop())
    await asyncio.sleep(0.01)
    return stopping


async def repeat(call, name, count, interval):
    calls = []
    for number in range(count):
        calls.append(call(name, b"%d" % number))
        await asyncio.sleep(interval)
    await asyncio.gather(*calls)


def times_handled(worker, name):
    return set(Counter(message.body for message in worker.handled if message.name == name and message.body).values())


@pytest.mark.slow
@either_address
@pytest.mark.parametrize("long_name", ["export", "lookup"])
@scenario(routers=2)
async def test_requests_are_answered_during_a_long_job(domain, recipient, long_name):
    seconds = {}
    worker, shop = await begin(domain, recipient, seconds, prefetch=8)
    export = shop.send(long_name)
    stopping = await start_stopping(domain)
    seconds |= QUICK

    await repeat(shop.ask, "lookup", 40, 0.25)

    assert times_handled(worker, "lookup") == {1}
    assert await stopping == pytest.approx(WORK_SECONDS, abs=0.2)
    with pytest.raises(OutcomeUnknownError, match="the router stopped"):
        await export


@pytest.mark.slow
@either_address
@scenario(routers=2)
async def test_message_waits_for_the_next_subscription_however_quick_its_name_has_been(domain, recipient):
    seconds = dict(QUICK)
    worker, shop = await begin(domain, recipient, seconds, is_sequential=True, prefetch=8)
    await shop.send("lookup")
    seconds["export"] = 12
    export = shop.send("export")
    await start_stopping(domain)

    await shop.send("lookup", b"late")

    assert [message.body for message in worker.received].count(b"late") == 1
    assert isinstance(export.exception(), OutcomeUnknownError)


@pytest.mark.quick("process at another router-0")
@pytest.mark.parametrize("prefetch", [0, 1, 8])
@pytest.mark.parametrize("at", [0, 1], ids=["process at the same router", "process at another router"])
@scenario(routers=2)
async def test_requests_go_to_a_member_that_is_not_stopping(domain, prefetch, at):
    async def answer(thread, request):
        await asyncio.sleep(0.15)
        thread.reply(request, "done")

    first, shop = await begin(domain, "pool", QUICK | {"export": 7}, is_sequential=True, prefetch=prefetch)
    await shop.ask("lookup")
    export = shop.send("export")
    await settle()
    (await domain.thread("member", answer, at=at)).join("pool")
    await start_stopping(domain)

    await repeat(shop.ask, "lookup", 15, 0.1)

    assert first.names == ["lookup", "export"]
    await export


@scenario(routers=2)
async def test_members_that_all_stop_go_on_answering(domain):
    await domain.worker(QUICK | {"export": 7}, name="second", groups=["pool"])
    _, shop = await begin(domain, "pool", QUICK | {"export": 7})
    exports = [shop.thread.send_confirmed(name, "export") for name in ("catalog", "second")]
    await start_stopping(domain)

    await asyncio.gather(shop.ask("lookup", seconds=1), *exports)


@scenario(routers=2)
async def test_request_does_not_wait_at_a_full_subscriber_for_which_another_member_appears(domain):
    _, shop = await begin(domain, "pool", QUICK | {"export": 7}, prefetch=1)
    await shop.ask("lookup")
    export = shop.send("export")
    await start_stopping(domain)
    routed = domain.routers[0].node.switch.messages

    lookup = shop.ask("lookup")
    await asyncio.sleep(1)
    await domain.worker(QUICK, domain.routers[1], groups=["pool"])

    await lookup
    assert domain.routers[0].node.switch.messages - routed == 1
    await export


@scenario(routers=2)
async def test_only_member_gets_a_returned_request_as_soon_as_it_has_capacity(domain):
    _, shop = await begin(domain, "pool", {"lookup": 0.2, "export": 7}, prefetch=2)
    other = Shop(await domain.thread("other"), "pool")
    export = shop.send("export")
    await start_stopping(domain)
    await shop.ask("lookup", seconds=1)  # Only the first request waits for the end of the stream.

    await asyncio.gather(shop.ask("lookup", seconds=0.7), other.ask("lookup", seconds=0.7))

    await export


@scenario(routers=2)
async def test_only_member_answers_although_it_has_returned_a_job_of_another_sender(domain):
    _, shop = await begin(domain, "pool", QUICK | {"export": 7})
    other = Shop(await domain.thread("other"), "pool")
    export = shop.send("export")
    await start_stopping(domain)
    returned = other.send("lookup")
    await settle()

    await asyncio.gather(shop.ask("lookup"), returned, export)


@pytest.mark.quick("report-pool")
@either_address
@pytest.mark.parametrize("name", ["export", "report"])
@scenario(routers=2)
async def test_job_that_could_outlast_the_router_waits_for_the_next_subscription(domain, recipient, name):
    seconds = {"export": 0.01, "report": 6}
    worker, shop = await begin(domain, recipient, seconds, prefetch=8)
    await shop.send("export")
    seconds["export"] = 6
    export = shop.send("export")
    await start_stopping(domain)
    await asyncio.sleep(3)

    await asyncio.gather(export, shop.send(name, b"sent"), shop.ask(name, b"asked", seconds=60))

    assert times_handled(worker, name) == {1}


@pytest.mark.quick("pool")
@either_address
@scenario(routers=2)
async def test_worker_that_handles_one_message_at_a_time_loses_none(domain, recipient):
    worker, shop = await begin(domain, recipient, {"lookup": 0.2, "export": 7}, is_sequential=True, prefetch=64)
    await shop.send("lookup")
    export = shop.send("export")
    await start_stopping(domain)

    await asyncio.gather(export, repeat(shop.send, "lookup", 20, 0.1))

    assert times_handled(worker, "lookup") == {1}


@scenario(routers=2)
async def test_subscriber_gets_more_at_once_as_it_acknowledges(domain):
    _, shop = await begin(domain, "catalog", {"lookup": 0.5, "export": 7})
    export = shop.send("export")
    await start_stopping(domain)
    first_delivery = now() + 5 / 2

    await asyncio.gather(*(shop.ask("lookup", seconds=5) for _ in range(7)))

    assert now() - first_delivery == pytest.approx(3 * 0.5, abs=0.1)
    await export


@scenario(routers=2)
async def test_batch_waits_as_a_whole_and_keeps_its_order(domain):
    worker, shop = await begin(domain, "catalog", {"lookup": 0.2, "export": 7})
    await shop.send("lookup")
    export = shop.send("export")
    await start_stopping(domain)
    bodies = [b"%d" % number for number in range(31)]

    receipts = [shop.send("lookup", body) for body in bodies[:-1]]
    await asyncio.sleep(1)
    receipts.append(shop.send("lookup", bodies[-1]))
    await asyncio.sleep(1)

    assert worker.names == ["lookup", "export"]
    await asyncio.gather(export, *receipts)
    assert [message.body for message in worker.received[2:]] == bodies


@scenario(routers=2)
async def test_rest_of_a_partly_delivered_parcel_is_still_delivered(domain):
    worker, shop = await begin(domain, "catalog", {"report": 1}, prefetch=1)
    receipts = [shop.send("report", b"%d" % number) for number in range(3)]
    stopping = await start_stopping(domain)

    await asyncio.gather(*receipts)

    assert await stopping == pytest.approx(3, abs=0.2)
    assert times_handled(worker, "report") == {1}


@scenario(routers=2)
async def test_nothing_is_delivered_in_the_last_moment(domain):
    worker, shop = await begin(domain, "catalog", QUICK)
    await shop.send("lookup")
    export = shop.send("export")
    await start_stopping(domain)
    await asyncio.sleep(WORK_SECONDS - 0.3)

    await shop.ask("lookup", seconds=2)

    assert worker.router is domain.routers[1]
    assert isinstance(export.exception(), OutcomeUnknownError)


@scenario(routers=2)
async def test_message_that_waited_arrives_as_soon_as_the_subscriber_is_back(domain):
    _, shop = await begin(domain, "catalog", QUICK | {"export": 4})
    export = shop.send("export")
    await start_stopping(domain)
    lookup = shop.send("lookup")

    await export

    await asyncio.wait_for(lookup, 0.2)


@either_address
@scenario(routers=2)
async def test_constant_traffic_does_not_keep_the_stream_open(domain, recipient):
    worker, shop = await begin(domain, recipient, {"lookup": 0.15, "export": 1}, prefetch=8)
    export = shop.send("export")
    stopping = await start_stopping(domain)

    await asyncio.gather(export, repeat(shop.ask, "lookup", 30, 0.1))

    assert await stopping < 1.5
    assert times_handled(worker, "lookup") == {1}


@scenario(routers=2)
async def test_queued_and_new_jobs_go_to_another_member_at_once(domain):
    first, shop = await begin(domain, "pool", {"export": 7}, prefetch=1)
    other = Shop(await domain.thread("other"), "pool")
    export = shop.send("export")
    await settle()
    queued = other.send("export")
    await settle()
    second = await domain.worker({"export": 0.01}, domain.routers[1], groups=["pool"])
    await start_stopping(domain)

    async with asyncio.timeout(2):
        await asyncio.gather(queued, *(other.send("export") for _ in range(5)))

    assert (first.names, len(second.handled)) == (["export"], 6)
    await export


@scenario(routers=2)
async def test_job_that_was_returned_is_not_offered_again_and_again(domain):
    _, shop = await begin(domain, "pool", {"export": 3, "report": 1})
    export = shop.send("export")
    await start_stopping(domain)
    routed = domain.routers[0].node.switch.messages

    report = shop.send("report")
    await asyncio.sleep(2)

    assert domain.routers[0].node.switch.messages - routed == 1
    await asyncio.gather(export, report)


@scenario(routers=2)
async def test_broadcasts_are_delivered_while_an_earlier_delivery_keeps_the_stream_open(domain):
    worker, shop = await begin(domain, "catalog", {"news": 0.01, "export": 1, "lookup": 2})
    export = shop.send("export")
    await start_stopping(domain)

    shop.thread.multicast("pool", "news", b"early")
    await settle()
    lookup = shop.ask("lookup")
    await export
    shop.thread.multicast("pool", "news", b"late")
    await lookup

    assert [message.body for message in worker.received if message.name == "news"] == [b"early"]
    assert domain.routers[0].node.switch.dropped == {"skal-drop-disconnected": 1}


@scenario(routers=2)
async def test_message_that_is_sent_only_once_is_still_delivered(domain):
    worker, shop = await begin(domain, "catalog", {"note": 0.01, "export": 1})
    export = shop.send("export")
    await start_stopping(domain)

    shop.thread.send("catalog", "note", flags=Flag.DROP_OK)
    await export

    assert worker.names == ["export", "note"]


@scenario()
async def test_call_at_the_stopping_router_is_still_delivered(domain):
    worker, shop = await begin(domain, "catalog", {"note": 0.01, "export": 1}, prefetch=1)
    export = shop.send("export")
    await settle()
    call = domain.routers[0].send("catalog", "note")
    await start_stopping(domain)

    await asyncio.gather(export, call)

    assert worker.names == ["export", "note"]


@scenario(routers=2)
async def test_subscriber_without_a_name_gets_direct_messages_until_it_leaves_and_then_refuses_them(domain):
    worker = await domain.worker({"export": 1, "report": 2})
    shop = Shop(await domain.thread("shop"), worker.responses[0].address)
    export = shop.send("export")
    await start_stopping(domain)

    report = shop.send("report")
    await export
    with pytest.raises(DroppedError, match="shutdown"):
        await shop.send("report")
    await report
    await settle()
    with pytest.raises(DroppedError, match="no-recipient"):
        await asyncio.wait_for(shop.send("report"), 3)


@pytest.mark.parametrize("announce_stop", [False, True])
@scenario()
async def test_stop_is_announced_once_and_only_on_request(domain, announce_stop):
    worker, shop = await begin(domain, "catalog", {"export": 1}, announce_stop=announce_stop)
    export = shop.send("export")

    stopping = await start_stopping(domain)
    assert worker.responses[2:] == [pb.SubscribeResponse(stopping=True)] * announce_stop
    await asyncio.gather(stopping, export)

    assert len(worker.responses) == 2 + announce_stop
    assert "subscribe again" in str(worker.call.error)


@pytest.mark.quick("pool")
@either_address
@scenario(routers=2)
async def test_subscriber_that_drains_after_the_announcement_gets_nothing_new_and_misses_only_broadcasts(
    domain, recipient
):
    worker, shop = await begin(domain, recipient, QUICK | {"export": 2}, announce_stop=True)
    export = shop.send("export")
    await start_stopping(domain)

    await worker.drain()
    await settle()
    lookup = shop.ask("lookup")
    shop.thread.multicast("pool", "news")
    await worker.running

    assert (worker.names, worker.call.error) == (["export"], None)
    assert domain.routers[0].node.switch.dropped["skal-drop-disconnected"] == 1
    await domain.worker(QUICK, domain.routers[1], name="catalog", groups=["pool"])
    await asyncio.gather(export, lookup)


@scenario(routers=2)
async def test_subscriber_that_was_already_draining_ends_normally(domain):
    worker, shop = await begin(domain, "catalog", {"export": 1}, prefetch=1, announce_stop=True)
    receipts = [shop.send("export")]
    await settle()
    receipts.append(shop.send("export"))
    await settle()
    await worker.drain()

    await start_stopping(domain)
    await asyncio.gather(worker.running, *receipts)

    assert (worker.router, worker.call.error) == (domain.routers[0], None)
    assert not any(response.stopping for response in worker.responses)


@scenario(routers=2)
async def test_job_that_waits_at_a_full_subscriber_goes_to_another_member_when_it_drains(domain):
    first, shop = await begin(domain, "pool", {"export": 5}, prefetch=1)
    other = Shop(await domain.thread("other"), "pool")
    export = shop.send("export")
    await start_stopping(domain)
    other.thread.multicast("pool", "news")
    queued = other.send("report")
    await settle()
    await domain.worker({"report": 0}, domain.routers[1], groups=["pool"])

    await first.drain()

    await asyncio.wait_for(queued, 2)
    await export


@scenario(routers=2)
async def test_retransmitted_job_is_delivered_because_returning_it_would_lose_it(domain):
    worker, shop = await begin(domain, "pool", {"export": 1, "report": 0.1}, prefetch=2)
    await shop.send("report")
    export = Shop(await domain.thread("other"), "catalog").send("export")
    await start_stopping(domain)
    await worker.drain()
    await settle()

    report, process = shop.send("report"), shop.thread._process
    process.outgoing.take(now())  # as if a router had lost it
    process.outboxes.rewind(now())

    await asyncio.gather(export, report)
    assert worker.names == ["report", "export", "report"]


@scenario(routers=2)
async def test_queued_broadcasts_are_counted_if_the_subscriber_drains(domain):
    worker, shop = await begin(domain, "catalog", {"export": 1}, prefetch=1)
    export = shop.send("export")
    await settle()
    for _ in range(3):
        shop.thread.multicast("pool", "news")
    await start_stopping(domain)

    await worker.drain()
    await asyncio.gather(worker.running, export)

    assert domain.routers[0].node.switch.dropped == {"skal-drop-disconnected": 3}


@pytest.mark.slow
@either_address
@scenario(routers=2)
async def test_request_with_a_short_timeout_is_answered_behind_one_with_a_long_timeout(domain, recipient):
    worker, shop = await begin(domain, recipient, QUICK | {"export": 7}, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)
    patient = shop.ask("lookup", seconds=9)
    await settle()

    await asyncio.gather(shop.ask("lookup", seconds=2), patient, export)

    assert worker.names == ["export", "lookup", "lookup"]


@either_address
@scenario(routers=2)
async def test_request_does_not_prolong_a_stream_that_ends_soon(domain, recipient):
    worker, shop = await begin(domain, recipient, {"export": 1, "lookup": 3}, prefetch=8)
    export = shop.send("export")
    stopping = await start_stopping(domain)

    await asyncio.gather(export, shop.ask("lookup"))

    assert await stopping < 1.5
    assert worker.names == ["export", "lookup"]


@scenario(routers=2)
async def test_requests_are_not_offered_again_and_again_while_the_first_waits(domain):
    _, shop = await begin(domain, "pool", QUICK | {"export": 7}, prefetch=8)
    other = Shop(await domain.thread("other"), "pool")
    export = shop.send("export")
    await start_stopping(domain)
    routed = domain.routers[0].node.switch.messages

    lookups = [shop.ask("lookup"), other.ask("lookup")]
    await asyncio.sleep(2)

    assert domain.routers[0].node.switch.messages - routed == 2
    await asyncio.gather(export, *lookups)


@either_address
@scenario(routers=2)
async def test_waiting_request_survives_the_cancellation_of_the_stream(domain, recipient):
    worker, shop = await begin(domain, recipient, QUICK, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)
    lookup = shop.ask("lookup")
    await settle()

    worker.call.cancel()

    await lookup
    assert worker.names == ["export", "lookup"]
    assert isinstance(export.exception(), OutcomeUnknownError)


@scenario(routers=2)
async def test_request_that_cannot_go_to_the_next_subscription_is_delivered_at_once(domain):
    worker = await domain.worker(QUICK | {"export": 7})
    shop = Shop(await domain.thread("shop"), worker.responses[0].address)
    export = shop.send("export")
    await start_stopping(domain)

    await asyncio.wait_for(shop.ask("lookup"), 0.1)

    await export


@pytest.mark.slow
@scenario(routers=2)
async def test_member_answers_the_requests_that_the_filter_of_a_staying_member_excludes(domain):
    worker, shop = await begin(domain, "pool", QUICK | {"export": 7}, prefetch=8)
    (await domain.thread("auditor", Inbox())).join("pool", "audit")
    export = shop.send("export")
    await start_stopping(domain)

    await asyncio.gather(export, repeat(shop.ask, "lookup", 10, 0.25))

    assert times_handled(worker, "lookup") == {1}


@pytest.mark.slow
@either_address
@scenario(routers=2)
async def test_request_is_answered_after_the_earlier_messages_of_its_sender(domain, recipient):
    worker, shop = await begin(domain, recipient, QUICK | {"export": 7}, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)
    earlier = [shop.send("lookup", b"1"), shop.ask("lookup", b"2", seconds=30)]
    await settle()

    await shop.ask("lookup", b"3", seconds=0.5)
    later = shop.send("lookup", b"4")
    await asyncio.sleep(1)

    handled = [message.body for message in worker.handled]
    assert handled[-1] == b"3"
    assert recipient == "pool" or handled == [b"1", b"2", b"3"]  # A pool keeps no order.
    await asyncio.gather(export, later, *earlier)
    assert times_handled(worker, "lookup") == {1}


@pytest.mark.slow
@either_address
@scenario(routers=2)
async def test_sender_that_mixes_messages_and_requests_gets_every_answer(domain, recipient):
    def mix(name, body):
        return asyncio.gather(shop.send(name, b"message " + body), shop.ask(name, b"request " + body, seconds=2))

    worker, shop = await begin(domain, recipient, QUICK, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)

    await repeat(mix, "lookup", 40, 0.25)

    assert times_handled(worker, "lookup") == {1}
    assert isinstance(export.exception(), OutcomeUnknownError)


@either_address
@scenario(routers=2)
async def test_messages_before_a_request_wait_for_a_stream_that_ends_soon(domain, recipient):
    worker, shop = await begin(domain, recipient, {"export": 1, "lookup": 3}, prefetch=8)
    export = shop.send("export")
    stopping = await start_stopping(domain)
    earlier = shop.send("lookup", b"1")
    await settle()

    await asyncio.gather(export, earlier, shop.ask("lookup", b"2", seconds=9))

    assert await stopping < 1.5
    assert [message.body for message in worker.received] == [b"", b"1", b"2"]


@pytest.mark.slow
@either_address
@scenario(routers=2)
async def test_short_request_of_another_sender_ends_the_wait_of_the_first(domain, recipient):
    worker, shop = await begin(domain, recipient, QUICK | {"export": 7}, prefetch=8)
    other = Shop(await domain.thread("other"), recipient)
    export = shop.send("export")
    await start_stopping(domain)
    patient = shop.ask("lookup", seconds=9)
    await settle()
    returned = other.ask("lookup", seconds=8)
    await settle()

    await asyncio.gather(other.ask("lookup", seconds=1), patient, returned, export)

    assert len(worker.handled) == 4


@scenario(routers=2)
async def test_request_cannot_overtake_messages_that_were_too_large_to_keep(domain, monkeypatch):
    monkeypatch.setattr(left_messages, "MAX_KEPT_BYTES", 2000)
    worker, shop = await begin(domain, "catalog", QUICK | {"export": 7}, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)
    bodies = [bytes([number]) * 1000 for number in range(3)]
    earlier = [shop.send("lookup", body) for body in bodies]
    await settle()

    with pytest.raises(NoReplyError):
        await shop.ask("lookup", seconds=2)

    await asyncio.gather(export, *earlier)
    assert [message.body for message in worker.received[1:]] == bodies


@pytest.mark.quick("False")
@pytest.mark.parametrize("is_confirmed", [False, True])
@scenario(routers=2)
async def test_batch_before_a_request_is_not_lost_behind_a_job_that_outlasts_the_stop(domain, is_confirmed):
    worker, shop = await begin(domain, "catalog", QUICK, prefetch=8, is_sequential=True)
    export = shop.send("export")
    await start_stopping(domain)
    send = shop.thread.send_confirmed if is_confirmed else shop.thread.send
    bodies = [b"%d" % number for number in range(20)]
    sent = [send("catalog", "lookup", body) for body in bodies]
    await settle()

    with pytest.raises(NoReplyError):
        await shop.ask("lookup", seconds=2)
    await asyncio.sleep(15)

    assert [message.body for message in worker.received[1:]] == bodies
    assert [message.body for message in worker.handled] == bodies[1:]
    assert isinstance(export.exception(), OutcomeUnknownError)
    assert shop.thread.is_flushed()
    if is_confirmed:
        assert [type(each.exception()) for each in sent] == [OutcomeUnknownError] + [type(None)] * 19


@scenario(routers=2)
async def test_confirmed_batch_before_a_request_is_handled_once(domain):
    worker, shop = await begin(domain, "catalog", QUICK | {"export": 7}, prefetch=8)
    export = shop.send("export")
    await start_stopping(domain)
    bodies = [b"%d" % number for number in range(20)]
    earlier = [shop.send("lookup", body) for body in bodies]
    await settle()

    await asyncio.gather(*earlier, shop.ask("lookup", b"request", seconds=2), export)
    await asyncio.sleep(15)

    assert [message.body for message in worker.received[1:]] == [*bodies, b"request"]
    assert shop.thread.is_flushed()
