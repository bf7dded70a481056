"""Pacing the Publish streams that a mirror forwards, with fakes of the gRPC call and of the process's memory."""

import asyncio
from contextlib import ExitStack
from types import SimpleNamespace

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import Pressure
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.replication.mirror.publish_relay import PublishRelay
from support.common.eventually import eventually

REQUEST = bytes(1 << 20)


class FakeCall:
    """Takes requests only while `reading` is set, as a primary that blocks publishers does."""

    def __init__(self, reading):
        self.reading, self.taken, self.done, self.shed = reading, 0, False, False

    async def write(self, box):
        self.taken += len(box.pop())
        await self.reading.wait()

    async def done_writing(self):
        self.done = True

    def end(self):
        self.shed = True


async def requests(count):
    for _ in range(count):
        yield [REQUEST]


def fake_process(pressure):
    return SimpleNamespace(expect=int, pressure=lambda: pressure, can_receive=lambda _: True, spare=int)


def relay_streams(stack, process, reading, count):
    relay = PublishRelay(process)
    relay.shares = MemoryShares.of(StoreSpec.model_validate({"memory": {"limit": "128MiB"}}))
    calls = [FakeCall(reading) for _ in range(count)]
    for call in calls:
        stack.enter_context(relay.relay(requests(3), call, call.end))
    return relay, calls


async def test_requests_that_the_primary_does_not_read_stay_within_the_budget():
    reading = asyncio.Event()
    with ExitStack() as stack:
        relay, calls = relay_streams(stack, fake_process(Pressure.NORMAL), reading, 50)
        await eventually(lambda: any(call.taken for call in calls))
        await asyncio.sleep(0.3)
        assert 0 < sum(call.taken for call in calls) <= 2 * relay.shares.intake
        reading.set()
        await eventually(lambda: all(call.done for call in calls))
    assert {call.taken for call in calls} == {3 * len(REQUEST)}


async def test_clients_that_do_not_read_their_confirms_do_not_stop_other_publishers():
    process, reading = fake_process(Pressure.NORMAL), asyncio.Event()
    reading.set()
    with ExitStack() as stack:
        relay, stuck = relay_streams(stack, process, asyncio.Event(), 6)
        await eventually(lambda: sum(call.taken for call in stuck) >= relay.shares.intake)
        for call in stuck:
            stack.enter_context(relay.responding(call))
        healthy = FakeCall(reading)
        stack.enter_context(relay.relay(requests(3), healthy, healthy.end))
        await eventually(lambda: healthy.done, within=10)
        process.pressure = lambda: Pressure.CRITICAL
        await eventually(lambda: all(call.shed for call in stuck))


async def test_forwarded_publish_streams_continue_under_high_memory_pressure():
    reading = asyncio.Event()
    reading.set()
    with ExitStack() as stack:
        _, calls = relay_streams(stack, fake_process(Pressure.HIGH), reading, 5)
        await eventually(lambda: all(call.done for call in calls))
    assert not any(call.shed for call in calls)


async def test_streams_that_hold_a_request_are_ended_under_critical_pressure():
    process = fake_process(Pressure.NORMAL)
    with ExitStack() as stack:
        _, (call,) = relay_streams(stack, process, asyncio.Event(), 1)
        await eventually(lambda: call.taken)
        process.pressure = lambda: Pressure.CRITICAL
        await eventually(lambda: call.shed)
