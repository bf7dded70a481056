"""Messages that a shovel cannot move at once: blocked dead letters, TTLs and cycles."""

import re
from pathlib import Path

import pytest

from forebay.cli.options import Output
from forebay.cli.shovel.views import show_status
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.pb.store.v1.store_pb2 import DEATH_REASON_EXPIRED
from forebay.store.grpc.servicer import MAX_PREFETCH
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_process import QueueProcess
from integration.shovel.conftest import DEAD_LETTER, bodies, depth, messages, numbered, publish, until_depth
from support.common.eventually import eventually
from support.shovel.server import ShovelProcess

pytestmark = pytest.mark.slow

OWN_ADDRESS = {"store": {"name": "target"}}


def peak_bytes(pid):
    """Return the peak resident memory of a process, without the file pages that the kernel can reclaim."""
    sizes = dict(re.findall(r"(\w+):\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text()))
    return (int(sizes["VmHWM"]) - int(sizes["RssFile"])) << 10


async def set_alarm(store, *, raised):
    """Raise or clear the disk alarm, by a limit that no test machine has free."""
    store.spec["storage"] = {"size": "2TiB", "freeLimit": "1TiB" if raised else "64MiB"}
    await store.applied()

    async def is_set():
        async with store.client() as client:
            return bool((await client.status()).alarms) == raised

    await eventually(is_set)


@pytest.mark.parametrize(("count", "size"), [(MAX_PREFETCH + 3000, 0), (12, 500_000)], ids=["many", "large"])
async def test_a_source_with_an_alarm_is_drained_past_any_number_of_dead_letters(deployment, count, size):
    source = await deployment.store("source", {"in": {"bindings": ["in.#"], "deliveryLimit": 1}, "dead": {}})
    target = await deployment.store("target", {"out": {"bindings": ["in"]}})
    await publish(source, [bytes(size)] * count, "in.unbound")
    await publish(source, numbered(0, 10))
    await set_alarm(source, raised=True)
    shovel = await deployment.shovel(destination=OWN_ADDRESS, deadLetter=DEAD_LETTER)
    assert await bodies(target, "out", 10) == numbered(0, 10)
    view = await shovel.until(lambda view: view.backlog == view.dead_letters_waiting == count)
    assert ("DISK" in view.dead_letter.problem, view.dead_lettered) == (True, 0)
    assert shovel.service._pump._letters._bytes < 3 << 20
    await set_alarm(source, raised=False)
    await until_depth(source, "in", 0)
    assert (await depth(source, "dead"), await depth(target, "out")) == (count, 10)


async def test_the_largest_messages_of_a_default_store_fit_in_the_default_memory(deployment, source):
    target = await deployment.store("target", {"out": {"bindings": ["in"]}})
    for address in ("in.unbound", "in") * 4:
        await publish(source, [bytes((16 << 20) - 2000)], address, ttl=3600)
    shovel = await deployment.shovel(destination=OWN_ADDRESS, deadLetter=DEAD_LETTER, kind=ShovelProcess, command=True)
    await until_depth(target, "out", 4)
    await until_depth(source, "dead", 4)
    assert peak_bytes(shovel.pid) < 256 << 20


async def test_a_message_above_the_size_limit_of_a_queue_is_dead_lettered(deployment, source):
    target = await deployment.store("target", {"out": {"maxLengthBytes": "10KB", "overflow": "RejectPublish"}})
    await publish(source, [b"first", bytes(20_000), b"last"])
    await deployment.shovel(deadLetter=DEAD_LETTER)
    [letter] = await messages(source, "dead", 1)
    assert "maxLengthBytes" in letter.headers["x-shovel-reason"]
    assert await bodies(target, "out", 2) == [b"first", b"last"]


async def test_remaining_message_ttl_is_forwarded_but_the_queue_ttl_is_not(deployment, target, monkeypatch):
    source = await deployment.store("source", {"in": {"ttl": "2h"}})
    await publish(source, [b"own"], ttl=3600)
    await publish(source, [b"none"])
    # Only the queues' clock advances: the shovel must not go by its own.
    now = QueueCore.now_ms.fget
    monkeypatch.setattr(QueueCore, "now_ms", property(lambda self: now(self) + 1_000_000))
    await deployment.shovel()
    own, none = await messages(target, "out", 2)
    assert 2_400_000 < own.ttl_ms <= 2_601_000
    assert not none.HasField("ttl_ms")


@pytest.mark.parametrize(("obstacle", "ttl"), [("alarm", "message"), ("down", "queue")])
async def test_a_message_that_expires_while_it_waits_is_counted_and_not_delivered(
    deployment, target, obstacle, ttl, capsys
):
    limit = {"ttl": "2s"} if ttl == "queue" else {}
    source = await deployment.store("source", {"in": {"deadLetter": {"address": "dead"}, **limit}, "dead": {}})
    await (set_alarm(target, raised=True) if obstacle == "alarm" else target.stop())
    shovel = await deployment.shovel()
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    await publish(source, numbered(0, 3), ttl=2 if ttl == "message" else None)
    assert {each.deaths[0].reason for each in await messages(source, "dead", 3)} == {DEATH_REASON_EXPIRED}
    await (set_alarm(target, raised=False) if obstacle == "alarm" else target.start())
    view = await shovel.until(lambda view: not view.destination.problem)
    assert (view.delivered, view.expired, await depth(target, "out")) == (0, 3, 0)
    assert [each.reason for each in await shovel.degradations()] == ["MessagesExpired"]
    await show_status(shovel.address, None, Output.TABLE)
    assert "expired: 3" in capsys.readouterr().out


async def test_messages_from_before_the_queue_had_a_ttl_are_delivered_and_not_reported_as_expired(deployment, target):
    source = await deployment.store("source", {"in": {}})
    await publish(source, numbered(0, 3))
    source.queue("in", ttl="1ms", deliveryLimit=1)
    await source.applied()
    shovel = await deployment.shovel()
    view = await shovel.until(lambda view: view.delivered + view.expired >= 3)
    assert (view.expired, await depth(target, "out")) == (0, 3)


async def test_delayed_message_that_predates_the_queue_ttl_is_still_delivered(deployment, target):
    source = await deployment.store("source", {"in": {}})
    await target.stop()
    await publish(source, [b"old"])
    source.queue("in", ttl="2s")
    await source.applied()
    shovel = await deployment.shovel()
    await shovel.until(lambda view: view.expired or view.destination.failures > 6)
    await target.start()
    assert await bodies(target, "out", 1) == [b"old"]


async def test_clock_skew_expires_nothing_early_while_the_store_reports_no_time(deployment, target, monkeypatch):
    describe = QueueProcess.describe

    def without_clock(self):
        response = describe(self)
        response.ClearField("now_ms")
        return response

    monkeypatch.setattr(QueueProcess, "describe", without_clock)
    monkeypatch.setattr(QueueHub, "_now_ms", 1_000_000_000_000)
    monkeypatch.setattr(QueueCore, "now_ms", 1_000_000_000_000)
    source = await deployment.store("source", {"in": {}})
    await publish(source, [b"fresh"], ttl=3600)
    shovel = await deployment.shovel()
    view = await shovel.until(lambda view: view.delivered or view.expired)
    assert (view.delivered, view.expired) == (1, 0)


async def test_a_hop_count_far_above_the_limit_does_not_block_other_dead_letters(deployment, source, target):
    await publish(source, [b"forged"], headers={"x-shovel-hops": "999999999"})
    await publish(source, [b"unbound"])
    shovel = await deployment.shovel(destination=OWN_ADDRESS, deadLetter=DEAD_LETTER)
    view = await shovel.until(lambda view: view.dead_lettered == 2 or view.dead_letter.problem)
    assert not view.dead_letter.problem
    assert await bodies(source, "dead", 2) == [b"forged", b"unbound"]


async def test_a_dead_letter_is_not_dead_lettered_again_at_twice_the_hop_limit(deployment, source, target):
    await publish(source, [b"round"], headers={"x-shovel-hops": "32", "x-shovel-reason": "the hop limit"})
    shovel = await deployment.shovel(deadLetter=DEAD_LETTER)
    view = await shovel.until(lambda view: view.dead_lettered or view.dead_letter.problem)
    assert "spec.maxHops" in view.dead_letter.problem


async def test_a_cycle_of_two_shovels_stops_at_the_hop_limit(deployment, source, target):
    await publish(source, [b"round"], headers={"x-shovel-hops": "not a number"})
    back = {"store": {"name": "target", "queue": "out"}}, {"store": {"name": "source", "address": "in"}}
    await deployment.shovel(*back, maxHops=99)
    shovel = await deployment.shovel()
    view = await shovel.until(lambda view: "spec.maxHops" in view.destination.problem)
    assert (view.delivered, await shovel.metric("forebay_shovel_hop_limited_total")) == (8, 1)
    assert [each.reason for each in await shovel.degradations()] == ["MessageUndeliverable"]
    shovel.spec |= {"maxHops": 20, "deadLetter": DEAD_LETTER}
    await shovel.applied()
    [letter] = await messages(source, "dead", 1)
    assert (letter.body, letter.headers["x-shovel-hops"]) == (b"round", "21")
    await until_depth(source, "in", 0)


async def test_a_shovel_can_be_paused_while_an_endpoint_is_missing(deployment, source, target):
    shovel = await deployment.shovel()
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    del deployment.ends["target"]
    shovel.spec["pause"] = True
    await shovel.applied()
    assert (await shovel.view()).state == pb.SHOVEL_STATE_PAUSED
    shovel.spec["pause"] = False
    assert "Store target not found" in (await shovel.apply())["Shovel/mover"].violations[0].description
    assert (await shovel.view()).state == pb.SHOVEL_STATE_PAUSED
    deployment.ends["target"] = target
    await shovel.applied()
    await publish(source, [b"again"])
    assert await bodies(target, "out", 1) == [b"again"]
