"""A peer that has a password but no TLS, through the upgrade from 0.11.0."""

import os
import sys
from contextlib import AsyncExitStack

import pytest

from support.common import harness
from support.common.processes import Running
from support.outfeed.corpus import synthetic
from support.outfeed.server import OutfeedServer
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow


async def test_peer_is_fed_at_each_upgrade_step(tmp_path, code_of, monkeypatch):
    def released(command, log, _):
        main = "from forebay.cli.main import app; app()"
        return Running([sys.executable, "-P", "-c", main, *command[1:]], log, {"PYTHONPATH": os.fspath(code)})

    async def is_fed():
        # A new connection shows which settings are in effect.
        await peer.stop()
        await peer.start()
        batch = [next(articles) for _ in range(3)]
        await outfeed.offer(batch)
        await outfeed.drained("east")
        return all(article.message_id in peer.articles for article in batch)

    code, articles = code_of("0.11.0") / "services", iter(synthetic(9, 500))
    peer = RecordingPeer()
    peer.login = (b"feeder", b"right")
    async with AsyncExitStack() as stack:
        redis = await stack.enter_async_context(run_valkey())
        await peer.start()
        stack.push_async_callback(peer.stop)
        outfeed = OutfeedServer(tmp_path, redis.url, {}, command=True)
        outfeed.secrets["east"] = "right"
        password = {"secretRef": {"name": "east", "key": "value"}}
        outfeed.peer("east", peer.port, auth={"username": "feeder", "passwordFrom": password})
        stack.push_async_callback(outfeed.close)
        with monkeypatch.context() as patch:
            patch.setattr(harness, "Running", released)
            await outfeed.start()
        assert await is_fed()

        # The pinned pod refuses the new mode, and keeps the peer's last settings.
        outfeed.children["east"]["tls"] = {"mode": "none"}
        assert not (await outfeed.apply())["Peerfeed/east"].applied
        assert await is_fed()

        await outfeed.stop()
        await outfeed.start()
        assert await is_fed()
