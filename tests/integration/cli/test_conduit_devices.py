"""`forebay up` with a list of device keys."""

import json
import signal
from base64 import b64encode

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from integration.cli.command import forebay, started
from support.common.ports import free_port
from support.conduit.devices import SHARED, key_of

pytestmark = pytest.mark.slow


def source(key):
    return {"secretRef": {"name": "keys", "key": key}}


def write(path, ports, names, encoding="utf-8-sig", **spec):
    """Write a ConduitNode, and a Secret that lists these devices."""
    spec["listeners"] = {name: {"port": port} for name, port in ports.items()}
    rule = {"name": "fleet", "keysFrom": source("devices")}
    spec["authentication"] = {"keys": [{"id": 1, "keyFrom": source("shared")}], "devices": [rule]}
    node = {"apiVersion": "forebay.dev/v1alpha1", "kind": "ConduitNode", "metadata": {"name": "plant"}, "spec": spec}
    lines = "".join(f"{name}:{key_of(name)}\r\n" for name in names).encode(encoding)
    values = {"stringData": {"shared": SHARED}, "data": {"devices": b64encode(lines).decode()}}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, **values}
    path.write_text(f"{json.dumps(node)}\n---\n{json.dumps(secret)}")


def device(name, port):
    peers, keys = (f"udp/127.0.0.1:{port}",), {1: key_of(name).encode()}
    return Node(ConduitNodeSettings("udp/127.0.0.1:0", peers=peers, lease=60, peer_id=name.encode(), keys=keys))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
async def test_merge_of_only_the_list_revokes_a_device(tmp_path, encoding):
    file, ports = tmp_path / "plant.yaml", {name: free_port() for name in ("udp", "grpc", "health")}
    address = f"127.0.0.1:{ports['grpc']}"
    write(file, ports, ["oven"])
    async with (
        started("up", "-f", file, "--data", tmp_path / "data"),
        device("oven", ports["udp"]) as oven,
        ConduitClient.connect(address) as client,
    ):
        await oven.until(lambda: oven.peers)
        write(file, ports, ["kiln"], encoding)
        file.write_text(file.read_text().partition("---")[2])
        applied = await forebay("apply", "-f", file, "--merge", "--address", address, "--data", tmp_path / "data")
        assert ("save it as UTF-8" in applied.err) == (encoding == "utf-16")
        assert not (await client.node()).peers


async def test_sighup_revokes_a_device_beside_an_error_that_apply_refuses(tmp_path):
    file, ports = tmp_path / "plant.yaml", {name: free_port() for name in ("udp", "grpc", "health")}
    write(file, ports, ["oven", "kiln"])
    async with (
        started("up", "-f", file, "--data", tmp_path / "data") as running,
        device("oven", ports["udp"]) as oven,
        device("kiln", ports["udp"]) as kiln,
        ConduitClient.connect(f"127.0.0.1:{ports['grpc']}") as client,
    ):
        await oven.until(lambda: oven.peers)
        await kiln.until(lambda: kiln.peers)
        write(file, ports, ["kiln"], lease="never")
        assert "spec.lease" in (await forebay("apply", "-f", file)).err
        assert len((await client.node()).peers) == 2
        running.process.send(signal.SIGHUP)
        await running.logged("applied only the revocations of the invalid files")
        assert [peer.device for peer in (await client.node()).peers] == ["kiln"]
