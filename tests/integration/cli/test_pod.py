"""`forebay serve outfeed` in pod mode: mounted configuration, TLS, Apply by the operator, graceful shutdown."""

import asyncio
import ipaddress
import signal
import time
from itertools import product

import aiohttp
import pytest
from cryptography import x509

from forebay.client import ConfigClient, OutfeedClient
from forebay.runtime.config.document import ConfigDocument, encode
from forebay.runtime.security.secret import Secret
from integration.cli.command import forebay, started
from support.common.certificate_authority import CertificateAuthority
from support.common.manifests import NAMESPACE, outfeed, peerfeed, spill
from support.common.ports import free_port, loopbacks
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

REFERENCE = {"secretRef": {"name": "redis", "key": "url"}}


class Pod:
    """The mounted files, command line and clients of a simulated pod."""

    def __init__(self, directory):
        self.directory = directory
        self.ports = {name: free_port() for name in ("grpc", "nntp", "health")}
        authority, local = CertificateAuthority(), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
        for name in ("server", "operator"):
            authority.write(directory / name, name, local, x509.DNSName(f"{name}.test"))
        self.url = "redis://127.0.0.1:1"

    def document(self, *peers, revision=5):
        listeners = {name: {"port": port} for name, port in self.ports.items()}
        manifests = (spill(urlFrom=REFERENCE), outfeed(listeners=listeners), *peers)
        return ConfigDocument(revision, manifests, {f"{NAMESPACE}/redis": {"url": Secret(self.url)}})

    def mount(self, document):
        directory = self.directory / "config"
        directory.mkdir(exist_ok=True)
        (directory / "revision").write_text(str(document.revision))
        (directory / "document").write_bytes(encode(document))

    @property
    def command(self):
        paths = (
            "--config",
            self.directory / "config",
            "--data",
            self.directory / "data",
            "--tls",
            self.directory / "server",
        )
        return ("serve", "outfeed", *paths, "--name", f"{NAMESPACE}/main", "--operator", "operator.test")

    @property
    def config(self):
        return ConfigClient.connect(f"127.0.0.1:{self.ports['grpc']}", self.directory / "operator")

    @property
    def outfeed(self):
        return OutfeedClient.connect(f"127.0.0.1:{self.ports['grpc']}", self.directory / "operator")


@pytest.fixture
def pod(tmp_path):
    return Pod(tmp_path)


async def get(port, page):
    """Return the status and body of a page."""
    async with aiohttp.ClientSession() as http, http.get(f"http://127.0.0.1:{port}/{page}") as response:
        return response.status, await response.text()


async def test_pod_is_ready_and_reports_a_degradation_when_redis_is_unavailable(pod):
    pod.mount(pod.document(peerfeed("a")))
    async with started(*pod.command) as running:
        await running.logged("ready")
        status, page = await get(pod.ports["health"], "readyz")
        assert (status, "SpillUnavailable" in page) == (200, True)
        async with pod.config as client:
            shown = await client.status()
        assert (shown.revision, shown.ready) == (5, True)
        found = [(each.reason, each.kind, each.name) for each in shown.degradations]
        assert ("SpillUnavailable", "Spill", "main") in found


async def test_pod_starts_from_the_mounted_config_and_then_changes_only_by_apply(pod):
    async with run_valkey() as valkey:
        pod.url = valkey.url
        pod.mount(pod.document(peerfeed("a")))
        async with started(*pod.command) as running:
            await running.logged("ready")
            async with pod.config as client, pod.outfeed as user:
                assert [peer.name for peer in await user.peers()] == ["a"]
                pod.mount(pod.document(peerfeed("a"), peerfeed("b"), peerfeed("c"), revision=7))
                running.process.send(signal.SIGHUP)
                await running.logged("SIGHUP ignored: the configuration does not come from files")
                answer = await client.apply(pod.document(peerfeed("a"), peerfeed("b"), revision=6))
                assert (answer.revision, answer.ignored) == (6, False)
                late = await client.apply(pod.document(revision=5))
                assert (late.revision, late.ignored) == (6, True)
                assert [peer.name for peer in await user.peers()] == ["a", "b"]


async def test_pod_restarted_with_a_stale_configuration_waits_for_a_newer_one(pod):
    async with run_valkey() as valkey:
        pod.url = valkey.url
        pod.mount(pod.document(peerfeed("a")))
        newer = pod.document(peerfeed("a"), peerfeed("b"), revision=6)
        async with started(*pod.command) as running:
            await running.logged("ready")
            async with pod.config as client:
                await client.apply(newer)
        async with started(*pod.command) as running:
            await running.logged("ready")
            async with pod.config as client:
                status = await client.status()
                assert (status.revision, [each.reason for each in status.degradations]) == (0, ["NotConfigured"])
                assert not (await client.apply(newer)).ignored
            async with pod.outfeed as user:
                assert [peer.name for peer in await user.peers()] == ["a", "b"]


async def test_pod_with_a_stale_configuration_applies_the_mount_once_it_is_updated(pod):
    pod.mount(pod.document(peerfeed("a"), revision=9))
    async with started(*pod.command) as running:
        await running.logged("configuration applied")
    pod.mount(pod.document(peerfeed("a"), revision=8))
    async with started(*pod.command) as running:
        await running.logged("ready")
        pod.mount(pod.document(peerfeed("a"), revision=10))
        assert (await running.logged("configuration applied"))["revision"] == 10


async def test_uids_come_from_the_manifests(pod):
    pod.mount(pod.document(peerfeed("a")))
    async with started(*pod.command) as running:
        await running.logged("ready")
        async with pod.config as client:
            uids = {each.name: each.uid for each in (await client.status()).resources}
    assert uids["a"] == peerfeed("a")["metadata"]["uid"]


async def test_pod_listens_on_all_addresses(pod):
    pod.mount(pod.document())
    async with started(*pod.command) as running:
        await running.logged("ready")
        for host, port in product(loopbacks(), pod.ports.values()):
            _, writer = await asyncio.open_connection(host, port)
            writer.close()
            await writer.wait_closed()


async def test_draining_pod_reports_unready_but_keeps_serving(pod):
    pod.mount(pod.document())
    async with started(*pod.command, "--drain-endpoints", "120", "--drain-total", "180") as running:
        await running.logged("ready")
        running.process.send(signal.SIGTERM)
        await running.logged("draining")
        status, page = await get(pod.ports["health"], "readyz")
        assert (status, '"phase": "draining"' in page) == (503, True)
        assert (await get(pod.ports["health"], "healthz"))[0] == 200
        async with pod.outfeed as user:
            assert await user.peers() == []
        assert not running.events("calls ended")
        assert await running.ended(signal.SIGKILL) == -signal.SIGKILL


async def test_pod_stops_after_the_endpoint_drain_delay(pod):
    pod.mount(pod.document())
    async with started(*pod.command, "--drain-endpoints", "0.5") as running:
        await running.logged("ready")
        began = time.monotonic()
        assert await running.ended() == 0
        assert time.monotonic() - began > 0.45
        assert running.events("stopped")


async def test_managed_spill_is_a_validation_error_in_pod_mode(pod):
    document = pod.document()
    pod.mount(ConfigDocument(5, (spill(managed={}), *document.manifests[1:])))
    async with started(*pod.command) as running:
        await running.logged("ready")
        async with pod.config as client:
            results = {each.kind: each for each in (await client.status()).resources}
    assert [each.field for each in results["Spill"].violations] == ["spec.managed"]
    assert not results["Outfeed"].applied


async def test_pod_without_a_configuration_exits_with_a_clear_error(pod):
    result = await forebay(*pod.command)
    assert result.status == 1
    assert "config contains no configuration: No such file or directory" in result.err
    assert "Traceback" not in result.err


@pytest.mark.parametrize("arguments", [(), ("-f", "hub.yaml", "--config", "directory")])
async def test_serve_requires_exactly_one_of_manifests_and_config(arguments):
    result = await forebay("serve", "outfeed", *arguments)
    assert result.status == 2
    assert "specify exactly one of -f and --config" in result.err
