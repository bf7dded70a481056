"""A revocation reaches a running Outfeed from files that are otherwise invalid."""

import asyncio
import signal

import pytest

from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow


async def test_reload_from_invalid_files_disconnects_a_revoked_feeder(tmp_path):
    port = free_port()
    async with run_valkey() as valkey:
        server = OutfeedServer(tmp_path, valkey.url, watch=False, command=True)
        server.spec["listeners"] = {"nntp": {"port": port, "allow": ["127.0.0.1/32"]}}
        server.spec["pathIdentity"] = "hub.example"
        await server.start()
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            assert (await reader.readline()).startswith(b"20")
            file = tmp_path / "manifests.yaml"
            file.write_text(file.read_text().replace("127.0.0.1/32", "192.0.2.1").replace("pathIdentity", "misspelled"))
            server.running.send(signal.SIGHUP)
            await reader.read()
            writer.close()
            await eventually(lambda: "applied only the revocations" in server.log_text())
        finally:
            await server.close()
