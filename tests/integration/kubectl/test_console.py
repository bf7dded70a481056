"""`kubectl forebay console`: a real API server and a real Store with TLS, and a stand-in for the port-forward."""

import signal

import pytest
from cryptography.x509 import DNSName

from integration.console.installation import Installation, queue
from integration.kubectl.conftest import condition
from support.common.console import console_session

pytestmark = pytest.mark.slow

TIME = "2026-01-31T12:00:00Z"
RUN = {"name": "nightly-1", "trigger": "Schedule", "generation": 1, "due": TIME, "created": TIME, "state": "Failed"}


async def fill(namespace, authority, store_spec):
    await namespace.resource("Store", "main", condition("Ready"), spec=store_spec)
    await namespace.resource("StoreQueue", "orders", condition("Ready"), spec={"storeRef": {"name": "main"}})
    await namespace.pod("main-store-0", "store", "main")
    await namespace.issue(
        authority, "kubectl", DNSName(f"kubectl.{namespace.name}.client.forebay"), service="main-store"
    )
    await namespace.resource("Router", "chat", spec={"domain": "home", "replicas": 2})
    job = {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}
    await namespace.resource(
        "Compaction", "nightly", condition("Ready"), spec=job, lastRun=RUN | {"message": "no memory"}
    )


async def test_the_console_uses_the_certificate_and_survives_an_outage(plugin, namespace, authority, tmp_path):
    principal = f"kubectl.{namespace.name}.client.forebay"
    installation = Installation(tmp_path)
    installation.service("Store", "main", access=[{"principal": principal, "methods": ["Get*", "List*", "Publish"]}])
    spec = installation.manifests[0]["spec"]
    await fill(namespace, authority, spec)
    for listener in spec["listeners"].values():
        listener["address"] = "127.0.0.1"
    installation.manifests.append(queue("orders"))
    tls = authority.write(tmp_path / "tls", "server", DNSName(f"main-store.{namespace.name}.svc"))
    orders = f"/r/StoreQueue/{namespace.name}/orders"

    process = await plugin.start("console", "-n", namespace.name, "--listen", "127.0.0.1:0")
    try:
        async with console_session((await process.stdout.readline()).decode().split()[1]) as visitor:
            await visitor.sees("/problems", "pod is not running", "pod chat-router-1 does not exist")
            await visitor.sees(f"/r/Compaction/{namespace.name}/nightly", "nightly-1 Failed", "no memory")
            async with installation.up("--tls", tls, "--console", "127.0.0.1:0"):
                await visitor.sees(orders, "Ready 0")
                assert "Ready 1" in (await visitor.submit(f"{orders}/publish", address="orders"))[1]
                status, text = await visitor.submit(f"{orders}/purge", confirm="orders")
                assert (status, f'- principal: "{principal}" methods: [StoreService/Find]' in text) == (403, True)
            await visitor.sees(orders, "Unreachable", "Ready –")
    finally:
        process.send_signal(signal.SIGTERM)
        _, errors = await process.communicate()
    assert b"Traceback" not in errors
    assert not [*plugin.temporary.iterdir()]
