import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.common.errors import FailedPreconditionError
from forebay.hosting.service_group import DelayedHost
from forebay.runtime import ConfigDocument, HostSettings
from integration.runtime.echo import EchoService
from support.common.eventually import eventually
from support.common.fake_clock import settle

pytestmark = pytest.mark.slow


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


async def test_delayed_host_does_not_start_before_its_start_time(host, starting):
    await settle()
    assert host.service.events == []


async def test_delayed_host_that_is_due_starts_only_when_released(host):
    host.start_at = 0
    host.released.clear()
    task = asyncio.ensure_future(host.start())
    await settle()
    assert host.service.events == []
    host.released.set()
    await task
    assert host.service.events == ["start", "apply 1"]


async def test_delayed_host_starts_with_the_latest_configuration(host):
    await host.reconfigure(ConfigDocument(2))
    host.start_at = 0
    await host.start()
    assert host.configuration.revisions.current == 2


async def test_started_host_applies_a_new_configuration_immediately(host):
    host.start_at = 0
    await host.start()
    await host.reconfigure(ConfigDocument(2))
    assert host.service.events == ["start", "apply 1", "apply 2"]


async def test_delayed_host_sets_its_started_event(host):
    host.start_at = 0
    task = asyncio.ensure_future(host.start())
    await eventually(host.started.is_set)
    await task


async def test_refused_reload_does_not_end_the_host():
    host = Mock(configuration=AsyncMock())
    host.configuration.apply.side_effect = FailedPreconditionError("the disk is full")
    await DelayedHost.reconfigure(host, document := Mock())
    host.configuration.apply.assert_awaited_once_with(document)
