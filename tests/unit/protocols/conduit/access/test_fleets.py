"""The work for one device does not grow with the fleet. These tests count calls, and measure no time."""

import pytest

from forebay.protocols.conduit.declarations import retiring_resources
from forebay.protocols.conduit.declarations.declaration_sender import DeclarationSender
from forebay.protocols.conduit.declarations.outbound_filter import OutboundFilter
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.device import Right
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from unit.protocols.conduit.access.plant import Plant, device

FEW, MANY = 4, 12


class Fleet(Plant):
    """Devices that share one wide subscription, and a node with a publisher and a subscriber for each."""

    def __init__(self, size):
        super().__init__(declarations=DeclarationSettings(batch=2))
        self.names = [f"oven-{number}" for number in range(size)]
        self.grant()
        self.publishers = [self.hub.publish(f"/commands/{name}/set") for name in self.names]
        self.subscribers = [self.hub.subscribe(f"/plant/{name}/temp") for name in self.names]
        self.programs = []

    def grant(self, *more):
        self.admit(*(device(name, [f"/plant/{name}/*", *more], [f"/commands/{name}/*"]) for name in self.names))

    def connect(self):
        self.programs = [self.join(name) for name in self.names]
        for program in self.programs:
            program.subscribe("/commands/**")
        self.settle()

    def widen(self):
        self.grant("/hall/*")
        self.settle()

    def command(self):
        for publisher in self.publishers:
            self.hub.write(publisher, b"on")

    def unsubscribe(self):
        for subscriber in self.subscribers:
            self.hub.call("forget_subscriber", subscriber)

    def unpublish(self):
        for publisher in self.publishers:
            self.hub.call("forget_publisher", publisher)

    def die(self):
        for name in self.names:
            self.net.kill(name)


@pytest.fixture
def calls(monkeypatch):
    """Return a function that runs an action, and returns how often that has called a method."""

    def calls(owner, name, action):
        made, method = [], getattr(owner, name)
        with monkeypatch.context() as patch:
            patch.setattr(owner, name, lambda *arguments: made.append(None) or method(*arguments))
            action()
        return len(made)

    return calls


def connected(size):
    fleet = Fleet(size)
    fleet.connect()
    return fleet


@pytest.mark.slow
@pytest.mark.parametrize(("owner", "method"), [(OutboundFilter, "allows"), (Right, "covers")])
def test_connecting_device_is_not_checked_against_the_declarations_for_others(calls, owner, method):
    few, many = (calls(owner, method, Fleet(size).connect) / size for size in (FEW, MANY))
    assert 0 < many <= few


@pytest.mark.slow
@pytest.mark.parametrize(
    ("action", "owner", "method"),
    [("command", Right, "covers"), ("unsubscribe", OutboundFilter, "allows"), ("widen", Right, "covers")],
)
def test_work_for_a_connected_device_does_not_depend_on_the_others(calls, action, owner, method):
    few, many = (calls(owner, method, getattr(connected(size), action)) / size for size in (FEW, MANY))
    assert 0 < many <= few


def test_each_device_gets_its_own_commands_and_subscription():
    fleet = connected(FEW)
    fleet.command()
    fleet.settle()
    for name, program in zip(fleet.names, fleet.programs, strict=True):
        assert program.received == {f"/commands/{name}/set": [b"on"]}
        known = [
            known.uri for known in program.participant.known() if known.peer_id and known.kind.name == "SUBSCRIBER"
        ]
        assert known == [f"/plant/{name}/temp"]


def test_device_learns_of_a_subscription_whose_id_has_got_another_uri():
    fleet = Fleet(FEW)
    definition = fleet.hub.define("/other", 7)
    fleet.hub.subscribe(7)
    fleet.hub.call("forget_resource", definition.number)
    fleet.hub.define("/plant/oven-0/flow", 7)
    fleet.hub.subscribe("/last")
    fleet.connect()
    oven = fleet.programs[0]
    publisher = oven.publish("/plant/oven-0/flow")
    fleet.settle()
    oven.write(publisher, b"5")
    fleet.settle()
    assert fleet.hub.received == {"/plant/oven-0/flow": [b"5"]}


def test_devices_that_connect_at_once_are_checked_once_for_their_acknowledgement(calls, monkeypatch):
    fleet = Fleet(MANY)
    pump = fleet.net.pump
    monkeypatch.setattr(fleet.net, "pump", lambda node: node is fleet.hub.sim or pump(node))
    fleet.connect()
    assert len(fleet.hub.node.sessions.fresh) == MANY
    assert calls(Barrier, "passed", lambda: fleet.hub.node.housekeep(fleet.net.now)) == MANY


@pytest.mark.slow
def test_write_to_a_dead_device_does_not_examine_the_windows_of_the_others(calls):
    def checks_per_write(size):
        fleet = connected(size)
        fleet.die()
        fleet.command()
        fleet.net.run(10)
        return calls(TransmitManager, "_obstructs", fleet.command) / size

    assert 0 < checks_per_write(MANY) <= checks_per_write(FEW)


@pytest.mark.slow
def test_broadcast_that_a_dead_fleet_blocks_examines_each_window_once(calls):
    fleet = connected(MANY)
    fleet.admit(*(device(name, [f"/plant/{name}/*"], ["/commands/**"]) for name in fleet.names))
    broadcast = fleet.hub.publish("/commands/all/set")
    fleet.settle()
    fleet.die()
    assert fleet.hub.write(broadcast, *[bytes(1000)] * 100).pending
    fleet.net.run(10)
    assert calls(TransmitManager, "_is_waiting", fleet.hub.node.transmission.obstructing) == MANY


@pytest.mark.slow
def test_closed_publishers_of_a_dead_fleet_are_polled_at_a_bounded_rate_until_its_sessions_end(calls, monkeypatch):
    monkeypatch.setattr(retiring_resources, "CHECKS_PER_INTERVAL", 2)
    fleet = connected(MANY)
    fleet.die()
    fleet.command()
    fleet.unpublish()
    polls = calls(Barrier, "passed", lambda: fleet.net.run(2))
    assert 0 < polls <= 2 * 2 / retiring_resources.POLL_INTERVAL + MANY
    assert fleet.hub.knows("/commands/oven-0/set")
    for name in fleet.names:
        fleet.hub.node.close_session("gone", peer_id=name.encode())
    fleet.net.pump(fleet.hub.sim)
    fleet.settle()
    assert not any(fleet.hub.knows(f"/commands/{name}/set") for name in fleet.names)


@pytest.mark.parametrize(
    ("patterns", "subscription", "narrowed"),
    [
        (["/a/b/**", "/c"], "/a/**", "/a/b/**"),
        (["/a/b/**", "/a/c"], "/a/**", "/a/**"),
        (["/a/b/**"], "/a/*/c", "/a/*/c"),
        (["/a/**"], "/a/b", "/a/b"),
        ([], "/a", "/a"),
    ],
)
def test_subscription_is_narrowed_only_to_a_single_pattern_that_it_contains(patterns, subscription, narrowed):
    assert Right(tuple(patterns)).narrow(subscription) == narrowed


@pytest.fixture
def watched_plant():
    """A node with many more tokens than fit into a batch, and a device that may see those in /plant."""
    plant = Plant(device("monitor", [], ["/plant/*"]), declarations=DeclarationSettings(batch=2))
    for number in range(MANY):
        plant.hub.call("declare_token", f"/hall/{number}")
        plant.hub.call("declare_token", f"/plant/{number}")
    return plant


def tokens_of(program):
    return {known.uri for known in program.participant.known() if known.peer_id}


def test_device_that_may_see_the_whole_fleet_costs_no_search_for_each_batch(watched_plant, calls):
    monitor = watched_plant.join("monitor")
    assert calls(DeclarationSender, "_concerning", watched_plant.settle) <= 2
    assert tokens_of(monitor) == {f"/plant/{number}" for number in range(MANY)}


@pytest.mark.parametrize("places", [["plant"], ["plant", "hall"], ["hall"]], ids=["same", "wider", "other"])
def test_changes_between_two_batches_reach_the_device(watched_plant, monkeypatch, places):
    hub = watched_plant.hub
    withdrawn = hub.call("declare_token", "/plant/withdrawn")
    with monkeypatch.context() as patch:
        # The window is full after the first batch.
        patch.setattr(hub.register.sender._host, "has_room", lambda peer: not hub.register.remotes[peer.index].cursor)
        monitor = watched_plant.join("monitor")
        watched_plant.settle()
        hub.call("forget_token", withdrawn)
        for place in places:
            hub.call("declare_token", f"/{place}/late")
        watched_plant.admit(device("monitor", [], [f"/{place}/*" for place in places]))
    watched_plant.net.run(4)
    assert tokens_of(monitor) == {f"/{place}/{name}" for place in places for name in [*range(MANY), "late"]}


def test_withdrawn_declarations_leave_the_index_of_uris():
    fleet = connected(FEW)
    index = fleet.hub.node.declarations.sender._by_uri
    assert len(index) > 0
    fleet.unsubscribe()
    fleet.unpublish()
    fleet.settle()
    assert len(index) == 0


@pytest.mark.slow
def test_devices_that_gain_rights_together_do_not_wait_for_a_timer_in_turn():
    fleet = connected(FEW)
    sender = fleet.hub.node.declarations.sender
    assert sender.due(fleet.net.now) > fleet.net.now
    fleet.hub.node.admit(
        [device(name, [f"/plant/{name}/*", "/hall/*"], [f"/commands/{name}/*"]) for name in fleet.names]
    )
    assert sender.due(fleet.net.now) == fleet.net.now
