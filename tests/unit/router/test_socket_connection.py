"""Large frames share a byte budget, for which neither small frames nor heartbeats wait."""

import asyncio
from unittest.mock import Mock

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.attach_stream import AttachStream
from forebay.router.processes import ProcessTable
from forebay.router.socket_connection import LARGE_BYTES, Connection
from forebay.runtime.transfer_budget import TransferBudget
from support.common.fake_clock import settle
from unit.router.switches import make_switch


class FakeTransport(Mock):
    is_reading = True

    def pause_reading(self):
        self.is_reading = False

    def resume_reading(self):
        self.is_reading = True


def frame(size):
    data = pb.AttachRequest(freight=pb.Freight(parcels=[pb.Parcel(messages=bytes(size))])).SerializeToString()
    return len(data).to_bytes(4) + data


LARGE = frame(2 * LARGE_BYTES)


def connections(count):
    budget = TransferBudget(LARGE_BYTES)
    found = [Connection(1 << 20, budget) for _ in range(count)]
    for connection in found:
        connection.connection_made(FakeTransport())
    return found


async def test_large_frames_take_turns_and_a_small_one_passes():
    first, second, third, small = connections(4)
    for connection in first, second, third:
        connection.data_received(LARGE[:100])
    small.data_received(frame(1000)[:100])
    assert [each.transport.is_reading for each in (first, second, third, small)] == [True, False, False, True]

    first.data_received(LARGE[100:])
    await settle()
    assert [each.transport.is_reading for each in (second, third)] == [True, False]
    assert len((await anext(first)).freight.parcels[0].messages) == 2 * LARGE_BYTES

    second.connection_lost(None)
    await settle()
    assert third.transport.is_reading


async def test_process_whose_frame_waits_for_the_budget_is_not_declared_crashed():
    first, waiting, silent = connections(3)
    switch = make_switch()
    processes, attachments, tasks = ProcessTable(switch), [], []
    for name, connection in ("waiting", waiting), ("silent", silent):
        attachments.append(processes.attach(pb.Hello(process=name, incarnation=len(tasks) + 1), ()))
        stream = AttachStream(attachments[-1], processes)
        tasks.append(asyncio.create_task(stream.run_socket(pb.AttachRequest(), connection)))
    await settle()
    first.data_received(LARGE[:100])
    waiting.data_received(LARGE[:100])
    for _ in range(30):
        switch.clock.advance(1)
        processes.tick()
    assert [attachment.over for attachment in attachments] == [False, True]
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
