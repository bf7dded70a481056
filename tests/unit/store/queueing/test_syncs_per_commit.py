"""A commit takes one write and one sync, whatever it holds. Then the synced size is noted, without a sync."""

import pytest

from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, HubHarness, RecordingPublisher, message, queue


@pytest.mark.quick("10-65536")
@pytest.mark.parametrize("size", [100, 64 << 10])
@pytest.mark.parametrize("addresses", [["q0"], ["all"], [f"q{number}" for number in range(10)]], ids=len)
async def test_commit_takes_one_write_and_one_sync(size, addresses):
    queues = HubHarness(PowerLossDisk(), FakeClock())
    await queues.open(*(queue(f"q{n}", bindings=(f"q{n}", "all"), max_priority=n % 3) for n in range(10)))
    operations, syncs = queues.disk.operations, queues.disk.syncs
    source = RecordingPublisher(queues.hub, "named")
    source.send([message(address, bytes(size), priority=1) for address in addresses])
    assert await source.outcomes(len(addresses)) == [CONFIRMED] * len(addresses)
    assert (queues.disk.operations - operations, queues.disk.syncs - syncs) == (3, 1)
    await queues.restart(clean=False)
    assert await queues.contents("q0") == [bytes(size)]
    await queues.close()
