"""Live reconfiguration of a router. A validation error affects only its own resource."""

import pytest

from forebay.client.router import QueueLimits, RegistrationError
from forebay.common.errors import SettingsError, UnavailableError
from support.common.eventually import eventually
from support.common.ports import free_port
from support.router.server import KEY, RouterServer
from support.router.threads import Inbox, start_held

pytestmark = pytest.mark.slow


@pytest.fixture
async def pair(make_router):
    """Routers of two domains, east with a link to west."""
    east, west = make_router("east", domain="east"), make_router("west", domain="west")
    east.link("to-west", "west", west.address)
    for each in (west, east):
        await each.start()
    await eventually(lambda: reaches(east, "west"))
    return east, west


async def reaches(router: RouterServer, *domains: str) -> bool:
    return sorted(await router.routes()) == sorted(domains)


async def state_of(router: RouterServer, name: str) -> str:
    link = await router.link_of(name)
    return "" if link is None else "suspended" if link.suspended else "up" if link.up else f"down: {link.problem}"


async def test_link_configured_by_a_manifest_carries_messages(pair):
    east, west = pair
    async with east.process("one") as one, west.process("two") as two:
        inbox = Inbox()
        await two.thread("bob", inbox)
        (await one.thread("alice")).send("bob@west", "m", b"hello")
        await inbox.wait_for_messages(1)
    link = await east.link_of("to-west")
    assert (link.up, link.router, link.domain) == (True, "west", "west")


async def test_link_can_be_suspended_and_resumed(pair):
    east, _ = pair
    east.links["to-west"]["suspended"] = True
    await east.applied()
    assert await state_of(east, "to-west") == "suspended"
    assert await east.routes() == []
    east.links["to-west"]["suspended"] = False
    await east.applied()
    await eventually(lambda: reaches(east, "west"))
    assert await east.degradations() == []


async def test_replacing_a_link_closes_the_old_and_opens_the_new(pair, make_router):
    east, _ = pair
    north = make_router("north", domain="north")
    await north.start()
    east.links.clear()
    east.link("to-north", "north", north.address)
    await east.applied()
    await eventually(lambda: reaches(east, "north"))
    assert await east.link_of("to-west") is None


async def test_invalid_link_keeps_its_last_spec_while_other_changes_apply(pair, make_router):
    east, _ = pair
    north = make_router("north", domain="north")
    await north.start()
    east.links["to-west"]["cost"] = 0
    east.link("to-north", "north", north.address)
    results = await east.apply()
    [violation] = results["RouterLink/to-west"].violations
    assert violation.field == "spec.cost"
    assert results["Router/east"].applied
    assert results["RouterLink/to-north"].applied
    await eventually(lambda: reaches(east, "north", "west"))


async def test_invalid_router_spec_is_rejected_and_routes_remain(pair):
    east, _ = pair
    east.spec["heartbeat"] = {"missed": 0}
    results = await east.apply()
    assert [each.field for each in results["Router/east"].violations] == ["spec.heartbeat.missed"]
    assert await east.routes() == ["west"]


async def test_a_change_of_one_link_leaves_the_others_up(pair, make_router):
    east, _ = pair
    north = make_router("north", domain="north")
    await north.start()
    east.link("to-north", "north", north.address)
    await east.applied()
    await eventually(lambda: reaches(east, "north", "west"))
    before = {each.settings.name: each for each in east.service.node.dialers}
    east.links["to-north"]["cost"] = 7
    await east.applied()
    await eventually(lambda: costs(east, north=7, west=1))
    after = {each.settings.name: each for each in east.service.node.dialers}
    assert after["to-west"] is before["to-west"]


async def costs(router, **expected):
    return {route.domain: route.cost for route in (await router.view()).routes} == expected


async def test_link_to_a_router_of_the_wrong_domain_is_reported_as_down(make_router):
    east, west = make_router("east", domain="east"), make_router("west", domain="west")
    await west.start()
    east.link("to-plant", "plant", west.address)
    await east.start()
    link = await eventually(lambda: failed(east, "to-plant"))
    assert "the router is in domain west, not plant" in link.problem
    [degradation] = await east.degradations()
    assert (degradation.reason, degradation.kind, degradation.name) == ("LinkDown", "RouterLink", "to-plant")


async def failed(router, name):
    link = await router.link_of(name)
    return link if link and link.problem else None


@pytest.mark.parametrize(
    ("link", "field"),
    [
        pytest.param({"domain": "east"}, "spec.domain", id="the router's own domain"),
        pytest.param({"transport": "udp"}, "spec.transport", id="udp where it does not listen"),
    ],
)
async def test_link_to_own_domain_or_without_a_udp_listener_is_rejected(make_router, link, field):
    east = make_router("east", domain="east")
    await east.start()
    east.link("odd", "west", "127.0.0.1:1")
    east.links["odd"] |= link
    results = await east.apply()
    assert [each.field for each in results["RouterLink/odd"].violations] == [field]
    assert results["Router/east"].applied


async def test_domain_change_requires_a_restart(pair):
    east, _ = pair
    east.spec["domain"] = "orient"
    results = await east.apply()
    [violation] = results["Router/east"].violations
    assert (violation.field, violation.description) == (
        "spec.domain",
        "cannot change while running (still east): restart the service",
    )
    assert (await east.view()).domain == "east"


async def test_name_rule_changes_apply_without_a_restart(make_router):
    router = make_router(domain="x")
    await router.start()
    async with router.process("one") as one:
        await one.thread("alice")
        router.spec |= {
            "names": [{"principal": "*", "names": ["bob"]}],
            "heartbeat": {"interval": "200ms"},
            "maxProcesses": 1,
        }
        await router.applied()
        with pytest.raises(RegistrationError, match="may not use the name carol"):
            await one.thread("carol")
        await one.thread("bob")


async def test_links_over_udp_begin_when_the_router_gets_a_key_and_a_listener(make_router):
    ports = {name: free_port() for name in ("east", "west")}
    east, west = [
        make_router(name, domain=name, listeners={"udp": {"port": port, **KEY}}) for name, port in ports.items()
    ]
    del east.spec["listeners"]
    for each in (west, east):
        await each.start()
    east.spec["listeners"] = {"udp": {"port": ports["east"], **KEY}}
    east.link("to-west", "west", f"127.0.0.1:{ports['west']}", transport="udp")
    await east.applied()
    await eventually(lambda: reaches(east, "west"))


async def test_a_new_udp_key_takes_effect_on_the_same_port(make_router):
    router = make_router(listeners={"udp": {"port": free_port(), **KEY}})
    await router.start()
    router.key = router.key[::-1]
    await router.applied()


async def test_udp_port_conflict_is_reported_and_existing_routes_remain(pair):
    east, west = pair
    port = free_port()
    west.spec["listeners"] = {"udp": {"port": port, **KEY}}
    await west.applied()
    east.spec["listeners"] = {"udp": {"port": port, **KEY}}
    results = await east.apply()
    [violation] = results["Router/east"].violations
    assert violation.field == "spec.listeners.udp"
    assert "choose another port" in violation.description
    assert await east.routes() == ["west"]


@pytest.mark.parametrize(
    ("key", "problem"),
    [
        pytest.param("", "key key not found in Secret links: create the Secret or add the key in UTF-8", id="missing"),
        pytest.param("short", "the key must be 16 to 64 bytes, not 5", id="short"),
    ],
)
async def test_missing_or_short_udp_key_is_a_validation_error(pair, key, problem):
    east, _ = pair
    east.key = key
    east.spec["listeners"] = {"udp": {"port": free_port(), **KEY}}
    results = await east.apply()
    [violation] = results["Router/east"].violations
    assert (violation.field, violation.description) == ("spec.listeners.udp.keyFrom.secretRef", problem)


async def test_metrics_report_link_state_drops_and_processes(pair):
    east, _ = pair
    async with east.process("one") as one:
        await (await one.thread("alice")).end()
        metrics = await east.metrics()
    assert metrics["forebay_router_link_up", "to-west"] == 1
    assert metrics["forebay_router_dropped_total", "skal-drop-no-recipient"] == 0
    assert metrics["forebay_router_processes",] == 1


async def test_second_router_cannot_start_on_a_data_directory_in_use(make_router):
    one, two = make_router(), make_router()
    two.data = one.data
    await one.start()
    with pytest.raises(SettingsError, match="is in use by"):
        await two.start()


async def test_router_is_unavailable_until_its_configuration_is_valid(make_router):
    router = make_router(domain="x", heartbeat={"missed": 0})
    await router.start()
    [degradation] = await router.degradations()
    assert degradation.reason == "NotConfigured"
    with pytest.raises(UnavailableError, match="no valid configuration yet"):
        await router.view()
    router.spec["heartbeat"] = {}
    await router.applied()
    assert (await router.view()).domain == "x"


async def test_router_ignores_its_own_address_in_the_peer_list(make_router):
    one, two = make_router("one", domain="x"), make_router("two", domain="x")
    for each in (one, two):
        each.spec["peers"] = [one.address, two.address]
    await one.start()
    await two.start()
    for each in (one, two):
        await eventually(lambda each=each: linked(each))


async def linked(router):
    # If both dial at once, one call is refused, which is a degradation until the retry.
    return [link.up for link in (await router.view()).links] == [True] and await router.degradations() == []


async def test_unreachable_peer_is_reported_as_a_degradation(make_router):
    one = make_router("one", domain="x", peers=["127.0.0.1:1"])
    await one.start()
    [degradation] = await eventually(one.degradations)
    assert (degradation.reason, degradation.kind) == ("PeerUnlinked", "")


async def test_a_member_that_misses_broadcasts_degrades_the_router(make_router):
    router = make_router()
    await router.start()
    async with router.process("one") as one:
        member = await start_held(one, "member", queue=QueueLimits(group_messages=1))
        member.join("news")
        for _ in range(3):
            member.multicast("news", "m")
        [degradation] = await eventually(router.degradations)
    assert degradation.reason == "GroupMessagesLost"
