"""Records the fixture that `compat.backlogs` describes."""

from contextlib import AsyncExitStack
from pathlib import Path

from compat import backlogs
from compat.backlogs import BacklogServices
from compat.fixtures import pack
from compat.router_backlog import join_viewers
from forebay.client.router import Flag
from forebay.pb.conduit.v1 import conduit_pb2
from integration.conduit.service.waiting import wait_for_declaration, wait_for_recovery
from support.announcer.announce_requests import client_announce
from support.announcer.server import AnnouncerServer
from support.announcer.trackers import HttpTracker
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.server import OutfeedServer
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import Valkey, run_valkey
from support.router.server import RouterProcess
from support.router.threads import Inbox


async def fill_outfeed(outfeed: OutfeedServer) -> None:
    failing = RecordingPeer()
    failing.check_reply = b"431"
    await failing.start()
    outfeed.peer("failing", failing.port, deferral={"maxTries": 1, "minAge": "1s"})
    await outfeed.start()
    await outfeed.offer(backlogs.DEAD_LETTERS)
    assert (await outfeed.drained("failing")).dead_lettered == len(backlogs.DEAD_LETTERS)
    failing.check_reply = b""
    outfeed.peer("absent", free_port())
    await outfeed.applied()
    assert len((await outfeed.offer(backlogs.ARTICLES)).confirmed) == backlogs.COUNT
    await outfeed.drained("failing")
    await outfeed.flush("absent")

    async def has_spilled() -> bool:
        return (await outfeed.peers())["absent"].backlog.entries == backlogs.COUNT

    await eventually(has_spilled)
    await outfeed.stop()
    await outfeed.close()
    await failing.stop()


async def fill_announcer(announcer: AnnouncerServer) -> int:
    """Return the number of spilled jobs."""
    tracker = HttpTracker()
    tracker.gate.clear()
    await tracker.start(**backlogs.TRACKER)
    await announcer.start()
    async with announcer.client() as client:
        for torrent in backlogs.TORRENTS:
            await client.announce([client_announce(info_hash=torrent)])
        spilled = (await client.queue()).spilled
    await announcer.stop()
    await tracker.stop()
    return spilled


async def fill_router(router: RouterProcess, valkey: Valkey) -> int:
    """Return how many of the last broadcasts the slow thread has not received."""

    async def is_listed() -> bool:
        return any(user.startswith(b"router/") for user in await valkey.command("HKEYS", backlogs.USERS))

    inbox = Inbox(stalled=True)
    await router.start()
    await eventually(is_listed)  # The rest can take less time than that.
    async with router.process("viewer") as viewer, router.process("camera") as camera:
        await join_viewers(viewer, inbox)
        sender = await camera.thread("camera")
        await viewer.thread("later")  # The Router handles the requests of a process in order.
        for body in backlogs.READINGS:
            await sender.send_confirmed("viewers", "frame", body, flags=Flag.MULTICAST)
        await router.stop()
        inbox.open.set()
    assert inbox.bodies == backlogs.READINGS[: len(inbox.bodies)]
    return backlogs.COUNT - len(inbox.bodies)


async def fill_conduit(services: BacklogServices) -> int:
    """Return how many of the last samples for the edge node went to the Spill."""
    conduit = services.conduit
    await conduit.start()
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(conduit.client())
        await wait_for_recovery(client)
        await client.create_subscription("archive", backlogs.DURABLE_URI)
        attached = await stack.enter_async_context(client.attach("recorder"))
        publisher = await attached.publisher(backlogs.DURABLE_URI)
        # The first batch has one entry, which the acknowledgement divides. Every other sample has its own.
        await publisher.publish(backlogs.READINGS[: backlogs.ACKNOWLEDGED + 10])
        async with client.consume("archive") as consumer:
            await consumer.ack(await anext(consumer), backlogs.ACKNOWLEDGED)
        for sample in backlogs.READINGS[backlogs.ACKNOWLEDGED + 10 :]:
            await publisher.publish([sample])
        assert (await client.subscription("archive")).samples == backlogs.COUNT - backlogs.ACKNOWLEDGED

        (await stack.enter_async_context(services.edge())).subscribe(backlogs.SPILLED_URI)
        await wait_for_declaration(conduit, conduit_pb2.DECLARATION_KIND_SUBSCRIBER, backlogs.SPILLED_URI)
        publisher = await attached.publisher(backlogs.SPILLED_URI, congestion=conduit_pb2.CONGESTION_SPILL)
        for sample in backlogs.READINGS:
            assert (await publisher.publish([sample])).accepted == 1
        spilled = (await client.node()).spilled
        await conduit.stop()
    return spilled


async def record_backlogs(directory: Path, target: Path) -> None:
    async with run_valkey() as valkey:
        services = BacklogServices(directory, valkey.url)
        await fill_outfeed(services.outfeed)
        waiting = {
            "jobs": await fill_announcer(services.announcer),
            "broadcasts": await fill_router(services.router, valkey),
            "samples": await fill_conduit(services),
        }
        assert min(waiting.values()) > 1000, waiting
        await valkey.stop()
        directories = {f"{each.directory.name}/data": each.data for each in services.all if each.data.exists()}
        directories["appendonlydir"] = valkey.directory / "appendonlydir"
        uids = {each.kind: each.uids for each in services.all}
        pack(target / "backlogs.tar.xz", directories, uids=uids, waiting=waiting)
