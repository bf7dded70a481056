"""A router links with one of the released version, which runs from the repository's history."""

import asyncio
import os
import sys
from contextlib import AsyncExitStack

import pytest
import yaml

from forebay.client.router import Process
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.router.settings import RouterSettings
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import die_with_parent
from support.common.releases import LAST_RELEASE
from support.router.domains import BACKOFF, RETRY
from support.router.routers import HEARTBEAT, Router
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

KEY = "a key of 32 bytes, more or less."
CASES = ["grpc-in", "grpc-out", "udp-in", "udp-out"]
"""Each is the domain of a current router, which calls the released one (`out`) or is called by it."""


def resource(kind, name, **spec):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def manifests(port, ports):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}, "stringData": {"key": KEY}}
    udp = {"port": port, "keyFrom": {"secretRef": {"name": "key", "key": "key"}}}
    listeners = {"grpc": {"port": port}, "health": {"port": free_port()}, "udp": udp}
    retry = {"attempts": 100, "interval": "500ms"}
    links = [
        resource(
            "RouterLink",
            f"{transport}-in",
            routerRef={"name": "old"},
            domain=f"{transport}-in",
            addresses=[f"127.0.0.1:{ports[f'{transport}-in']}"],
            transport=transport,
            retry=retry,
        )
        for transport in ("grpc", "udp")
    ]
    heartbeat = {"interval": f"{HEARTBEAT:g}s"}
    return [
        secret,
        resource("Router", "old", domain="old", listeners=listeners, retry=retry, heartbeat=heartbeat),
        *links,
    ]


async def start_released(stack, code, directory, documents):
    (directory / "all.yaml").write_text(yaml.safe_dump_all(documents))
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", "from forebay.cli.main import app; app()", "up", "-f", "all.yaml"),
        cwd=directory,
        env=os.environ | {"PYTHONPATH": str(code / "services")},
        preexec_fn=die_with_parent,
    )
    stack.push_async_callback(process.wait)
    stack.callback(lambda: process.returncode is None and process.kill())


async def start_current(stack, domain, port, released_port):
    links = [LinkSettings("old", [f"127.0.0.1:{released_port}"], "udp" in domain)] if domain.endswith("out") else []
    settings = LinksSettings(
        links=links, udp_listen=f"127.0.0.1:{port}", key=KEY.encode(), retry=RETRY, backoff=BACKOFF
    )
    router = Router(RouterSettings(domain=domain, heartbeat=HEARTBEAT), settings, port)
    await router.start()
    stack.push_async_callback(router.stop)
    return router


async def attach(stack, address):
    inbox = Inbox()
    process = await stack.enter_async_context(Process.connect(address, "process"))
    return await process.thread("thread", inbox, on_event=inbox.on_event), inbox


async def test_released_and_current_routers_exchange_messages_over_grpc_and_udp(tmp_path, code_of):
    port, ports = free_port(), {domain: free_port() for domain in CASES}
    bodies = [bytes([number]) * size for number, size in enumerate([0, 10, 5000, 300_000, 10] * 2)]
    async with AsyncExitStack() as stack:
        await start_released(stack, code_of(LAST_RELEASE), tmp_path, manifests(port, ports))
        routers = {domain: await start_current(stack, domain, ports[domain], port) for domain in CASES}
        await eventually(lambda: all("old" in router.switch.routes for router in routers.values()))
        old, old_inbox = await attach(stack, f"127.0.0.1:{port}")
        for domain, router in routers.items():
            new, new_inbox = await attach(stack, router.address)
            old_inbox.messages.clear()
            for body in bodies:
                new.send("thread@old", "m", body)
                old.send(f"thread@{domain}", "m", body)
            await asyncio.gather(old_inbox.wait_for_messages(len(bodies)), new_inbox.wait_for_messages(len(bodies)))
            assert old_inbox.bodies == new_inbox.bodies == bodies
            assert old_inbox.events == new_inbox.events == []
