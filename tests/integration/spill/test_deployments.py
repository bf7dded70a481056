"""Sentinels with passwords and TLS, certificates from Secrets, and servers without an append-only file."""

import asyncio
import ipaddress
import socket
import sys
from argparse import ArgumentParser
from pathlib import Path

import pytest
from cryptography import x509

from forebay.common.errors import FieldError
from forebay.spill import Kind, SpillCheckError, SpillUnavailableError
from forebay.spill.redis.address import parse_url
from forebay.spill.redis.sentinels import Sentinels
from forebay.spill.resource import resolve_url
from forebay.spill.settings import SpillSettings
from forebay_operator.resources.purge import server
from forebay_spark.compaction.spill_location import SpillLocation, add_location_arguments, parse_locations
from integration.spill.conftest import connect, drain
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.kube.operator_objects import external_spill
from support.peers.valkey import run_valkey
from support.spill.sentinel import sentinel_of
from support.spill.tls_proxy import tls_proxy

pytestmark = pytest.mark.slow


def source(key):
    return {"secretRef": {"name": "redis-tls", "key": key}}


TLS = {
    "authoritiesFrom": source("ca.crt"),
    "client": {"certificateFrom": source("tls.crt"), "keyFrom": source("tls.key")},
}


@pytest.fixture
def secret(tmp_path):
    return CertificateAuthority().write(tmp_path / "tls", "redis", x509.IPAddress(ipaddress.ip_address("127.0.0.1")))


def service_url(spill, secret):
    """Resolve a Spill whose Secret was saved by an editor that adds a byte order mark and CRLF."""
    return resolve_url(spill, lambda ref, _: "\ufeff" + (secret / ref.key).read_text().replace("\n", "\r\n"), None)


def job_owners(location):
    """Connect as a Spark executor does, which receives the location as options."""
    with SpillLocation.of(location.options()).connect() as compactor:
        return compactor.owners()


async def assert_usable(url):
    """Assert that both the service client and the job client work with this URL."""
    async with connect(url, ready=False) as spill:
        await eventually(lambda: spill.available)
        spool = spill.spool("peer")
        await spool.load()
        await spool.append(Kind.BACKLOG, [b"entry"])
        await spool.release()
    assert await asyncio.to_thread(job_owners, SpillLocation("outfeed", "uid", url)) == ["peer"]


@pytest.mark.parametrize(
    ("acl", "query"),
    [
        ([], ""),
        (["default >hush"], ""),
        (["watcher on >a+b +@all", "default off"], "?sentinel_username=watcher&sentinel_password=a+b"),
    ],
    ids=["no password", "the master's", "their own"],
)
async def test_clients_connect_to_sentinel_with_no_shared_or_separate_credentials(valkey, acl, query):
    await valkey.command("CONFIG", "SET", "requirepass", "hush")
    async with sentinel_of(valkey.port, *acl) as port:
        await assert_usable(f"redis+sentinel://:hush@127.0.0.1:{port}/main{query}")


async def test_wrong_sentinel_password_is_reported_redacted_and_can_be_corrected(valkey):
    async with sentinel_of(valkey.port, "default >right") as port:
        url = f"redis+sentinel://127.0.0.1:{port}/main?sentinel_password="
        with pytest.raises(SpillUnavailableError) as caught:
            await asyncio.to_thread(job_owners, SpillLocation("outfeed", "uid", url + "hush"))
        async with connect(url + "hush", ready=False) as spill:
            await eventually(lambda: "password" in spill.problem)
            assert "hush" not in spill.problem + str(caught.value)
            spill.authenticate(url + "right")
            await eventually(lambda: spill.available)


async def _find_master(address, settings):
    sentinels = Sentinels(address, settings)
    try:
        return await sentinels.find_master()
    finally:
        await sentinels.close()


async def test_asking_a_sentinel_can_be_cancelled_at_any_step(valkey):
    async with sentinel_of(valkey.port) as port:
        url = f"redis+sentinel://127.0.0.1:{port}/main"
        for iterations in range(50):
            asking = asyncio.ensure_future(_find_master(parse_url(url), SpillSettings(url, connect_timeout=60)))
            for _ in range(iterations):
                await asyncio.sleep(0)
            if asking.cancel():
                await asyncio.wait([asking])
                assert asking.cancelled(), f"lost after {iterations} iterations"


async def test_silent_sentinel_is_given_up():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"redis+sentinel://127.0.0.1:{silent.getsockname()[1]}/main"
        with pytest.raises(SpillUnavailableError, match="no Sentinel reports"):
            await _find_master(parse_url(url), SpillSettings(url, connect_timeout=0.1))


async def test_clients_connect_to_sentinel_and_master_over_mutual_tls(valkey, secret):
    async with tls_proxy(valkey.port, secret) as master, sentinel_of(master) as plain, tls_proxy(plain, secret) as port:
        url = service_url(external_spill(url=f"rediss+sentinel://127.0.0.1:{port}/main", tls=TLS), secret)
        await assert_usable(url)
        await assert_usable(url.replace(f":{port}/", f":{plain}/") + "&sentinel_tls=false")


def mounted(spill, secret, root):
    """Lay out a job's volumes under `root` as the kubelet would, and return its arguments."""
    arguments, volumes = server(spill)
    for volume in volumes:
        directory = root / volume.path.lstrip("/")
        directory.mkdir(parents=True)
        for item in volume.source["secret"]["items"]:
            (directory / item["path"]).symlink_to(secret / item["key"])
    return [argument.replace("/etc/", f"{root}/etc/") for argument in arguments]


async def test_the_operators_jobs_reach_a_hosted_server_with_certificates(secret, tmp_path):
    async with run_valkey("--appendonly", "no") as valkey, tls_proxy(valkey.port, secret) as port:
        spill = external_spill(url=f"rediss://127.0.0.1:{port}", tls=TLS, persistence="optional")
        await assert_usable(service_url(spill, secret))
        arguments, parser = mounted(spill, secret, tmp_path), ArgumentParser()
        add_location_arguments(parser)
        (location,) = parse_locations(parser.parse_args(["--uid", "uid", *arguments]))
        assert await asyncio.to_thread(job_owners, location) == ["peer"]
        program = Path(sys.executable).with_name("forebay")
        purge = await asyncio.create_subprocess_exec(program, "spill", "purge", "outfeed", "uid", "--yes", *arguments)
        assert await purge.wait() == 0
        assert await valkey.command("KEYS", "*") == []


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"url": "redis://r.example", "tls": TLS}, "spec.tls"),
        ({"tls": {"authoritiesFrom": source("tls.key")}}, "spec.tls.authoritiesFrom.secretRef"),
        ({"tls": {"client": TLS["client"] | {"certificateFrom": source("ca.crt")}}}, "spec.tls.client"),
        ({"url": "unix:///r?persistence=optional", "durability": "always"}, "spec.durability"),
    ],
)
def test_invalid_spill_settings_report_the_offending_field(secret, spec, field):
    with pytest.raises(FieldError) as caught:
        service_url(external_spill(**{"url": "rediss://r.example"} | spec), secret)
    assert caught.value.violation.field == field


async def test_server_without_aof_is_usable_only_with_optional_persistence():
    async with run_valkey("--appendonly", "no") as valkey:
        await valkey.command("ACL", "SETUSER", "default", "-config", "-waitaof")
        async with connect(valkey.url, ready=False) as spill:
            with pytest.raises(SpillCheckError, match="persistence: optional"):
                await spill.ready()
            spill.authenticate(f"{valkey.url}?persistence=optional")
            await eventually(lambda: spill.available)
            spool = spill.spool("peer")
            await spool.load()
            await (await spool.append(Kind.BACKLOG, [b"entry"])).wait()
            assert await drain(spool) == [b"entry"]
