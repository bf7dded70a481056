"""The console and `forebay status` give a service the same state. The service's answers are fakes."""

import asyncio
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.cli.status.report import summarize
from forebay.client import ConfigClient, UnavailableError
from forebay.console.audience import Audience
from forebay.console.kinds import KINDS
from forebay.console.merge import build_snapshot
from forebay.console.model import Item
from forebay.console.source import Endpoint, Ref
from forebay.console.watcher import Watcher
from forebay.pb.config.v1.config_pb2 import GetStatusResponse
from forebay.runtime.monitoring.status_page import Health

HUB = Ref("Outfeed", "n", "hub")
PEER = {"kind": "Peerfeed", "name": "south"}


@pytest.mark.parametrize(
    ("fields", "state", "health"),
    [
        ({}, "ready", Health.OK),
        ({"warnings": [{"reason": "SpillFilling"}]}, "ready", Health.OK),
        ({"degradations": [{"reason": "CatalogUnsaved"}]}, "degraded", Health.WARNING),
        ({"degradations": [{"reason": "DiskFull"}]}, "degraded", Health.FAILED),
        ({"degradations": [{"reason": "PeerUnreachable", **PEER}]}, "degraded", Health.FAILED),
        ({"degradations": [{"reason": "DestinationFailing"}]}, "degraded", Health.FAILED),
        ({"resources": [{"violations": [{"field": "spec"}], **PEER}]}, "degraded", Health.WARNING),
        ({"ready": False}, "not ready", Health.FAILED),
    ],
)
async def test_console_and_command_agree(monkeypatch, fields, state, health):
    status = GetStatusResponse(**{"ready": True, **fields})

    async def get_status(_):
        return status

    async def observe(session):
        if not status.ready:
            raise UnavailableError("the service is starting")
        return [Item(HUB, Health.OK, "running", data=object())]

    monkeypatch.setattr(ConfigClient, "status", get_status)
    source = SimpleNamespace(connect=lambda _: nullcontext(Endpoint("127.0.0.1:9")), diagnose=lambda _: "", interval=1)
    watcher = Watcher(HUB, source, {"Outfeed": replace(KINDS["Outfeed"], observe=observe)}, Audience())
    polling = asyncio.create_task(watcher.run())
    await watcher.attempted.wait()
    polling.cancel()
    await asyncio.wait([polling])

    item = build_snapshot(KINDS, [], watcher.items, watcher.problems).items[HUB]
    assert item.state == summarize("", "", status).state == state
    assert item.health is health
