"""Routers that are linked in memory, under a fake clock."""

from contextlib import nullcontext
from dataclasses import replace

import pytest

from forebay.common.errors import AlreadyExistsError, InvalidArgumentError, PermissionDeniedError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import REPLY, REQUEST
from forebay.router.links.neighbors import LinkState
from forebay.router.links.settings import DomainRule
from forebay.router.registry import ThreadRecord
from forebay.router.settings import RouterSettings
from support.common.fake_clock import FakeClock
from support.router.memory_links import NUMBERS, Link, Router, settle
from unit.router.switches import attach, parcel, signal


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def make_router(clock):
    return lambda name, domain: Router(name, domain, clock)


def test_routers_of_a_domain_know_all_its_threads(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    here = attach(one.switch, "a")
    attach(two.switch, "b")
    link = Link(one, two)
    link.pump()
    assert sorted(one.switch.registry.entries) == sorted(two.switch.registry.entries) == ["a", "b"]
    assert two.switch.registry.entries["a"].router == "r1"
    attach(one.switch, "c")
    link.pump()
    assert "c" in two.switch.registry.entries
    one.switch.remove_thread("a", here)
    link.pump()
    assert sorted(two.switch.registry.entries) == ["b", "c"]


def test_thread_added_and_removed_between_syncs_is_not_replicated(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    link = Link(one, two)
    link.pump()
    here = attach(one.switch, "a")
    one.switch.remove_thread("a", here)
    one.switch.join("g", "a", here)
    one.switch.leave("g", "a", here)
    link.pump()
    assert not two.switch.registry.entries
    assert not list(two.switch.groups.output_queues("g"))


def test_group_memberships_are_replicated_within_a_domain(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    here = attach(one.switch, "a", "b")
    one.switch.join("g", "a", here)
    link = Link(one, two)
    link.pump()
    assert list(two.switch.groups.output_queues("g")) == [link.there.output_queue]
    one.switch.leave("g", "a", here)
    one.switch.join("h", "b", here)
    link.pump()
    assert not list(two.switch.groups.output_queues("g"))
    assert list(two.switch.groups.output_queues("h")) == [link.there.output_queue]


def test_a_peer_learns_that_a_group_is_empty_after_its_member_has_left_and_rejoined(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    here = attach(one.switch, "a")
    one.switch.join("g", "a", here)
    link = Link(one, two)
    link.pump()
    one.switch.leave("g", "a", here)
    one.switch.join("g", "a", here)
    link.pump()
    assert list(two.switch.groups.output_queues("g")) == [link.there.output_queue]
    one.switch.leave("g", "a", here)
    link.pump()
    assert not list(two.switch.groups.output_queues("g"))


def test_routers_of_other_domains_learn_routes_but_not_threads(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    attach(one.switch, "a")
    link = Link(one, two)
    link.pump()
    assert not two.switch.registry.entries
    assert list(one.switch.routes) == ["y"]
    assert list(two.switch.routes) == ["x"]


def test_routes_propagate_across_hops_and_are_withdrawn_on_link_failure(make_router):
    a, b1, b2, c = make_router("r", "a"), make_router("r1", "b"), make_router("r2", "b"), make_router("r", "c")
    links = [Link(a, b1), Link(b1, b2), Link(b2, c)]
    settle(*links)
    assert {domain: list(route.path) for domain, route in a.neighbors._best.items()} == {"b": ["b"], "c": ["b", "c"]}
    assert sorted(b1.switch.routes) == sorted(b2.switch.routes) == ["a", "c"]
    assert sorted(c.switch.routes) == ["a", "b"]
    links[2].cut()
    for _ in range(40):
        for router in (b2, c):
            router.clock.advance(0.1)
            router.neighbors.tick()
    settle(*links[:2])
    assert sorted(a.switch.routes) == ["b"]


def test_messages_signals_and_crashes_go_over_a_link(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    attach(one.switch, "a")
    there = attach(two.switch, "b")
    link = Link(one, two)
    link.pump()
    for first in range(1, 6):
        one.switch.parcels([parcel("b@y", first=first)], None)
    one.switch.signals([signal(pb.SIGNAL_KIND_XOFF, recipient="b@y")])
    one.switch.obituary(pb.Obituary(id="1"), None)
    link.pump()
    parcels, signals, obituaries = [], [], []
    while batch := there.take():
        parcels += batch.parcels
        signals += batch.signals
        obituaries += batch.obituaries
    assert [(each.first, each.ttl) for each in parcels] == [(first, 2) for first in range(1, 6)]
    assert len(signals) == len(obituaries) == 1


def test_queued_parcels_are_rerouted_when_their_link_times_out(make_router):
    one, two, three = make_router("r", "x"), make_router("r", "y"), make_router("r", "z")
    there = attach(three.switch, "b")
    direct, first, second = Link(one, three), Link(one, two, cost=5), Link(two, three)
    settle(direct, first, second)
    one.switch.parcels([parcel("b@z")], None)
    direct.cut()
    assert one.switch.routes["z"] is first.here.output_queue
    for _ in range(40):
        one.clock.advance(0.1)
        one.neighbors.tick()
    settle(first, second)
    [passed] = there.take().parcels
    assert passed.ttl == 1


def test_queued_parcels_are_dropped_when_the_only_link_times_out(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    here = attach(one.switch, "a")
    link = Link(one, two)
    link.pump()
    link.cut()
    assert link.here.state is LinkState.SUSPECT
    one.switch.parcels([parcel("b@y")], here)
    one.clock.advance(2.9)
    one.neighbors.tick()
    assert here.take() is None
    one.clock.advance(0.2)
    one.neighbors.tick()
    [receipt] = here.take().receipts
    assert receipt.outcome == pb.OUTCOME_NO_NETWORK
    assert not list(one.neighbors)
    [alarm] = one.switch.alarms.raised()
    assert (alarm.name, alarm.origin) == ("skal-link-down", "r1@y")


def alarms_after_timeout(router):
    """Let a broken link time out, and return the names of the raised alarms."""
    router.clock.advance(10.0)
    router.neighbors.tick()
    return [alarm.name for alarm in router.switch.alarms.raised()]


def test_dismissed_neighbor_raises_no_link_down_alarm(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    link = Link(one, two)
    link.cut()
    assert alarms_after_timeout(one) == ["skal-link-down"]
    one.neighbors.dismiss(link.here)
    assert one.switch.alarms.raised() == [], "it was down before the link went"
    link = Link(one, two)
    one.neighbors.dismiss(link.here)
    link.cut()
    assert alarms_after_timeout(one) == [], "the link went before"
    again = Link(one, two)
    one.neighbors.dismiss(again.here)
    Link(one, two).cut()
    assert alarms_after_timeout(one) == ["skal-link-down"], "another link wants it"


def test_link_restored_before_the_timeout_delivers_queued_parcels(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    there = attach(two.switch, "b")
    link = Link(one, two)
    link.pump()
    one.switch.parcels([parcel("b@y")], None)
    link.here.take(one.clock.monotonic())
    link.cut()
    one.switch.parcels([parcel("b@y", first=2)], None)
    Link(one, two).pump()
    received = []
    while batch := there.take():
        received += [each.first for each in batch.parcels]
    assert received == [1, 2]


def test_newer_link_to_a_router_replaces_the_older(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    earlier = next(NUMBERS)
    ended = []
    first = Link(one, two)
    first.there.end = lambda: ended.append("first")
    second = Link(one, two)
    assert ended == ["first"]
    assert second.there is first.there
    with pytest.raises(AlreadyExistsError, match="a later link to r1@x is in use"):
        two.neighbors.open(one.neighbors.hello(earlier, 1), ())
    two.neighbors.lost(second.there, first.number)
    assert second.there.state is LinkState.UP


def test_restarted_router_replaces_its_old_neighbor_entry_and_threads(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    attach(two.switch, "b")
    Link(one, two).pump()
    again = make_router("r2", "x")
    link = Link(one, again)
    link.pump()
    assert not one.switch.registry.entries
    assert len(list(one.neighbors)) == 1


def test_link_to_self_a_duplicate_name_or_an_invalid_domain_is_refused(make_router):
    one, namesake = make_router("r1", "x"), make_router("r1", "x")
    with pytest.raises(AlreadyExistsError, match="r1@x is the name of two routers: rename one"):
        one.neighbors.open(namesake.neighbors.hello(1, 1), ())
    is_self = one.neighbors.hello(1, 1)
    with pytest.raises(AlreadyExistsError, match="r1@x is this router itself"):
        one.neighbors.open(is_self, ())
    with pytest.raises(InvalidArgumentError, match="invalid domain name"):
        one.neighbors.open(pb.LinkHello(router="r", domain="X"), ())


def test_newer_thread_is_evicted_on_a_name_conflict(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    for router, since in ((one, 5), (two, 9)):
        output_queue = router.switch.output_queue("p")
        router.switch.output_queues.add(output_queue)
        router.switch.add_thread(ThreadRecord("b", since, output_queue, "p", router.switch.settings.router, since))
    Link(one, two).pump()
    assert one.evicted == []
    assert two.evicted == [("b", True)]
    assert two.switch.registry.entries["b"].router == "r1"
    assert [alarm.name for alarm in one.switch.alarms.raised()] == ["skal-conflict-duplicate-thread"]


def test_thread_that_moved_to_another_router_is_evicted_without_an_error(make_router):
    one, two = make_router("r1", "x"), make_router("r2", "x")
    attach(one.switch, "b")
    link = Link(one, two)
    link.pump()
    attach(two.switch, "b")
    link.pump()
    assert one.evicted == [("b", False)]
    assert one.switch.registry.entries["b"].router == "r2"
    assert two.switch.registry.entries["b"].router == "r2"


def test_link_stream_is_closed_after_missed_heartbeats(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    link = Link(one, two)
    link.pump()
    ended = []
    link.here.end = lambda: ended.append(1)
    for _ in range(5):
        one.clock.advance(1.0)
        one.neighbors.beat()
        two.neighbors.beat()
        link.pump()
    assert ended == []
    for _ in range(4):
        one.clock.advance(1.0)
        one.neighbors.beat()
    assert ended


def test_alarms_are_replicated_only_within_a_domain(make_router):
    one, two, other = make_router("r1", "x"), make_router("r2", "x"), make_router("r", "y")
    one.switch.alarms.raise_("n", "o", pb.SEVERITY_NOTICE, "")
    inside, outside = Link(one, two), Link(one, other)
    settle(inside, outside)
    two.switch.alarms.raise_("m", "o", pb.SEVERITY_NOTICE, "")
    settle(inside, outside)
    assert {alarm.name for alarm in one.switch.alarms.raised()} == {"n", "m"}
    assert {alarm.name for alarm in two.switch.alarms.raised()} == {"n", "m"}
    assert other.switch.alarms.raised() == []
    two.switch.alarms.clear("n", "o")
    settle(inside)
    assert [alarm.name for alarm in one.switch.alarms.raised()] == ["m"]


def test_traffic_resumes_after_only_one_side_timed_out_the_link(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    there = attach(two.switch, "b")
    link = Link(one, two)
    for first in range(1, 6):
        one.switch.parcels([parcel("b@y", first=first)], None)
        link.pump()
    while there.take():
        pass
    link.cut()
    one.clock.advance(4.0)
    one.neighbors.tick()
    assert not list(one.neighbors)
    again = Link(one, two)
    again.pump()
    one.switch.parcels([parcel("b@y", first=6)], None)
    two.switch.parcels([parcel("z@x", sender="b@y")], None)
    again.pump()
    batch = there.take()
    assert [each.first for each in batch.parcels] == [6]
    assert [each.outcome for each in batch.receipts] == [pb.OUTCOME_NO_RECIPIENT]


def test_a_router_that_was_abandoned_does_not_get_its_retransmissions_delivered_twice(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    there = attach(two.switch, "b")
    link = Link(one, two)
    link.pump()
    one.switch.parcels([parcel("b@y")], None)
    link.pump(lose=lambda request: not request.number)
    assert len(there.take().parcels) == 1
    link.cut()
    assert alarms_after_timeout(two) == ["skal-link-down"]
    Link(one, two).pump()
    assert there.take() is None


def test_a_router_with_slower_heartbeats_gets_more_time(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    two.switch.configure(RouterSettings(heartbeat=10.0))
    link = Link(one, two)
    link.pump()
    for second in range(1, 32):
        one.clock.advance(1.0)
        one.neighbors.beat()
        assert link.here.state is (LinkState.UP if second <= 30 else LinkState.SUSPECT)


def test_a_router_that_sends_as_a_thread_of_this_domain_raises_an_alarm(make_router):
    one, two = make_router("r1", "x"), make_router("r1", "y")
    there = attach(two.switch, "b")
    link = Link(one, two)
    link.here.output_queue.parcel(parcel("b@y", sender="c@y"))
    link.pump()
    assert there.take() is None
    assert [alarm.name for alarm in two.switch.alarms.raised()] == ["skal-protocol-wrong-sender"]


@pytest.mark.parametrize(
    ("flags", "size", "waits"), [(REQUEST, 10, True), (REPLY, 10, True), (REQUEST, 2000, False), (0, 10, False)]
)
def test_only_a_small_request_or_reply_is_acknowledged_with_later_traffic(
    make_router, clock, monkeypatch, flags, size, waits
):
    monkeypatch.setattr("forebay.router.links.neighbors.ACK_FRAMES", 2**62)
    one, two = make_router("r1", "x"), make_router("r2", "x")
    attach(two.switch, "b")
    link = Link(one, two)
    link.pump()
    woken = []
    link.there.output_queue.wake = lambda: woken.append(True)
    one.switch.parcels([parcel(flags=flags, messages=bytes(size))], None)
    frame = link.here.take(clock.monotonic())
    link.there.handle(frame, clock.monotonic())
    assert bool(woken) != waits
    two.neighbors.tick()
    assert woken
    assert link.there.take(clock.monotonic()).received == frame.number


@pytest.mark.parametrize(
    ("domain", "names", "admitted"),
    [
        pytest.param("west", ("router-west",), True, id="matching certificate"),
        pytest.param("west", ("stranger",), False, id="another certificate"),
        pytest.param("west", (), False, id="no certificate"),
        pytest.param("north", ("router-west",), False, id="another domain"),
        pytest.param("north", None, True, id="outgoing link"),
    ],
)
async def test_incoming_link_needs_a_rule_for_its_certificate_and_domain(domain, names, admitted):
    clock = FakeClock()
    east, other = Router("e", "east", clock), Router("o", domain, clock)
    east.neighbors.settings = replace(east.neighbors.settings, access=[DomainRule("west", ["router-west"])])
    with nullcontext() if admitted else pytest.raises(PermissionDeniedError, match=f"may not link for domain {domain}"):
        east.neighbors.open(other.neighbors.hello(1, 1), names)
