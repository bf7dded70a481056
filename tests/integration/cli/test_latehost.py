import asyncio

import pytest

from forebay.cli.hosting.service_group import DelayedHost
from forebay.runtime import ConfigDocument, HostSettings
from integration.runtime.echo import EchoService
from support.common.eventually import eventually
from support.common.fakeclock import settle


@pytest.fixture
async def host():
    host = DelayedHost(EchoService(), HostSettings(), ConfigDocument(1))
    host.start_at = asyncio.get_running_loop().time() + 3600
    yield host
    await host.stop()


@pytest.fixture
async def starting(host):
    task = asyncio.ensure_future(host.start())
    yield task
    task.cancel()


async def test_it_waits_until_it_is_due(host, starting):
    await settle()
    assert host.service.events == []


async def test_once_due_it_waits_until_it_is_released(host):
    host.start_at = 0
    host.released.clear()
    task = asyncio.ensure_future(host.start())
    await settle()
    assert host.service.events == []
    host.released.set()
    await task
    assert host.service.events == ["start", "apply 1"]


async def test_it_starts_with_the_newest_configuration(host):
    await host.reconfigure(ConfigDocument(2))
    host.start_at = 0
    await host.start()
    assert host.configuration.revisions.current == 2


async def test_once_started_it_applies_at_once(host):
    host.start_at = 0
    await host.start()
    await host.reconfigure(ConfigDocument(2))
    assert host.service.events == ["start", "apply 1", "apply 2"]


async def test_it_tells_when_it_has_started(host):
    host.start_at = 0
    task = asyncio.ensure_future(host.start())
    await eventually(host.started.is_set)
    await task
