"""`flush` and the end of a process raise each loss that the program has neither heard of nor allowed.

Time is virtual.
"""

import asyncio

import pytest

from forebay.client.router import Dropped, DroppedError, Flag, NoReplyError, UndeliveredError
from support.router.threads import Inbox, undelivered
from support.router.virtual import scenario, settle

either_place = pytest.mark.parametrize("is_local", [True, False], ids=["local", "remote"])


async def never_ack(thread, message):
    pass


@pytest.mark.parametrize("balanced", [False, True])
@scenario()
async def test_flush_raises_each_failure_once(domain, balanced):
    async with domain.connect("shop") as process:
        shop = await process.thread("shop")
        markers = [shop.send("nobody", "job", balanced=balanced) for _ in range(3)]

        with pytest.raises(UndeliveredError, match=r"3 sent messages .* shop@local to nobody@local") as raised:
            await process.flush()

        assert (raised.value.count, raised.value.event.original_marker) == (3, markers[-1])
        await process.flush()


@scenario()
async def test_concurrent_flushes_all_raise_and_a_cancelled_one_hides_nothing(domain):
    async with undelivered(1), domain.connect("shop") as process:
        shop = await process.thread("shop")
        shop.send("nobody", "job")
        outcomes = await asyncio.gather(process.flush(), process.flush(), return_exceptions=True)
        assert list(map(type, outcomes)) == [UndeliveredError] * 2

        shop.send("nobody", "job")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(process.flush(), 0.0001)


@scenario()
async def test_end_raises_for_the_jobs_that_a_slow_pool_has_not_finished(domain):
    async def work(thread, job):
        await asyncio.sleep(3)
        handled.append(job)

    handled = []
    (await domain.thread("worker", work)).join("pool")
    async with undelivered(7), domain.connect("shop") as process:
        shop = await process.thread("shop")
        for _ in range(10):
            shop.send("pool", "job", balanced=True)

    assert len(handled) == 3


@pytest.mark.parametrize("error", [ValueError(), SystemExit(0), asyncio.CancelledError()], ids=repr)
@scenario()
async def test_end_does_not_replace_another_exception(domain, error, caplog):
    process = await domain.connect("shop").__aenter__()
    (await process.thread("shop")).send("nobody", "job")
    await settle()

    assert not await process.__aexit__(type(error), error, None)
    assert "sent messages have failed" in caplog.text


@pytest.mark.parametrize("recipient", ["nobody", "silent"])
@scenario()
async def test_loss_that_the_program_has_allowed_or_heard_of_is_not_raised(domain, recipient):
    inbox = Inbox()
    await domain.thread("silent", never_ack, manual_ack=True)
    async with domain.connect("shop") as process:
        shop = await process.thread("shop")
        for flags in Flag.NONE, Flag.DROP_OK, Flag.DROP_OK | Flag.NOTIFY_DROP:
            shop.send(recipient, "job", flags=flags)
        shop.multicast(recipient, "news")
        receipt = shop.send_confirmed(recipient, "job")
        with pytest.raises((DroppedError, NoReplyError)):
            await shop.request(recipient, "job", timeout=1)
        marker = (await process.thread("listener", on_event=inbox.on_event)).send(recipient, "job")

    assert receipt.exception()
    assert [event.original_marker for event in inbox.events] == [marker]


@pytest.mark.quick("1-True")
@pytest.mark.parametrize("balanced", [False, True])
@pytest.mark.parametrize("flags", [Flag.URGENT, Flag.OUT_OF_ORDER_OK], ids=str)
@scenario()
async def test_other_flags_leave_the_notices_on(domain, flags, balanced):
    inbox = Inbox()
    shop = await domain.thread("shop", on_event=inbox.on_event)

    marker = shop.send("nobody", "job", flags=flags, balanced=balanced)
    shop.send("nobody", "job", flags=flags | Flag.DROP_OK)
    await settle()

    assert [(type(event), event.original_marker) for event in inbox.events] == [(Dropped, marker)]


@either_place
@scenario()
async def test_thread_without_a_handler_refuses_all_but_replies(domain, is_local):
    async def quote(thread, request):
        markers.append(thread.send(request.sender, "advert"))
        thread.reply(request, "price", b"17")

    inbox, markers = Inbox(), []
    process = await domain.process("shop")
    shop = await process.thread("shop")
    shop.join("pool")
    prices = await (process if is_local else domain).thread("prices", quote, on_event=inbox.on_event)

    for _ in range(3):
        assert (await shop.request("prices", "quote", timeout=0.1)).body == b"17"
    for handled in (False, True):
        with pytest.raises(DroppedError, match="skal-drop-rejected: shop@local has no handler"):
            await prices.send_confirmed("shop", "advert", handled=handled)
    with pytest.raises(DroppedError, match="no handler"):
        await prices.request("shop", "question")
    prices.multicast("pool", "news")
    await settle()

    assert [(type(event), event.original_marker) for event in inbox.events] == [(Dropped, each) for each in markers]
    assert not len(shop.queue)


@scenario()
async def test_member_without_a_handler_gets_no_job(domain):
    inbox = Inbox()
    (await domain.thread("worker", inbox)).join("pool")
    shop = await domain.thread("shop")
    shop.join("pool")
    await settle()

    await asyncio.gather(*(shop.send_confirmed("pool", "job", balanced=True) for _ in range(10)))

    assert len(inbox.messages) == 10
