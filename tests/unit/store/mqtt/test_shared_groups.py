"""How the members of a shared subscription divide its backlog, and how long that outlasts them."""

from datetime import timedelta

import pytest

from forebay.store.mqtt.wire.packets import DISCONNECT
from support.common.fake_clock import settle
from support.store.mqtt_groups import GROUP, QUEUE, unsubscribe
from unit.store.mqtt.peers import configure, connect, limited_subscriber, subscriber

JOBS = [b"%d" % number for number in range(6)]


@pytest.mark.slow
async def test_returning_workers_each_take_one_window_of_the_backlog(core):
    configure(core, max_inflight_messages=2)
    for name in "abc":
        (await subscriber(core, name=name, pattern=GROUP)).send(DISCONNECT)
    await core.publish("jobs", *JOBS)
    for number, name in enumerate("abc"):
        worker = await connect(core, name)
        assert await worker.payloads(2) == JOBS[2 * number : 2 * number + 2]
        await worker.assert_idle()


async def test_window_setting_applies_only_to_clients_without_a_receive_maximum(core):
    configure(core, max_inflight_messages=3)
    windows = {await subscriber(core, name="old"): 3, await limited_subscriber(core, 1): 1}
    await core.publish("orders", *JOBS)
    for peer, window in windows.items():
        await peer.payloads(window)
        await settle()
        assert not peer.transport.unread


async def test_group_collects_while_its_only_clean_session_reconnects(core):
    (await subscriber(core, pattern=GROUP, clean=True)).send(DISCONNECT)
    await core.publish("jobs", *JOBS)
    assert await (await subscriber(core, pattern=GROUP, clean=True)).payloads(6) == JOBS


async def test_backlog_outlasts_a_worker_that_unsubscribes_before_its_restart(core):
    worker = await subscriber(core, pattern=GROUP, clean=True)
    await core.publish("jobs", *JOBS)
    await worker.payloads(6)
    await unsubscribe(worker)
    worker.send(DISCONNECT)
    assert await (await subscriber(core, pattern=GROUP, clean=True)).payloads(6) == JOBS


async def test_empty_group_ends_when_its_last_member_unsubscribes(core):
    await unsubscribe(await subscriber(core, pattern=GROUP))
    assert QUEUE not in core.broker.queues.by_name


@pytest.mark.parametrize("members", [1, 2])
async def test_abandoned_group_is_erased_after_the_grace_period_and_its_messages_are_counted(core, members):
    configure(core, reconnect_grace_period=timedelta(milliseconds=1))
    workers = [await subscriber(core, name=str(each), pattern=GROUP, clean=True) for each in range(members)]
    await core.publish("jobs", *JOBS)
    for worker in workers:
        worker.send(DISCONNECT)
    await core.until(lambda: QUEUE not in core.broker.queues.by_name)
    assert +core.mqtt.context.drops == {"session-ended": 6}
