"""Backpressure on an Attach stream whose process sends but does not read."""

import asyncio

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.attach_stream import AttachStream
from forebay.router.output_queue import MAX_RECEIPTS, MAX_UNREAD_RECEIPTS
from forebay.router.processes import ProcessTable
from support.common.fake_clock import settle
from unit.router.switches import make_switch, parcel

PARCELS = pb.AttachRequest(freight=pb.Freight(parcels=[parcel("nobody@x")] * 1000))
REGISTRATIONS = pb.AttachRequest(births=[pb.Birth(name="a", incarnation=5)] * 1000)
HELLO = pb.AttachRequest(births=[pb.Birth(name="a", incarnation=5)])


@pytest.mark.parametrize("request_", [PARCELS, REGISTRATIONS], ids=["receipts", "registrations"])
@pytest.mark.slow
async def test_router_stops_reading_from_a_process_with_too_many_unread_responses(request_):
    handled = 0

    async def requests():
        nonlocal handled
        for _ in range(200):
            yield request_
            handled += 1

    processes = ProcessTable(make_switch())
    attachment = processes.attach(pb.Hello(process="p", incarnation=1), ())
    written: asyncio.Queue[pb.AttachResponse] = asyncio.Queue()

    async def write(response):
        await written.put(response)
        await written.join()

    stream = AttachStream(attachment, processes)
    running = asyncio.ensure_future(stream.run(HELLO, requests(), write))
    try:
        assert (await written.get()).HasField("welcome")
        await settle()
        assert handled <= MAX_UNREAD_RECEIPTS // 1000, "the first that is not listened to has been handled"
        answers = 0
        while handled < 200:
            written.task_done()
            response = await written.get()
            assert len(response.freight.receipts) <= MAX_RECEIPTS
            answers += len(response.freight.receipts) + len(response.registrations)
            await settle()
        assert answers >= MAX_UNREAD_RECEIPTS, "what waited is told, and then the rest is listened to"
    finally:
        running.cancel()
        await asyncio.wait([running])
