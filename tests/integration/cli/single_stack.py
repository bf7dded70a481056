"""Runs every service as in a pod, and calls each listener at one address. Needs a new network namespace.

Usage: single_stack.py ADDRESS DIRECTORY
"""

import asyncio
import socket
import struct
import sys
from ipaddress import ip_address
from pathlib import Path

import aiohttp
from cryptography.x509 import IPAddress
from prometheus_client import CollectorRegistry

from forebay.api.v1alpha1 import KINDS
from forebay.client import ConfigClient
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.common.network.address import Address, parse_address
from forebay.runtime.config.document import ConfigDocument, encode
from forebay_operator.health import HealthServer
from forebay_operator.main import DEFAULT_HTTP
from integration.cli.command import started
from support.common.certificate_authority import CertificateAuthority, mount
from support.common.eventually import eventually
from support.common.manifests import NAMESPACE, manifest, spill

SPECS = {
    "Store": {"listeners": {name: {} for name in ("amqp", "amqps", "mqtt", "mqtts", "ws", "wss", "management")}},
    "Outfeed": {"spillRef": {"name": "main"}, "listeners": {"nntp": {}}},
    "Announcer": {},
    "Router": {"listeners": {"tcp": {}}},
    "ConduitNode": {"listeners": {"tcp": {}}, "allowAnonymous": True},
}
TRACKER_CONNECT = struct.pack("!QII", 0x41727101980, 0, 7)


async def check_health(address):
    async with aiohttp.ClientSession() as http, http.get(f"http://{address}/healthz") as response:
        assert response.status == 200


async def check_tracker(address):
    with socket.socket(socket.AF_INET6 if ":" in address.host else socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(60)
        client.sendto(TRACKER_CONNECT, address)
        assert client.recv(16)[:8] == TRACKER_CONNECT[8:]


async def check_conduit(address):
    async with Node(ConduitNodeSettings(peers=(f"udp/{address}",))) as node:
        await eventually(lambda: node.peers)


async def check_listener(kind, name, address, tls):
    if name == "grpc":
        async with ConfigClient.connect(str(address), tls) as client:
            assert (await client.status()).revision == 1
    elif name == "health":
        await check_health(address)
    elif name == "udp":
        await (check_tracker if kind == "Announcer" else check_conduit)(address)
    else:
        socket.create_connection(address).close()


async def check_service(kind, host, directory, tls):
    service = manifest(kind, "main", SPECS[kind] | {"access": [{"principal": "server"}]}, uid="1")
    others = [spill(url=f"redis://{Address(host, 6379)}")] if kind == "Outfeed" else []
    document = encode(ConfigDocument(1, (service, *others), {}))
    config = mount(directory / kind, {"revision": b"1", "document": document})
    listeners = KINDS[kind].model_validate(service).spec.listeners.model_dump(exclude_none=True, exclude={"relay"})
    socket.sethostname(f"main-{kind.lower()}-0")
    options = "--config", config, "--data", directory / f"{kind}-data", "--tls", tls, "--name", f"{NAMESPACE}/main"
    async with started("serve", kind.lower(), *options) as running:
        await running.logged("ready")
        for name, listener in listeners.items():
            await check_listener(kind, name, Address(host, listener["port"]), tls)


async def main(host, directory):
    chain, key = CertificateAuthority().self_signed(IPAddress(ip_address(host)))
    tls = mount(directory / "tls", {"tls.crt": chain, "tls.key": key, "ca.crt": chain})
    for kind in SPECS:
        await check_service(kind, host, directory, tls)
    operator = HealthServer({}, CollectorRegistry())
    default = parse_address(DEFAULT_HTTP)
    await operator.start(default)
    await check_health(Address(host, default.port))
    await operator.stop()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], Path(sys.argv[2])))
