"""Which links are probed for a wrong target, and which neighbors are removed with a link."""

import pytest

from forebay.common.backoff import BackoffSettings
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.dialer import DialerSet, LinkDialer
from forebay.router.links.neighbors import LinkState
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.runtime import Supervisor
from support.common.fake_clock import FakeClock, settle
from support.router.memory_links import Router

MAX_BACKOFF = 1.6


class DialerHarness:
    """The dialers of router r0 in domain x. None dials; tests set their targets."""

    def __init__(self, monkeypatch):
        self.clock = FakeClock()
        self.router = Router("r0", "x", self.clock)
        self.neighbors = self.router.neighbors
        self.neighbors.settings = LinksSettings(backoff=BackoffSettings(0.1, MAX_BACKOFF))
        self.tasks = Supervisor(self.clock)
        self.dialers = DialerSet(self.neighbors, self.clock, self.tasks)
        self.misdirected: list[str] = []
        """Names of the links that a probe would find misdirected."""
        self.probed: list[str] = []
        self.redialed: list[str] = []
        monkeypatch.setattr(LinkDialer, "run", idle)
        monkeypatch.setattr(LinkDialer, "is_misdirected", lambda dialer: self.probe(dialer))
        monkeypatch.setattr(LinkDialer, "redial", lambda dialer: self.redial(dialer))

    async def probe(self, dialer):
        self.probed.append(dialer.settings.name)
        return dialer.settings.name in self.misdirected

    def redial(self, dialer):
        self.redialed.append(dialer.settings.name)
        dialer.neighbor, dialer.is_self = None, False

    def add_neighbor(self, router, domain="x"):
        """Add a linked neighbor."""
        return self.neighbors.open(pb.LinkHello(router=router, domain=domain, link=1), None)

    async def configure_links(self, *names, peer=True, **settings):
        wanted = [LinkSettings(name, [f"{name}:1"], peer=peer, **settings) for name in names]
        await self.dialers.configure(wanted, None)
        return list(self.dialers)


async def idle(dialer):
    """Do not dial."""


@pytest.fixture
async def harness(monkeypatch):
    world = DialerHarness(monkeypatch)
    yield world
    await world.dialers.close()
    await world.tasks.close()


async def run_probes(harness, seconds=0.21):
    harness.tasks.spawn("looks", harness.dialers.probe_loop)
    await harness.clock.run(seconds)


async def test_link_to_the_router_itself_is_probed_periodically_until_redialed(harness):
    is_self, other = await harness.configure_links("a", "b")
    is_self.is_self = True
    other.neighbor = harness.add_neighbor("r1")
    await run_probes(harness, 60.0)
    # Immediately, then with backoff.
    assert 60 / (MAX_BACKOFF + 0.2) < len(harness.probed) < 60 / MAX_BACKOFF * 2
    assert {*harness.probed} == {"a"}
    assert harness.redialed == []
    harness.probed, harness.misdirected = [], ["a"]
    await harness.clock.run(60.0)
    assert (harness.probed, harness.redialed) == (["a"], ["a"])


async def test_second_link_to_a_router_is_not_probed_once_the_first_is_redialed(harness):
    one, two, other = await harness.configure_links("a", "b", "c")
    one.neighbor = two.neighbor = harness.add_neighbor("r1")
    other.neighbor = harness.add_neighbor("r2")
    harness.misdirected = ["a"]
    await run_probes(harness)
    assert (harness.probed, harness.redialed) == (["a"], ["a"])


async def test_duplicate_link_without_a_stream_is_probed_first(harness):
    one, two = await harness.configure_links("a", "b")
    one.neighbor = two.neighbor = harness.add_neighbor("r1")
    one._stream = object()
    harness.misdirected = ["a", "b"]
    await run_probes(harness)
    assert (harness.probed, harness.redialed) == (["b"], ["b"])
    one._stream = None


async def test_correct_duplicate_links_are_probed_but_not_redialed(harness):
    one, two = await harness.configure_links("a", "b")
    one.neighbor = two.neighbor = harness.add_neighbor("r1")
    await run_probes(harness)
    assert (harness.probed, harness.redialed) == (["a", "b"], [])


async def test_duplicate_links_to_another_domain_are_not_probed(harness):
    one, two = await harness.configure_links("a", "b", peer=False)
    one.neighbor = two.neighbor = harness.add_neighbor("r1", "y")
    await run_probes(harness)
    assert harness.probed == []


async def test_link_removed_during_its_probe_is_not_redialed(harness, monkeypatch):
    [is_self] = await harness.configure_links("a")
    is_self.is_self = True

    async def removed(dialer):
        await harness.dialers.configure([], None)
        return True

    monkeypatch.setattr(LinkDialer, "is_misdirected", removed)
    await run_probes(harness)
    assert harness.redialed == []


@pytest.mark.parametrize(
    ("state", "other", "left", "is_retained"),
    [
        pytest.param(LinkState.SUSPECT, None, [], False, id="nobody wants it"),
        pytest.param(LinkState.UP, None, [], True, id="it has called"),
        pytest.param(LinkState.SUSPECT, "r1", ["b"], True, id="another link leads to it"),
        pytest.param(LinkState.SUSPECT, "r2", ["b"], False, id="another link leads to another"),
        pytest.param(LinkState.SUSPECT, "r1", [], False, id="another link is removed with it"),
    ],
)
async def test_removing_a_link_drops_its_neighbor_unless_otherwise_connected(harness, state, other, left, is_retained):
    one, two = await harness.configure_links("a", "b")
    one.neighbor = neighbor = harness.add_neighbor("r1")
    if other:
        two.neighbor = neighbor if other == "r1" else harness.add_neighbor(other)
    neighbor.state = state
    await harness.configure_links(*left)
    assert (harness.neighbors.find("x", "r1") is neighbor) is is_retained


@pytest.mark.parametrize(
    ("name", "addresses"),
    [
        pytest.param("a", ["a:1", "b:1"], id="by other addresses too"),
        pytest.param("a", ["c:1"], id="by another address"),
        pytest.param("c", ["a:1"], id="under another name"),
    ],
)
async def test_changing_a_links_name_or_addresses_keeps_its_neighbor(harness, name, addresses):
    [one] = await harness.configure_links("a")
    one.neighbor = neighbor = harness.add_neighbor("r1")
    neighbor.state = LinkState.SUSPECT
    await harness.dialers.configure([LinkSettings(name, addresses, peer=True)], None)
    assert list(harness.dialers) != [one]
    assert harness.neighbors.find("x", "r1") is neighbor


NOBODY, RIGHT, LINKED, UNLINKED = "nobody", "right", "linked", "unlinked"


@pytest.mark.parametrize(
    ("link", "found", "expected"),
    [
        pytest.param("itself", NOBODY, False, id="itself or away: quiet"),
        pytest.param("itself", LINKED, True, id="itself, now linked"),
        pytest.param("itself", UNLINKED, True, id="itself, now to be linked"),
        pytest.param("carrying", NOBODY, False, id="carrying: a look in vain ends nothing"),
        pytest.param("carrying", RIGHT, False, id="carrying, right"),
        pytest.param("carrying", LINKED, False, id="carrying: another that is linked already"),
        pytest.param("carrying", UNLINKED, True, id="carrying: another to be linked"),
        pytest.param("content", NOBODY, True, id="content, but nobody there: a problem"),
        pytest.param("content", RIGHT, False, id="content, right"),
        pytest.param("content", LINKED, True, id="content: another that is linked already"),
        pytest.param("content", UNLINKED, True, id="content: another to be linked"),
    ],
)
async def test_is_misdirected_depends_on_link_state_and_probe_result(monkeypatch, link, found, expected):
    harness = DialerHarness(monkeypatch)
    dialer = LinkDialer(harness.neighbors, LinkSettings("a", ["a:1"], peer=True), harness.clock)
    monkeypatch.undo()
    answers = {
        NOBODY: None,
        **{
            name: pb.LinkHello(router=router, domain="x", link=1)
            for name, router in ((RIGHT, "r1"), (LINKED, "r2"), (UNLINKED, "r3"))
        },
    }
    right = harness.add_neighbor("r1")
    harness.add_neighbor("r2")
    dialer.is_self = link == "itself"
    dialer.neighbor = None if dialer.is_self else right
    dialer._stream = object() if link == "carrying" else None

    async def probe():
        return answers[found]

    dialer._probe = probe
    assert await dialer.is_misdirected() is expected
    await dialer.close()


async def test_new_incarnation_of_a_router_is_not_treated_as_linked(monkeypatch):
    harness = DialerHarness(monkeypatch)
    [dialer] = await harness.configure_links("a")
    harness.add_neighbor("r1")
    assert dialer._known(pb.LinkHello(router="r1", domain="x")) is not None
    assert dialer._known(pb.LinkHello(router="r1", domain="x", incarnation=7)) is None
    await settle()
    await harness.dialers.close()
    await harness.tasks.close()
