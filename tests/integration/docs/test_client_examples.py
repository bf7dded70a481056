"""The Go and Node programs in examples/clients work against real services, one of them with mutual TLS."""

import asyncio
import os
import shutil
import subprocess
from ipaddress import ip_address

import pytest
from cryptography import x509

from support.common.certificate_authority import CertificateAuthority
from support.common.environment import CACHE, CHECKOUT, FOREBAY
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.common.prerequisites import missing
from support.conduit.server import ConduitServer
from support.router.server import RouterServer
from support.store.server import run_store

pytestmark = pytest.mark.external

LANGUAGES = {
    "Go": ("go generate", "go run ./{}"),
    "Node": ("npm ci --offline --ignore-scripts --no-audit", "node {}.js"),
}
ENVIRONMENT = os.environ | {
    "PATH": f"{FOREBAY.parent}:{os.environ['PATH']}:{CACHE}/clients/bin",
    "GOPROXY": "off",
    # Go compiles gRPC and its standard library first: omit optimization, debug data and tracing, and run GC less.
    # -trimpath lets the build cache serve any directory.
    "GOFLAGS": "-trimpath '-gcflags=all=-N -l -dwarf=false' -ldflags=-s -tags=grpcnotrace",
    "GOGC": "400",
    "GOMAXPROCS": "1",
    "CGO_ENABLED": "0",
}


async def run(command, directory):
    result = await asyncio.to_thread(
        subprocess.run, command.split(), cwd=directory, env=ENVIRONMENT, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    return result.stdout


async def check_job_outlasts_a_cut(store, directory):
    """Cut a slow link while the acknowledgement is on its way."""
    forward, backward = duplex()
    forward.delay = 0.5
    async with TcpProxy(("127.0.0.1", store.grpc_port), forward=forward, backward=backward) as proxy:
        command = ["go", "run", "./store", proxy.address]
        worker = await asyncio.create_subprocess_exec(*command, cwd=directory, env=ENVIRONMENT, stdout=subprocess.PIPE)
        assert await worker.stdout.readline() == b"hello from Go\n"
        proxy.cut()
        forward.delay = 0
        assert (await worker.stdout.read(), await worker.wait()) == (b"", 0)


@pytest.mark.parametrize("language", LANGUAGES)
async def test_go_and_node_examples_exchange_a_message_with_each_service(language, tmp_path):
    if not (CACHE / "clients").exists():
        missing("run tests/support/peers/scripts/install-clients.sh")
    shutil.copytree(CHECKOUT / "protos", tmp_path / "protos")
    directory = shutil.copytree(CHECKOUT / "examples/clients", tmp_path / "examples/clients") / language.lower()
    prepare, program = LANGUAGES[language]
    await run(prepare, directory)

    async with run_store({"orders": {"bindings": ["orders.#"]}}, tmp_path) as store:
        assert await run(f"{program.format('store')} {store.address}", directory) == f"hello from {language}\n"
        async with store.client() as client:
            assert await client.get("orders") == []
            if language == "Go":
                await check_job_outlasts_a_cut(store, directory)
                assert not (await client.queue("orders")).status.messages

    router = RouterServer(tmp_path, "east")
    authority = CertificateAuthority()
    names = x509.DNSName("localhost"), x509.IPAddress(ip_address("127.0.0.1"))
    router.server_tls = authority.write(tmp_path / "server", "router", *names)
    router.operator_tls = authority.write(tmp_path / "operator", "operator")
    tls = authority.write(tmp_path / "client", "app")
    await router.start()
    try:
        address = router.address.replace("127.0.0.1", "localhost")
        assert await run(f"{program.format('router')} {address} {tls}", directory) == f"HELLO FROM {language.upper()}\n"
    finally:
        await router.close()

    if language == "Node":
        conduit = ConduitServer(tmp_path, "press")
        await conduit.start()
        try:
            output = await run(f"{program.format('conduit')} {conduit.address}", directory)
            assert output == "/plant/oven-1/temp hello from Node\n"
        finally:
            await conduit.close()
