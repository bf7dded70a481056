"""Elections and fencing, on the simulation. All times are virtual."""

import asyncio
import shutil

import pytest

from forebay.api.v1alpha1 import Overflow
from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.replication.mirror.volume import Volume
from forebay.store.replication.pod import Pod
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED, RecordingConsumer, RecordingPublisher, message
from support.store.simulation.node import Node
from support.store.simulation.world import scenario


async def failover_seconds(world, fault):
    """Return the time from a fault until the next primary confirms."""
    old, began = world.primary, world.loop.now
    fault(old.node)
    await world.until(lambda: world.primary not in (None, old), every=0.01)
    assert await world.publish("plain")
    return world.loop.now - began


async def publish_without_mirrors(world):
    """Stop the mirrors, and confirm messages that only the primary has."""
    mirrors = world.mirrors()
    for node in mirrors:
        node.kill()
    assert await world.publish("both", 5)
    return world.primary.node, mirrors


async def no_primary(world):
    await asyncio.sleep(30)
    assert world.primary is None
    assert not any(node.process.service.ready() for node in world.nodes.values() if node.process)
    return next(text for (_, reason), text in world.problems().items() if reason == "NoPrimary")


@scenario
async def test_a_handover_takes_less_than_a_second_and_keeps_the_other_mirror_in_sync(world):
    assert await world.publish("both", 20)
    assert await failover_seconds(world, Node.stop) < 1
    assert len(world.primary.pod.members()) == 2
    assert world.primary.pod.primary.followers.catch_up_bytes == 0
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_primary_that_hands_over_records_how_far_its_data_reaches(world):
    assert await world.publish("both", 20)
    pod = world.primary.pod
    in_sync = pod.primary.in_sync
    await failover_seconds(world, Node.stop)
    assert pod.volume.state.position == in_sync.position.message()


@pytest.mark.slow
@scenario
async def test_deliveries_are_uncertain_after_a_failover_but_not_after_a_handover(world):
    assert await world.publish("plain", 5)
    for end, uncertain in ((Node.stop, False), (Node.kill, True)):
        await failover_seconds(world, end)
        await asyncio.sleep(3)
        assert bool(world.primary.hub.queue("plain").live.dispatcher._uncertain_below) == uncertain


@pytest.mark.slow
@scenario
async def test_stopping_mirror_does_not_delay_confirms(world):
    node, began = world.mirrors()[0], world.loop.now
    node.stop()
    node.kill = int  # as if the process took long to exit
    await asyncio.sleep(0.001)
    assert await world.publish("plain")
    assert world.loop.now - began < 1


@pytest.mark.slow
@pytest.mark.parametrize("silent", [False, True])
@scenario
async def test_a_failover_takes_less_than_eight_seconds(world, silent):
    def crash(node):
        node.kill(silent=silent)
        world.network.cut |= {(name, node.name) for name in world.nodes if silent}

    assert await world.publish("both", 20)
    assert await failover_seconds(world, crash) < 8
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_an_api_outage_stops_no_primary_whose_mirrors_answer(world):
    primary = world.primary
    world.network.cut |= {(name, "api") for name in world.nodes}
    for _ in range(6):
        await asyncio.sleep(10)
        world.network.reset()  # as at the maximum age of a connection
        assert await world.publish("both")
    assert all(node.process.service.ready() for node in world.nodes.values())
    world.network.cut.clear()
    await asyncio.sleep(10)
    assert world.primary is primary
    await world.check_replicas()


@scenario
async def test_mirrors_stay_eligible_when_a_silent_primary_returns_before_it_is_replaced(world):
    primary, mirrors = world.primary, world.mirrors()
    primary.paused = []
    world.network.cut |= {(one.name, other.name) for one in mirrors for other in mirrors}
    world.api.lease = None  # so that they cannot elect one
    await asyncio.sleep(15)
    assert not any(node.process.service.ready() for node in mirrors)
    world.loop.resume(primary)
    assert await world.publish("plain")
    await asyncio.sleep(3)
    assert all(node.process.service.ready() for node in mirrors)
    assert {node.process.pod.forwarder.primary for node in mirrors} == {primary.name}
    assert await failover_seconds(world, Node.kill) < 8


@pytest.mark.slow
@scenario
async def test_a_primary_without_mirrors_pauses_while_it_cannot_renew_the_lease(world):
    alone, _ = await publish_without_mirrors(world)
    world.network.cut.add((alone.name, "api"))
    await asyncio.sleep(5)
    publishing = world.publish("plain")
    await asyncio.sleep(20)
    assert not publishing.done()
    assert not alone.process.service.ready()
    assert "confirms are paused" in world.problems()[alone.name, "NoPrimary"]
    world.network.cut.clear()
    assert await publishing


@scenario
async def test_primary_that_cannot_remove_a_dead_mirror_from_the_lease_steps_down(world):
    world.network.cut.add((world.primary.name, "api"))
    assert await failover_seconds(world, lambda _: world.mirrors()[0].kill()) < 15


@pytest.mark.slow
@scenario
async def test_a_replaced_primary_confirms_nothing_even_with_the_name_of_its_successor(world):
    old, node = world.primary, world.primary.node
    for mirror in world.mirrors():
        mirror.kill()
    assert await world.publish("plain")
    old.paused = []
    twin = world.nodes[node.name] = Node(world, node.name, "twin")
    shutil.copytree(node.directory, twin.directory, dirs_exist_ok=True)
    world.configure()
    twin.start()
    await world.until(lambda: world.primary)
    publishing = world.publish("plain", process=old)
    node.start = int
    world.loop.resume(old)
    assert not await publishing
    assert await world.publish("plain")


@pytest.mark.slow
@pytest.mark.parametrize("reaches", ["nothing", "mirrors", "api"])
@scenario
async def test_a_replaced_primary_confirms_nothing_whatever_it_can_reach(world, reaches):
    """It reaches the API server only just after the Lease was deleted, and the mirrors only by a new connection."""
    old, (first, second) = world.primary, world.mirrors()
    old.paused = []
    await world.until(lambda: world.primary is not old and len(world.primary.pod.members()) == 2)
    assert await world.publish("plain")
    successor = world.primary
    world.network.cut |= {(old.name, name) for name in ("api", first.name, second.name)}
    world.network.cut |= {(name, old.name) for name in world.nodes}
    if reaches == "api":
        world.api.lease, successor.paused = None, []
        world.network.cut.remove((old.name, "api"))
    elif reaches == "mirrors":
        for node in (first, second):
            node.kill()
            node.start()
        await asyncio.sleep(1)
        world.network.cut = {(old.name, "api")}
    world.loop.resume(old)
    publishing = world.publish("plain", process=old)
    await asyncio.sleep(30)
    assert not await publishing
    world.network.cut.clear()
    world.loop.resume(successor)
    await world.check_replicas()
    await world.check_messages()


@scenario
async def test_a_promote_command_does_not_let_a_replaced_primary_overwrite_the_lease(world):
    old = world.primary
    world.api.answer("PUT", {**world.api.lease, "spec": {"holderIdentity": "pod-9", "leaseTransitions": 9}})
    await world.on(old, old.pod._candidate.promote(accept_data_loss=False))
    await world.until(lambda: not old.alive, within=3)


@pytest.mark.slow
@scenario
async def test_a_running_primary_restores_a_deleted_lease(world):
    primary, world.api.lease = world.primary, None
    await asyncio.sleep(3)
    assert (world.primary, len(primary.pod.members())) == (primary, 3)
    assert await failover_seconds(world, Node.kill) < 8


@pytest.mark.slow
@scenario
async def test_an_empty_first_pod_without_the_lease_is_repaired_from_the_others(world):
    assert await world.publish("both", 20)
    for node in world.nodes.values():
        node.kill()
    world.nodes["pod-0"].wipe()
    world.api.lease = None
    await world.start()
    await world.check_messages()
    await world.check_replicas()


@pytest.mark.slow
@scenario
async def test_without_the_lease_outdated_pods_wait_for_the_up_to_date_replica(world):
    alone, mirrors = await publish_without_mirrors(world)
    alone.kill()
    world.api.lease = None
    for node in mirrors:
        node.start()
    assert f"{alone.name} did not answer" in await no_primary(world)
    await world.start()
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_a_volume_restored_from_a_snapshot_is_not_elected(world):
    restored, other = world.mirrors()
    snapshot = shutil.copytree(restored.directory, world.root / "snapshot")
    assert await world.publish("both", 20)
    await asyncio.sleep(3)
    for node in world.nodes.values():
        node.kill()
    restored.directory = snapshot
    restored.start()
    assert f"{restored.name} has an outdated volume" in await no_primary(world)
    other.start()
    await world.until(lambda: world.primary)
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_a_primary_whose_start_outlasts_the_lease_leads_only_after_a_renewal(world, monkeypatch):
    discard_incoming, elected, leads_at_start = Volume.discard_incoming, Pod.elected, []

    async def stall(volume):
        await asyncio.sleep(2 * alone.process.pod._cluster.lease.seconds)  # a slow disk
        await discard_incoming(volume)

    async def observe(pod):
        primary = await elected(pod)
        leads_at_start.append(primary.in_sync.leads() or primary.in_sync.can_commit)
        return primary

    alone, _ = await publish_without_mirrors(world)
    alone.kill()
    monkeypatch.setattr(Volume, "discard_incoming", stall)
    monkeypatch.setattr(Pod, "elected", observe)
    alone.start()
    await world.until(lambda: world.primary)
    assert leads_at_start == [False]
    assert await world.publish("plain")


@pytest.mark.slow
@scenario
async def test_a_leftover_lease_does_not_stop_a_new_store(world):
    for node in world.nodes.values():
        node.wipe()
    await world.start()
    assert await world.publish("plain")


@pytest.mark.slow
@scenario
async def test_a_promotion_states_the_risk_and_the_better_replica_keeps_its_data(world):
    assert await world.publish("plain", 3)
    alone, (chosen, other) = await publish_without_mirrors(world)
    with pytest.raises(FailedPreconditionError, match="has a primary"):
        await alone.process.pod._candidate.promote(accept_data_loss=True)
    alone.kill()
    chosen.start()
    other.start()
    assert "kubectl forebay promote" in await no_primary(world)
    promote = chosen.process.pod._candidate.promote
    response = await world.on(chosen.process, promote(accept_data_loss=False))
    assert f"{alone.name} did not answer, and may hold later messages." in response.risks
    await no_primary(world)
    assert (await world.on(chosen.process, promote(accept_data_loss=True))).promoted
    await world.start()
    assert len(await world.contents("plain")) == 3
    await world.check_replicas()
    assert "retained" in world.problems()[alone.name, "DivergedDataRetained"]
    (retained,) = (alone.directory / "retained").iterdir()
    assert sorted(path.name for path in retained.iterdir()) == ["catalog.json", "data"]


@scenario
async def test_a_message_resent_after_a_failover_is_stored_once_even_if_its_queue_was_being_checkpointed(world):
    old = world.primary
    live = old.hub._queues["uid-plain"].live
    live.logged = False  # like a plug-in, whose commits wait for its checkpoints
    old.hub._committer._checkpoints.running[live] = None  # one that never ends
    sending = asyncio.ensure_future(world.publish_numbered(old, "both", 3))
    await asyncio.sleep(1)
    await failover_seconds(world, Node.kill)
    await sending
    await world.publish_numbered(world.primary, "both", 3)
    assert len(await world.contents("plain")) == 4
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_refused_numbers_and_delivery_counts_survive_a_failover(world):
    async def send(first, count):
        source = RecordingPublisher(world.primary.hub, "p", first)
        source.send([message("q", b"x")] * count)
        return await world.on(world.primary, source.outcomes(count))

    async def configure(**spec):
        world.queues["q"] = spec
        world.configure()
        await asyncio.sleep(1)

    await configure(maxLength=2, overflow=Overflow.REJECT_PUBLISH.value)
    assert await send(1, 3) == [CONFIRMED, CONFIRMED, REFUSED]
    RecordingConsumer(world.primary.hub, "q").session.leave(1)
    await configure()
    await send(4, 1)
    await failover_seconds(world, Node.kill)
    browsed = await world.on(world.primary, world.primary.hub.queue("q").browse(0, 10))
    assert [each.deliveries for each in browsed.deliveries] == [1, 0, 0]
    assert await send(2, 3) == [DUPLICATE, CONFIRMED, DUPLICATE]


@pytest.mark.slow
@pytest.mark.parametrize("ordered", [False, True])
@scenario
async def test_origin_numbers_survive_a_failover_to_a_mirror_that_has_caught_up(world, ordered):
    async def send(*numbers):
        source, origin = (
            RecordingPublisher(world.primary.hub),
            pb.Origin(publisher="p", numbers=numbers, ordered=ordered),
        )
        messages = [message("ranked", b"%d" % number, priority=number % 2) for number in numbers]
        source.session.publish(1, Messages(Messages.of(messages).contents, lambda: messages, origin))
        return await world.on(world.primary, source.outcomes(len(numbers)))

    await send(10, 21)
    await publish_without_mirrors(world)
    await send(30, 41)
    await world.start()
    await send(50, 61)
    await world.check_replicas()
    await failover_seconds(world, Node.kill)
    assert await send(10, 21, 30, 41, 50, 61, 70) == [DUPLICATE] * 6 + [CONFIRMED]
    assert await send(35) == [DUPLICATE if ordered else CONFIRMED]


@pytest.mark.slow
@scenario
async def test_claim_changed_during_a_mirror_outage_survives_detachment_and_failover(world):
    async def call(name, *arguments):
        return await world.on(world.primary, getattr(world.primary.hub.queue("ranked"), name)(*arguments))

    async def positions(token=None):
        request = pb.GetPositionsRequest(queue="ranked", token=token)
        return await world.on(world.primary, world.primary.hub.queue(request.queue).positions(request))

    async def configure(queues):
        world.queues = queues
        world.configure()
        await asyncio.sleep(1)

    await call("claim", "first")
    await publish_without_mirrors(world)
    await call("release")
    token = await call("claim", "second")
    await world.publish_transient(world.primary, "ranked")
    assert await call("commit_positions", token, [level.next for level in (await positions(token)).levels]) == 6
    before, queues = await positions(), world.queues
    await configure({"plain": queues["plain"]})
    await world.start()
    await world.check_replicas()
    await failover_seconds(world, Node.kill)
    await asyncio.sleep(1)
    assert "ranked (0 messages, claimed)" in world.problems()[world.primary.name, "DetachedData"]
    await configure(queues)
    after = await positions(token)
    after.ClearField("period")  # returned only for a token
    assert after == before

    world.spec["storage"] = {"detachedRetention": "5s"}
    await configure({"plain": queues["plain"]})
    await world.start()
    await world.until(lambda: (world.primary.name, "DetachedDataExpired") in world.problems())
    await world.check_replicas()
    assert all(list(node.process.pod.volume.replica.queues) == ["uid-plain"] for node in world.nodes.values())


@pytest.mark.slow
@scenario
async def test_every_pod_accepts_ten_thousand_streams_and_a_mirror_fewer_than_the_primary(world):
    assert 10_000 < world.mirrors()[0].process.service.stream_limit() < world.primary.service.stream_limit()


@pytest.mark.quick("False")
@pytest.mark.parametrize("replaced", [False, True])
@scenario
async def test_resumed_primary_delivers_only_once_it_knows_that_it_still_leads(world, replaced):
    async def attach():
        return RecordingConsumer(old.hub, "plain", credit=0, prefetch=10)

    assert await world.publish("plain")
    old = world.primary
    consumer = await world.on(old, attach())
    paused = [old] if replaced else [old, *(node.process for node in world.mirrors())]
    for process in paused:
        process.paused = []
    await asyncio.sleep(20)
    consumer.session.allow(1)
    consumer.poll()
    assert not consumer.received
    for process in paused:
        world.loop.resume(process)
        await asyncio.sleep(0.5 * (process is old))
    await asyncio.sleep(3)
    consumer.poll()
    assert len(consumer.received) == (not replaced)
