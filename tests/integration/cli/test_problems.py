"""A service reports a failing peer once, every view shows that report, and the report ends when the peer works."""

import asyncio
from contextlib import AsyncExitStack
from datetime import UTC, datetime
from functools import partial

import pytest

from forebay.announcer.forwarding import circuit_breaker
from forebay.cli.kubectl.objects import Resource
from forebay.cli.kubectl.problems import problems
from forebay.cli.kubectl.tree import Branch
from forebay.cli.status.report import summarize
from forebay.cli.top.sampler import Sampler
from forebay.client.router import Flag, FlowSettings, Process, ProcessSettings, QueueLimits
from forebay.common.grpc.channel import ClientChannel
from forebay.conduit import configured_peers
from forebay.console.kinds import KINDS
from forebay.console.merge import build_snapshot
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.console.watcher import status_problems
from forebay.outfeed.peering import peer_degradations
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.router.v1.router_pb2 import SEVERITY_ERROR
from forebay.runtime import problem_log
from forebay_operator.conditions.forwarder import forwarder_status
from forebay_operator.conditions.peerfeed import peerfeed_status
from forebay_operator.conditions.routerlink import routerlink_status
from forebay_operator.conditions.service import degraded
from forebay_operator.pods.pod_client import PodClient
from support.announcer.server import AnnouncerServer
from support.announcer.trackers import HttpTracker
from support.common.commands import run_command
from support.common.eventually import eventually
from support.common.harness import NAMESPACE
from support.common.ports import free_port
from support.conduit.server import ConduitProcess
from support.outfeed.server import OutfeedServer
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey
from support.router.server import RouterProcess, RouterServer
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

SUSPENDED = "forwarder suspended; it resumes automatically"
CHILD_STATUS = {"Peerfeed": peerfeed_status, "Forwarder": forwarder_status, "RouterLink": routerlink_status}


def without_delays(factory):
    """Create a service that reports a failure at once. This runs in the service's own process."""
    peer_degradations.GRACE_SECONDS = configured_peers.GRACE_SECONDS = 0.0
    problem_log.CHECK_SECONDS = circuit_breaker.FIRST_SUSPENSION = 0.1
    return factory()


async def start(stack, server):
    server.directory.mkdir()
    factory = server.factory()
    server.factory = lambda: partial(without_delays, factory)
    stack.push_async_callback(server.close)
    await server.start()
    return server


# Each scenario starts a service whose only peer fails. It returns the service and a function that repairs the peer.


async def outfeed_peer(stack, directory, fault):
    redis = await stack.enter_async_context(run_valkey())
    peer = RecordingPeer()
    await peer.start()
    stack.push_async_callback(peer.stop)
    outfeed = OutfeedServer(directory / "outfeed", redis.url)
    outfeed.peer("west", peer.port if fault == "login" else free_port())
    peer.login = (b"feeder", b"secret") if fault == "login" else None
    if fault == "login":
        outfeed.secrets["west"] = "wrong"
        password = {"secretRef": {"name": "west", "key": "value"}}
        outfeed.children["west"]["auth"] = {"username": "feeder", "passwordFrom": password}
        outfeed.children["west"]["tls"] = {"mode": "none"}

    async def repair():
        if fault == "login":
            peer.login = (b"feeder", b"wrong")
        else:
            outfeed.children["west"]["port"] = peer.port
            await outfeed.applied()

    return await start(stack, outfeed), repair


async def forwarder(stack, directory):
    port = free_port()
    announcer = AnnouncerServer(directory / "announcer")
    announcer.forwarder("west", f"http://127.0.0.1:{port}/announce")

    async def announce(torrent):
        request = announcer_pb2.ClientAnnounce(info_hash=torrent * 20, peer_id=b"p" * 20, ip="192.0.2.1", port=6881)
        async with announcer.client() as client:
            await client.announce([request])

    async def repair():
        tracker = HttpTracker()
        await tracker.start(port=port)
        stack.push_async_callback(tracker.stop)
        await announce(b"b")

    await start(stack, announcer)
    await announce(b"a")
    return announcer, repair


async def router_link(stack, directory):
    east = RouterProcess(directory / "east", "east", domain="east")
    west = RouterProcess(directory / "west", "west", domain="west")
    east.link("west", "west", west.address)
    return await start(stack, east), partial(start, stack, west)


async def conduit_peer(stack, directory, transport):
    ports = free_port(), free_port()
    east, west = (
        ConduitProcess(directory / name, name, listeners={transport: {"port": port}})
        for name, port in zip(("east", "west"), ports, strict=True)
    )
    # A list of peers that all nodes share also contains each node itself.
    east.spec["peers"] = west.spec["peers"] = [f"{transport}/127.0.0.1:{port}" for port in ports]
    return await start(stack, east), partial(start, stack, west)


async def console_problems(server):
    service = Ref(server.kind, NAMESPACE, server.name)
    async with Session(service, Endpoint(server.address)) as session:
        items = await KINDS[server.kind].observe(session)
    return build_snapshot(KINDS, [], items, status_problems(service, await server.status())).problems


async def top_problems(server):
    async with Sampler(server.address, None) as sampler:
        await sampler.sample()
    return sampler.problems


async def cluster_tree(server):
    """Return the service and its children, with the conditions that the operator gives them."""
    channel = ClientChannel(f"dns:///{server.address}", None)
    views = [await PodClient("pod", channel, asyncio.Semaphore()).view()]
    await channel.close()
    manifests = [each for each in server.manifests() if each["kind"] != "Spill"]
    for each in manifests:
        each["metadata"]["generation"] = 0
    service, *children = manifests
    for child in children:
        child["status"] = CHILD_STATUS[child["kind"]](child, views, datetime.now(UTC))
    conditions = [{"type": "Ready", "status": "True"}, {"type": "Degraded", **degraded(views)._asdict()}]
    service["status"] = {"observedGeneration": 0, "conditions": conditions}
    return Branch(Resource(service), children=[Branch(Resource(child)) for child in children])


async def problem_counts(server):
    """Return the number of problems that each view shows."""
    tree = await cluster_tree(server)
    return {
        "forebay status": len(summarize("", server.address, await server.status()).problems),
        "forebay top": len(await top_problems(server)),
        "console": len(await console_problems(server)),
        "kubectl forebay status": len(problems([tree])),
        "Degraded condition": int(tree.resource.conditions["Degraded"].status == "True"),
        "metrics": sum(key[0] == "forebay_degraded" for key in await server.metrics()),
    }


async def all_views_show(server, expected):
    counts = {}

    async def agree():
        counts.update(await problem_counts(server))
        return set(counts.values()) == {expected}

    try:
        await eventually(agree, every=0.2)
    finally:
        assert counts == dict.fromkeys(counts, expected)


@pytest.mark.parametrize(
    ("scenario", "reason", "logged"),
    [
        pytest.param(partial(outfeed_peer, fault="port"), "NotReached", "degraded", id="outfeed peer"),
        pytest.param(partial(outfeed_peer, fault="login"), "LoginRefused", "degraded", id="outfeed login"),
        pytest.param(forwarder, "ForwarderUnavailable", SUSPENDED, id="forwarder"),
        pytest.param(router_link, "LinkDown", "degraded", id="router link"),
        pytest.param(partial(conduit_peer, transport="udp"), "PeerUnreachable", "degraded", id="conduit udp"),
        pytest.param(partial(conduit_peer, transport="tcp"), "PeerUnreachable", "degraded", id="conduit tcp"),
    ],
)
async def test_every_view_shows_a_failing_peer_once_until_it_works(tmp_path, scenario, reason, logged):
    async with AsyncExitStack() as stack:
        server, repair = await scenario(stack, tmp_path)
        await all_views_show(server, 1)
        status = await server.status()
        assert (status.ready, [each.reason for each in status.degradations]) == (True, [reason])
        await eventually(lambda: server.logged(logged))
        await repair()
        await all_views_show(server, 0)


async def test_a_peer_that_is_paused_on_purpose_is_no_problem_until_it_is_resumed(tmp_path):
    async with AsyncExitStack() as stack:
        outfeed, _ = await outfeed_peer(stack, tmp_path, "port")
        await eventually(outfeed.degradations)
        outfeed.children["west"]["pause"] = True
        await outfeed.applied()
        await all_views_show(outfeed, 0)
        outfeed.children["west"]["pause"] = False
        await outfeed.applied()
        assert [each.reason for each in await outfeed.degradations()] == ["NotReached"]


async def test_status_names_a_thread_that_holds_up_its_senders(tmp_path):
    settings = ProcessSettings(
        queue=QueueLimits(high=2, low=1), flow=FlowSettings(block_limit=0.2), shutdown_timeout=0.1
    )
    async with AsyncExitStack() as stack:
        router = RouterServer(tmp_path, "east")
        stack.push_async_callback(router.close)
        await router.start()
        process = await stack.enter_async_context(Process.connect(router.address, "one", settings=settings))
        await process.thread("frozen", Inbox(stalled=True))
        hub = await process.thread("hub")
        for _ in range(3):
            hub.send("frozen", "news", flags=Flag.NONE)
        await eventually(router.service.warnings)
        assert "frozen@local" in (await run_command(["forebay", "status", "--address", router.address], {})).out


async def test_a_warning_is_shown_but_fails_no_health_check(tmp_path):
    async with AsyncExitStack() as stack:
        router = RouterServer(tmp_path, "east")
        stack.push_async_callback(router.close)
        await router.start()
        router.service.node.switch.alarms.raise_("paper-jam", "printer", SEVERITY_ERROR, "")
        counts = await problem_counts(router)
        assert {view for view, count in counts.items() if count} == {"forebay top", "console"}
        result = await run_command(["forebay", "status", "--address", router.address], {})
        assert (result.status, result.out.count("Warning: Router east: active router alarms: 1;")) == (0, 1)
        assert "error paper-jam" in result.out
