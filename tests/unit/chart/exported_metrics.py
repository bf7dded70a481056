"""Collects every metric and label that the services and the operator can export."""

from asyncio import Event
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import MISSING, fields
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from types import SimpleNamespace

from grpc import StatusCode
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.service_metrics import service_metrics as announcer_metrics
from forebay.announcer.tracker import Tracker
from forebay.api.manifests import read_object
from forebay.api.spill_usage import SpillUsage
from forebay.api.v1alpha1 import AnnouncerSpec
from forebay.api.v1alpha1.scheduledbackup import LastBackup
from forebay.api.v1alpha1.status import ArchiveProgress, ArchiveQueueProgress
from forebay.common.clock import SystemClock
from forebay.conduit.durable.formats import SubscriptionState
from forebay.conduit.durable.subscription_log import SubscriptionLog
from forebay.conduit.service_metrics import service_metrics as conduit_metrics
from forebay.conduit.streams.attachments import Attachments
from forebay.conduit.streams.sample_counters import SampleCounters as ConduitTally
from forebay.msgstore import StoreStats
from forebay.outfeed.incoming.listener import ListenerCounts
from forebay.outfeed.sending.close_reason import CloseCause
from forebay.outfeed.service_metrics import service_metrics
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.node import Node
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.router.service_metrics import service_metrics as router_metrics
from forebay.router.settings import RouterSettings
from forebay.router.switch import Switch
from forebay.runtime.config.revisions import Revisions
from forebay.runtime.grpc.metrics import RpcMetrics
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.monitoring.host_metrics import host_metrics
from forebay.runtime.monitoring.metrics import LoopCollector, make_registry
from forebay.runtime.service import Degradation, SpillBacklog
from forebay.runtime.tasks import Supervisor
from forebay.shovel.progress import Progress
from forebay.shovel.reporting import metrics as shovel_metrics
from forebay.spill.service_metrics import spill_metrics
from forebay.store.mqtt.administration import collect as mqtt_metrics
from forebay.store.queueing.store_snapshot import StoreSnapshot
from forebay.store.service_metrics import service_metrics as store_metrics
from forebay.store.tenancy.usage import collect_usage
from forebay_operator.compactions import RunCounts
from forebay_operator.compactions.backups import BackupHealth
from forebay_operator.metrics import (
    ArchiveCollector,
    BackupCollector,
    CrdCollector,
    Metrics,
    NamespaceCollector,
    QueueCollector,
    ReadinessCollector,
    RunCollector,
    SecretWatchCollector,
)
from forebay_operator.queue import Key, WorkQueue
from support.common import manifests
from support.common.fake_clock import FakeClock
from support.kube.compaction_objects import STORED_BYTES
from support.outfeed import component_harness
from support.outfeed.fake_connection import FakeConnectionFactory

Labels = dict[str, set[str]]
"""Labels by the name of a metric."""


@asynccontextmanager
async def outfeed_labels(directory: Path, connections: FakeConnectionFactory) -> AsyncIterator[Labels]:
    """An outfeed over TLS with a peer that refuses the login, a feeder, a fault and a call."""
    registry = make_registry()
    certificates = SimpleNamespace(expires=datetime.now(UTC))
    state = SimpleNamespace(
        name="outfeed",
        ready=True,
        spill_usage=lambda: SpillUsage(100, 80),
        spill_backlogs=lambda: [SpillBacklog("peer b", 1)],
        degradations=lambda: [Degradation("DiskFull", "")],
        certificates=certificates,
    )
    registry.register(LoopCollector(lambda: host_metrics(state, Revisions(), 1000)))
    registry.register(LoopCollector(Refusals(SystemClock()).collect))
    calls = RpcMetrics(registry).of("method")
    calls.end(calls.begin(), StatusCode.OK.name)
    listener = SimpleNamespace(connected=1, counts=ListenerCounts())
    listener.counts.answers[b"239"] += 1
    async with component_harness.open_component_harness(directory) as harness:
        await harness.add("east")
        await harness.offer("one")
        connections.last.end("481 no", CloseCause.AUTH_FAILED)
        for peer in harness.components.peers:
            peer.feed.counters.dropped["maxAge"] += 1
        registry.register(LoopCollector(lambda: service_metrics(harness.components, listener, 0)))
        warnings = [Degradation("SpillRewriteFailed", "")]
        registry.register(LoopCollector(lambda: spill_metrics(harness.components.spill, warnings)))
        yield exported_labels(registry)


def store_labels() -> Labels:
    """A store with an alarm, a user's limit, and a queue that has a message at its head."""
    registry = make_registry()
    queue = pb.QueueStatus(name="orders", state=pb.QUEUE_STATE_RUNNING)
    queue.head_time.GetCurrentTime()
    queue.oldest_time.GetCurrentTime()
    zeros = {each.name: 0 for each in fields(StoreSnapshot) if each.default is MISSING}
    stats = StoreStats(**{each.name: 0 for each in fields(StoreStats)})
    snapshot = StoreSnapshot(**zeros | {"persistent": stats, "transient": stats, "alarms": [pb.Alarm(kind="DISK")]})
    registry.register(LoopCollector(lambda: store_metrics(snapshot, [queue])))
    sessions = SimpleNamespace(by_key={}, subscriptions=SimpleNamespace(count=0))
    mqtt = SimpleNamespace(sessions=sessions, ready=Event(), context=SimpleNamespace(drops=Counter()))
    registry.register(LoopCollector(lambda: mqtt_metrics(mqtt)))
    user = SimpleNamespace(login=SimpleNamespace(limits=SimpleNamespace(max_connections=1, max_channels=None)))
    connections = SimpleNamespace(
        forget_idle=lambda: None,
        quotas=[],
        usage=SimpleNamespace(connections=Counter(), channels=Counter()),
        authenticator=SimpleNamespace(users=SimpleNamespace(hosts=[], by_name={"shop": user})),
    )
    registry.register(LoopCollector(lambda: collect_usage(connections)))
    return exported_labels(registry)


def router_labels() -> Labels:
    """A router with a link."""
    registry, switch = make_registry(), Switch(RouterSettings(), FakeClock())
    link = SimpleNamespace(settings=SimpleNamespace(name="west"), up=True)
    node = SimpleNamespace(switch=switch, processes=[], dialers=[link], spilled_bytes=0, overflow_pump=None)
    registry.register(LoopCollector(lambda: router_metrics(node)))
    return exported_labels(registry)


def conduitnode_labels() -> Labels:
    """A node with a durable subscription that has refused a datagram."""
    authentication = Authentication({1: b"sixteen octets--"}, 1, lambda: 0.0)
    core = Node(NodeSettings(SessionSettings(b"own"), authentication=authentication), Random(0), Listener())
    core.receive(b"not sealed", ("192.0.2.7", 7448), 0.0)
    core.transmission.writer(0)
    runtime = SimpleNamespace(core=core, peers={}, engine=SimpleNamespace(lost=0))
    clients = Attachments()
    node = SimpleNamespace(runtime=runtime, attachments=clients, counters=ConduitTally(), spill_manager=None)
    node.retained = core.declarations.histories.retained
    node.durable = [
        ("archive", SimpleNamespace(obstacle="", log=SubscriptionLog(SimpleNamespace(), SubscriptionState())))
    ]
    registry = make_registry()
    registry.register(LoopCollector(lambda: conduit_metrics(node)))
    return exported_labels(registry)


def shovel_labels() -> Labels:
    """A shovel that has moved nothing yet."""
    registry, shovel = make_registry(), read_object(manifests.shovel()).resource
    registry.register(LoopCollector(lambda: shovel_metrics(shovel, Progress(FakeClock()))))
    return exported_labels(registry)


async def announcer_labels(directory: Path) -> Labels:
    """An announcer with a forwarder that has answered."""
    registry, tracker = make_registry(), Tracker(AnnouncerSpec(), directory, FakeClock())
    await tracker.open([ForwarderSpec("east", "udp://east.example:1")], [])
    for forwarder in tracker.dispatcher.forwarders.all():
        forwarder.times.add(0.1, interval=1800, now=0)
    registry.register(LoopCollector(lambda: announcer_metrics(tracker)))
    try:
        return exported_labels(registry)
    finally:
        await tracker.close(Supervisor())


def operator_labels() -> Labels:
    """An operator with a queued resource, after a reconcile, a request and a run."""
    registry, queue = make_registry(), WorkQueue(FakeClock(), Random(1))
    metrics = Metrics(registry)
    metrics.reconciles.labels("Outfeed", "ok").inc()
    metrics.seconds.labels("Outfeed").observe(1)
    queue.put(Key("Outfeed", "news", "hub"))
    registry.register(QueueCollector(queue, SimpleNamespace(requests={("get", "pods"): 1})))
    readiness = ReadinessCollector({Key("Store", "news", "shop")})
    readiness.handle_event({"kind": "Store", "metadata": {"namespace": "news", "name": "shop"}}, deleted=False)
    registry.register(readiness)
    counts = RunCounts(last_success=datetime.now(UTC), figures=STORED_BYTES)
    registry.register(RunCollector({Key("Compaction", "news", "nightly"): counts}))
    registry.register(NamespaceCollector(SimpleNamespace(accessible=["news"], denied=[])))
    registry.register(CrdCollector(SimpleNamespace(outdated=[])))
    registry.register(SecretWatchCollector(SimpleNamespace(polled={"news": False})))
    backup = BackupHealth(False, LastBackup(time="2026-11-28T00:00:00Z"))
    registry.register(BackupCollector(lambda: {Key("ScheduledBackup", "news", "nightly"): backup}))
    queue_progress = ArchiveQueueProgress(store="shop", queue="orders", lag=1, last_commit="2026-11-28T00:00:00Z")
    registry.register(
        ArchiveCollector(lambda: {Key("Compaction", "news", "lake"): ArchiveProgress.of([queue_progress])})
    )
    return exported_labels(registry)


def exported_labels(registry: CollectorRegistry) -> Labels:
    families = text_string_to_metric_families(generate_latest(registry).decode())
    return {sample.name: set(sample.labels) for family in families for sample in family.samples}
