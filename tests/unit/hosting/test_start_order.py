"""The order in which the services of one process start."""

from pathlib import Path

import pytest

from forebay.hosting import service_group as ensemble
from forebay.hosting.host_options import HostOptions
from forebay.hosting.managed_spills import EmbeddedValkeys
from forebay.hosting.selection import all_services
from forebay.hosting.service_group import ServiceGroup, ServiceGroupConfig

QUICKSTART = Path(__file__).parents[3] / "examples" / "quickstart"
HUB = ("Outfeed", "default", "hub")


@pytest.fixture
def make_group(tmp_path):
    """Return a factory of quick start service groups, which takes a start delay in seconds per service."""

    def create(**delays):
        return ServiceGroup(
            ServiceGroupConfig(HostOptions(tmp_path), [QUICKSTART], "redis://unused", delays),
            all_services,
            EmbeddedValkeys(tmp_path),
        )

    return create


@pytest.fixture
def served(monkeypatch):
    """Record the hosts that are run, in order."""
    hosts = []

    async def serve(given, reload, on_stop):
        hosts.extend(given)

    monkeypatch.setattr(ensemble, "serve", serve)
    return hosts


async def order_of(run, served):
    await run.run()
    names = {host: name for (*_, name), host in run.hosts.items()}
    return [names[host] for host in served]


async def test_services_start_in_the_order_of_their_delays(make_group, served):
    assert await order_of(make_group(hub=2, west=1), served) == ["east", "west", "hub"]


async def test_held_service_starts_after_the_outfeed_that_it_waits_for(make_group, served):
    run = make_group(hub=2, west=1)
    run.hold_delayed(HUB)
    assert await order_of(run, served) == ["east", "hub", "west"]


async def test_hold_delayed_holds_only_delayed_services_other_than_the_source_outfeed(make_group):
    run = make_group(hub=2, west=1)
    run.hold_delayed(HUB)
    assert [name for (*_, name), host in run.hosts.items() if not host.released.is_set()] == ["west"]
    run.release()
    assert all(host.released.is_set() for host in run.hosts.values())
