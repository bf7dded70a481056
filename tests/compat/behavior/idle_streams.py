"""What each streaming RPC sends to a caller on plain stubs that has opened it and then does nothing."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from grpc.aio import EOF, Channel
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.outfeed.v1.outfeed_pb2_grpc import OutfeedServiceStub
from forebay.pb.router.v1 import router_pb2
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.pb.store.v1 import store_pb2
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.spill import SpillSettings
from integration.conduit.service.waiting import wait_for_recovery
from support.common.harness import InProcessHarness, ServiceHarness
from support.conduit.server import ConduitServer
from support.outfeed.articles import compose_article
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey
from support.router.server import RouterServer
from support.store.server import StoreServer

NOT_PROBED = {
    "BackupService/Backup": "ends by itself",
    "OutcomeLogService/ReadOutcomeFile": "ends by itself",
    "ConduitService/Query": "ends by itself",
    "RouterService/Attach": "ends unless the caller sends heartbeats; test_router_protocol.py covers it",
    "RouterService/Link": "connects two Routers; test_router_links.py covers it",
    "MirrorService/Follow": "connects the pods of a Store; test_rolling_upgrade.py covers it",
    "MirrorService/Replicate": "connects the pods of a Store; test_rolling_upgrade.py covers it",
}
STEP_SECONDS, STEPS = 26, 4
"""The event loop's clock jumps by this much, this often."""
URI = "/plant/press"


class LocalStore(InProcessHarness, StoreServer):
    pass


class LocalOutfeed(InProcessHarness, OutfeedServer):
    pass


class IdleCall:
    """Collects the responses of a stream in the background."""

    def __init__(self, call) -> None:
        self.call = call
        self.responses = []
        self.reading = asyncio.create_task(self._read())

    async def _read(self) -> None:
        while (response := await self.call.read()) is not EOF:
            self.responses.append(response)

    def summary(self) -> str:
        if self.reading.done():
            return "the end of the stream"
        kinds = {", ".join(field.name for field, _ in each.ListFields()) or "empty" for each in self.responses}
        return " and ".join(f"{kind} responses" for kind in sorted(kinds)) or "nothing"


async def opened(call, *requests, responses: int = 1) -> IdleCall:
    """Write some requests, and read the responses that they cause."""
    for request in requests:
        await call.write(request)
    for _ in range(responses):
        assert await call.read() is not EOF
    return IdleCall(call)


async def open_store_streams(channel: Channel) -> dict[str, IdleCall]:
    stub = StoreServiceStub(channel)
    message = store_pb2.PublishRequest(first=1, messages=[store_pb2.Message(address="nowhere")])
    start = store_pb2.ConsumeRequest(start=store_pb2.ConsumeStart(queue="jobs", auto_credit=True))
    return {
        "StoreService/Publish": await opened(stub.Publish(), store_pb2.PublishRequest(), message, responses=2),
        "StoreService/Consume": await opened(stub.Consume(), start),
    }


async def open_outfeed_streams(channel: Channel) -> dict[str, IdleCall]:
    stub = OutfeedServiceStub(channel)
    offer = outfeed_pb2.OfferRequest(articles=[outfeed_pb2.Article(content=compose_article("one").content)])
    return {
        "OutfeedService/Offer": await opened(stub.Offer(), offer),
        "OutfeedService/WatchPeers": await opened(
            stub.WatchPeers(outfeed_pb2.WatchPeersRequest(interval={"seconds": 3600}))
        ),
    }


async def open_router_streams(channel: Channel) -> dict[str, IdleCall]:
    stub = RouterServiceStub(channel)
    start = router_pb2.SubscribeRequest(start=router_pb2.Subscription(name="inbox"))
    return {
        "RouterService/Subscribe": await opened(stub.Subscribe(), start),
        "RouterService/WatchAlarms": await opened(stub.WatchAlarms(router_pb2.WatchAlarmsRequest())),
        "RouterService/Trace": await opened(stub.Trace(router_pb2.TraceRequest(address="nobody"))),
    }


async def open_conduit_streams(channel: Channel) -> dict[str, IdleCall]:
    pb, stub = conduit_pb2, ConduitServiceStub(channel)
    attachment = stub.Attach(pb.AttachRequest(program="idle"))
    client = (await attachment.read()).client
    publisher = await stub.DeclarePublisher(pb.DeclarePublisherRequest(client=client, uri=URI))
    subscriber = await stub.DeclareSubscriber(pb.DeclareSubscriberRequest(client=client, uri=URI))
    await stub.CreateSubscription(pb.CreateSubscriptionRequest(name="archive", uri=URI))
    subscription = stub.Subscribe(pb.SubscribeRequest(client=client, subscriber=subscriber.declaration))
    return {
        "ConduitService/Attach": IdleCall(attachment),
        "ConduitService/Subscribe": IdleCall(subscription),
        "ConduitService/Publish": await opened(
            stub.Publish(), pb.PublishRequest(client=client, publisher=publisher.declaration)
        ),
        "ConduitService/Answer": await opened(stub.Answer(), pb.AnswerRequest(client=client, uri=URI)),
        "ConduitService/WatchPeers": await opened(stub.WatchPeers(pb.WatchPeersRequest())),
        "ConduitService/Consume": await opened(stub.Consume(pb.ConsumeRequest(name="archive"))),
    }


@asynccontextmanager
async def running(server: ServiceHarness) -> AsyncIterator[Channel]:
    """Start a service in a new directory, and yield a channel to it."""
    server.directory.mkdir()
    await server.start()
    try:
        async with server.open_channel() as channel:
            yield channel
    finally:
        await server.close()


async def let_time_pass(channels: list[Channel]) -> None:
    """Advance the clock of the event loop, on which the services run too."""
    loop = asyncio.get_running_loop()
    for _ in range(STEPS):
        loop.time = lambda earlier=loop.time: earlier() + STEP_SECONDS
        await flush(channels)


async def flush(channels: list[Channel]) -> None:
    """Wait until the responses that were due have arrived. Calls on the same connections cannot overtake them."""
    for channel in channels * 3:
        await HealthStub(channel).Check(HealthCheckRequest())


async def _observe(directory: Path) -> dict[str, str]:
    async with AsyncExitStack() as stack:
        valkey = await stack.enter_async_context(run_valkey())
        store = LocalStore(directory / "store")
        store.queue("jobs")
        conduit = ConduitServer(directory / "conduit", "press", valkey.url)
        servers = {
            store: open_store_streams,
            LocalOutfeed(directory / "outfeed", valkey.url, watch=False): open_outfeed_streams,
            RouterServer(directory / "router", "main"): open_router_streams,
            conduit: open_conduit_streams,
        }
        channels = [await stack.enter_async_context(running(server)) for server in servers]
        async with conduit.client() as client:
            await wait_for_recovery(client)
        calls = {}
        for open_streams, channel in zip(servers.values(), channels, strict=True):
            calls |= await open_streams(channel)
        await flush(channels)
        for call in calls.values():
            stack.callback(call.reading.cancel)
            call.responses.clear()
        await let_time_pass(channels)
        return {name: call.summary() for name, call in calls.items()}


def idle_responses() -> dict[str, str]:
    """Return what each RPC has sent."""
    # Redis runs in real time. With the usual limits, a jump of the clock ends the commands and leases that await it.
    patient_settings = partial(SpillSettings, connect_timeout=3600, answer_timeout=3600, lease_ttl=3600)
    with TemporaryDirectory() as directory, patch("forebay.spill.resource.SpillSettings", patient_settings):
        return asyncio.run(_observe(Path(directory)))
