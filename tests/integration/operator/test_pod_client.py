"""The operator's TLS calls to real services: applying configuration, reading status and handling failures."""

import asyncio
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest

from forebay.announcer.service import AnnouncerService
from forebay.conduit.configuration import ConduitEnvironment
from forebay.conduit.service import ConduitNodeService
from forebay.outfeed import OutfeedEnvironment
from forebay.outfeed.service import OutfeedService
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.router.configuration import RouterEnvironment
from forebay.router.service import RouterService
from forebay.runtime import ConfigDocument, GrpcSettings, Host, HostSettings
from forebay.runtime.config.parts import encode_part
from forebay.runtime.host_environment import HostEnvironment
from forebay.store.service import StoreService
from forebay_operator.certificates import Authority
from forebay_operator.pods import PodClients, pod_client
from forebay_operator.pods.pod_clients import write_certificates
from forebay_operator.principals import OPERATOR, server_name, server_names
from integration.runtime.echo import EchoService, hosted
from support.common.eventually import eventually
from support.common.manifests import (
    announcer,
    conduitnode,
    forwarder,
    outfeed,
    peerfeed,
    router,
    routerlink,
    spill,
    store,
    storequeue,
)
from support.common.ports import free_port
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

SERVICE = "news/main-outfeed"
NAME = server_name("main-outfeed", "news")
ENVIRONMENT = OutfeedEnvironment(managed_url=lambda _: "", target_host=lambda _: "127.0.0.1")


@pytest.fixture
def now():
    return datetime.now(UTC)


@pytest.fixture
def authority(now):
    return Authority.make("news", now)


@pytest.fixture
def tls(tmp_path, authority, now):
    write_certificates(tmp_path / "tls", authority.issue(server_names("main-outfeed", "news"), now))
    return tmp_path / "tls"


@asynccontextmanager
async def serving(service, tls):
    settings = HostSettings(grpc=GrpcSettings(tls=tls), operator=OPERATOR)
    async with hosted(service, settings) as host:
        yield host


@pytest.fixture
async def host(tls, tmp_path):
    """An outfeed that waits for its configuration."""
    async with serving(OutfeedService(("news", "main"), tmp_path / "data", ENVIRONMENT), tls) as host:
        yield host


@pytest.fixture
async def clients(tmp_path, authority, now):
    clients = PodClients(tmp_path / "operator")
    await clients.trust(SERVICE, authority.issue([OPERATOR], now))
    yield clients
    await clients.close()


def pod(address="127.0.0.1", uid="uid-1"):
    return {"metadata": {"name": "main-outfeed-0", "uid": uid}, "status": {"podIP": address}}


@pytest.fixture
def client(clients, host):
    return clients.client(SERVICE, pod(), host.grpc_port, NAME)


@pytest.fixture
def document():
    """Provide a factory for documents with two unreachable peers and an unreachable Redis."""
    closed_port, redis = free_port(), f"redis://127.0.0.1:{free_port()}/0"

    def make(revision, **options):
        address = {"hosts": ["127.0.0.1"], "port": closed_port}
        peers = peerfeed("one", **address, **options), peerfeed("two", **address)
        return ConfigDocument(revision, (spill(url=redis), outfeed(), *peers))

    return make


async def test_pod_view_reports_an_unconfigured_service_as_not_configured(client):
    view = await client.view()
    assert (view.name, view.ready, view.reachable, view.problem) == ("main-outfeed-0", True, True, "")
    assert (view.revision, view.results, view.peers) == (0, (), ())
    assert [each.reason for each in view.degradations] == ["NotConfigured"]
    assert view.version


async def test_pod_view_reports_the_applied_revision_and_resources(client, document):
    view = await client.apply(document(3))
    assert (view.revision, view.problem) == (3, "")
    assert [(result.kind, result.name, result.applied) for result in view.results] == [
        ("Spill", "main", True),
        ("Outfeed", "main", True),
        ("Peerfeed", "one", True),
        ("Peerfeed", "two", True),
    ]
    assert [(peer.name, peer.uid) for peer in view.peers] == [
        (result.name, result.uid) for result in view.results if result.kind == "Peerfeed"
    ]


async def test_pod_view_reports_an_unreachable_peer_with_the_reason(client, document):
    await client.apply(document(3))

    async def peer():
        [one, _] = (await client.view()).peers
        return one if one.state == pb.PEER_STATE_BACKING_OFF else None

    reported = await eventually(peer)
    assert reported.error_reason == "CONNECT_FAILED"
    assert "cannot connect to 127.0.0.1" in reported.reason


async def test_pod_view_reports_a_rejected_resource_with_the_invalid_field(client, document):
    view = await client.apply(document(3, window=0))
    [refused] = [result for result in view.results if not result.applied]
    assert (refused.name, refused.generation) == ("one", 1)
    assert refused.violations[0].field == "spec.window"


async def test_pod_view_reports_an_unavailable_spill(client, document):
    await client.apply(document(3))

    async def degradation():
        found = [each for each in (await client.view()).degradations if each.reason == "SpillUnavailable"]
        return found and found[0]

    reported = await eventually(degradation)
    assert (reported.kind, reported.name) == ("Spill", "main")


async def test_pod_ignores_a_configuration_with_a_lower_revision(client, document):
    await client.apply(document(3))
    view = await client.apply(document(2, window=7))
    assert (view.revision, view.problem) == (3, "")
    assert [peer.window for peer in view.peers] == [400, 400]


async def test_internal_error_on_apply_is_reported_and_the_pod_stays_reachable(tls, clients):
    async with serving(EchoService(), tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        view = await client.apply(ConfigDocument(1, ({"no name": True},)))
    assert view.reachable
    assert "answered INTERNAL" in view.problem
    assert "check the pod's log" in view.problem


async def test_non_operator_caller_can_read_status_but_not_apply(client, clients, authority, now, document):
    await clients.trust(SERVICE, authority.issue(["inn.news.client.forebay"], now))
    view = await client.apply(document(3))
    assert (view.revision, view.reachable) == (0, True)
    assert "PERMISSION_DENIED" in view.problem


async def test_operator_reads_outfeed_peers_regardless_of_access_rules(client):
    rules = [{"principal": "inn.news.client.forebay", "methods": ["Offer"]}]
    view = await client.apply(ConfigDocument(3, (spill(), outfeed(access=rules), peerfeed("one"))))
    assert (view.reachable, view.problem) == (True, "")
    assert [peer.name for peer in view.peers] == ["one"]


async def test_operator_reads_store_queues_regardless_of_access_rules(tls, clients, tmp_path):
    rules = [{"principal": "till.news.client.forebay", "methods": ["Publish"]}]
    async with serving(StoreService(("news", "main"), tmp_path / "data"), tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        view = await client.apply(ConfigDocument(3, (store(access=rules), storequeue("orders"))))
    assert (view.reachable, view.problem) == (True, "")
    assert [queue.name for queue in view.queues] == ["orders"]
    assert view.members == ()


async def test_operator_reads_announcer_forwarders_and_queue_regardless_of_access_rules(tls, clients, tmp_path):
    rules = [{"principal": "panel.news.client.forebay", "methods": ["Scrape"]}]
    silent = {"http": {"enabled": False}, "udp": {"enabled": False}}
    service = AnnouncerService(("news", "main"), tmp_path / "data", HostEnvironment(managed_url=lambda _: ""))
    async with serving(service, tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        spec = announcer(access=rules, listeners=silent)
        view = await client.apply(ConfigDocument(3, (spec, forwarder("east"), forwarder("west", pause=True))))
    assert (view.reachable, view.problem) == (True, "")
    assert [(each.name, each.condition) for each in view.forwarders] == [
        ("east", announcer_pb2.FORWARDER_CONDITION_ENABLED),
        ("west", announcer_pb2.FORWARDER_CONDITION_PAUSED),
    ]
    assert (view.queue.peers, view.queue.capacity) == (0, 10_000)


async def test_operator_reads_router_links_regardless_of_access_rules(tls, clients, tmp_path):
    rules = [{"principal": "panel.news.client.forebay", "methods": ["ListThreads"]}]
    service = RouterService(("news", "main"), tmp_path / "data", RouterEnvironment(tls=tls))
    async with serving(service, tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        documents = router(access=rules), routerlink("west", suspended=True)
        view = await client.apply(ConfigDocument(3, documents))
    assert (view.reachable, view.problem) == (True, "")
    assert (view.router.domain, view.router.threads) == ("local", 0)
    assert [link.suspended for link in view.links_of("west")] == [True]


async def test_operator_reads_conduit_node_status_regardless_of_access_rules(tls, clients, tmp_path):
    rules = [{"principal": "panel.news.client.forebay", "methods": ["Attach"]}]
    service = ConduitNodeService(("news", "main"), tmp_path / "data", ConduitEnvironment())
    async with serving(service, tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        document = conduitnode(access=rules, peerId="0a0b", listeners={"udp": {"port": free_port()}})
        view = await client.apply(ConfigDocument(3, (document,)))
    assert (view.reachable, view.problem) == (True, "")
    assert (view.conduit.peer_id, list(view.conduit.peers), view.conduit.undelivered) == (b"\x0a\x0b", [], 0)


async def test_operator_lists_durable_subscriptions_regardless_of_access_rules(tls, clients, tmp_path):
    rules = [{"principal": "panel.news.client.forebay", "methods": ["Attach"]}]
    service = ConduitNodeService(("news", "main"), tmp_path / "data", ConduitEnvironment())
    async with run_valkey() as valkey, serving(service, tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        node = conduitnode(access=rules, spillRef={"name": "main"}, listeners={"udp": {"port": free_port()}})
        await client.apply(ConfigDocument(3, (spill(url=valkey.url), node)))

        async def is_listed():
            return (await client.view()).subscriptions == ()

        await eventually(is_listed)


async def test_renewed_certificates_are_used_at_the_next_call(client, clients, authority, now):
    await clients.trust(SERVICE, Authority.make("strangers", now).issue([OPERATOR], now))
    assert not (await client.view()).reachable
    await clients.trust(SERVICE, authority.issue([OPERATOR], now))
    assert (await client.view()).reachable


async def test_unreachable_pod_is_reported_with_a_troubleshooting_hint(clients):
    port = free_port()
    view = await clients.client(SERVICE, pod(), port, NAME).view()
    assert not view.reachable
    assert view.problem.startswith(f"the service at 127.0.0.1:{port} answered UNAVAILABLE")
    assert view.problem.endswith("check the pod's log, and whether a NetworkPolicy blocks the operator")


async def test_pod_view_reports_that_the_service_is_starting(tls, clients):
    service = EchoService()
    service.started.clear()
    settings = HostSettings(grpc=GrpcSettings(tls=tls), operator=OPERATOR)
    host = Host(service, settings)
    start = asyncio.create_task(host.start())
    try:
        await eventually(lambda: "start" in service.events)
        view = await clients.client(SERVICE, pod(), host.grpc_port, NAME).view()
        service.started.set()
        await start
    finally:
        await host.stop()
    assert (view.reachable, view.problem) == (False, "the service is starting")


async def test_pod_with_a_certificate_for_another_name_is_unreachable(clients, host):
    view = await clients.client(SERVICE, pod(), host.grpc_port, server_name("other-outfeed", "news")).view()
    assert not view.reachable


async def test_client_reconnects_when_an_unreachable_pod_starts(clients, tls, tmp_path):
    port = free_port()
    client = clients.client(SERVICE, pod(), port, NAME)
    assert not (await client.view()).reachable
    settings = HostSettings(grpc=GrpcSettings(tls=tls, listen=f"127.0.0.1:{port}"), operator=OPERATOR)
    async with hosted(EchoService(), settings):

        async def is_seen():
            return (await client.view()).reachable

        await eventually(is_seen)


async def test_a_service_is_reached_by_an_ipv6_address(clients, tls):
    settings = HostSettings(grpc=GrpcSettings(tls=tls, listen="[::1]:0"), operator=OPERATOR)
    async with hosted(EchoService(), settings) as host:
        assert (await clients.client(SERVICE, pod("::1"), host.grpc_port, NAME).view()).reachable


@pytest.mark.parametrize("mistake", [{}, {"mirrors": -1}], ids=["valid", "invalid"])
async def test_removed_client_is_refused_although_its_certificate_is_valid(tls, clients, authority, tmp_path, mistake):
    async def problem_of(name):
        await clients.retain(SERVICE, [])
        await clients.trust(SERVICE, authority.issue([f"{name}.news.client.forebay"], datetime.now(UTC)))
        return (await clients.client(SERVICE, pod(), host.grpc_port, NAME).view()).problem

    async with serving(StoreService(("news", "main"), tmp_path / "data"), tls) as host:
        for revision, spec in enumerate([{"clients": ["kept", "gone"]}, {"clients": ["kept"], **mistake}], 1):
            await host.configuration.apply(ConfigDocument(revision, (store(**spec),), from_kubernetes=True))
        assert await problem_of("kept") == ""
        assert "add gone to its spec.clients" in await problem_of("gone")


async def test_parts_that_a_service_has_need_not_be_sent_again(tls, clients, tmp_path):
    kept, old, new = (encode_part("", [each], {}) for each in (store(), storequeue("old"), storequeue("new")))
    async with serving(StoreService(("news", "main"), tmp_path / "data"), tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        view = await client.apply(ConfigDocument(1), [kept, old], {kept.name})
        assert (view.revision, view.parts) == (0, set())
        assert "send its content" in view.problem
        view = await client.apply(ConfigDocument(1), [kept, old])
        view = await client.apply(ConfigDocument(2), [new, kept], view.parts)
        assert [each.name for each in view.results] == ["main", "new"]
        assert (await client.view()).results == view.results
        brief = await client.view(brief=True)
        assert (brief.revision, brief.parts, brief.results) == (2, {kept.name, new.name}, ())


async def test_apply_that_only_adds_queues_lists_only_those(tls, clients, tmp_path, monkeypatch):
    monkeypatch.setattr(pod_client, "LISTING_SECONDS", float("inf"))
    kept, old, new = store(), storequeue("old"), storequeue("new")
    async with serving(StoreService(("news", "main"), tmp_path / "data"), tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        before = await client.apply(ConfigDocument(1, (kept, old)))
        added = await client.apply(ConfigDocument(2, (kept, new, old)))
        polled = await client.view()
        removed = await client.apply(ConfigDocument(3, (kept, new)))
    assert added.queues[0] is before.queues[0]
    assert ([queue.name for queue in added.queues], added.queue_summary.total) == (["old", "new"], 2)
    assert [queue.name for queue in polled.queues] == ["new", "old"]
    assert [queue.name for queue in removed.queues] == ["new"]


async def test_long_list_of_queues_is_renewed_only_when_it_is_old(tls, clients, tmp_path, monkeypatch):
    monkeypatch.setattr(pod_client, "LISTED_PER_SECOND", 1e-6)
    monkeypatch.setattr(pod_client, "MAX_LISTING_SECONDS", float("inf"))
    kept = store(), storequeue("old")
    user = storequeue("app") | {"kind": "StoreUser"}
    async with serving(StoreService(("news", "main"), tmp_path / "data"), tls) as host:
        client = clients.client(SERVICE, pod(), host.grpc_port, NAME)
        before = await client.apply(ConfigDocument(1, kept))
        polled = await client.view()
        with_user = await client.apply(ConfigDocument(2, (*kept, user)))
        without_user = await client.apply(ConfigDocument(3, kept))
        monkeypatch.setattr(pod_client, "MAX_LISTING_SECONDS", 0)
        renewed = await client.view()
    views = polled, with_user, without_user, renewed
    assert [view.queues[0] is before.queues[0] for view in views] == [True, True, True, False]
    assert [bool(view.result_of("StoreUser", user["metadata"]["uid"])) for view in views] == [False, True, False, False]
