"""The fixture `router-backlog.tar.xz`: the Valkey of a Router that stopped while broadcasts waited for a thread."""

from pathlib import Path
from unittest.mock import patch

from compat.fixtures import pack
from forebay.client.router import Flag, Process, QueueLimits
from support.common.eventually import eventually
from support.peers.valkey import run_valkey
from support.router.server import RouterServer
from support.router.threads import Inbox

BROADCASTS = [b"frame %d" % number for number in range(20)]


async def join_viewers(process: Process, inbox: Inbox) -> None:
    """Start the slow thread, faking a process that outlives the Router's upgrade.

    Such a thread keeps its identity, and is a member before it registers: its backlog can arrive with the answer.
    """
    process.join("slow", "viewers", "")
    with patch("secrets.randbits", return_value=0xABCDEF):
        await process.thread("slow", inbox, queue=QueueLimits(group_messages=4))


async def record_router_backlog(directory: Path, target: Path) -> None:
    async with run_valkey() as valkey:
        router = RouterServer(directory, "main", valkey.url, domain="site")
        await router.start()
        switch = router.service.node.switch
        inbox = Inbox(stalled=True)
        async with router.process("viewer") as viewer, router.process("camera") as camera:
            await join_viewers(viewer, inbox)
            await eventually(lambda: switch.groups.of("slow"))
            sender = await camera.thread("camera")
            for body in BROADCASTS:
                await sender.send_confirmed("viewers", "frame", body, flags=Flag.MULTICAST)
            [backlog] = switch.held_broadcasts.queues()
            waiting = backlog.messages
            assert waiting > len(BROADCASTS) // 2
            await router.stop()
            inbox.open.set()
        await valkey.kill()
        directories = {"appendonlydir": valkey.directory / "appendonlydir"}
        pack(target / "router-backlog.tar.xz", directories, uids=router.uids, waiting=waiting)
