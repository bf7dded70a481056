"""The combined state of an installation, and its topology."""

from datetime import timedelta
from itertools import combinations

from forebay.api.spill_usage import SpillUsage
from forebay.console.kinds import KINDS
from forebay.console.kinds.conduit import subscription_item
from forebay.console.kinds.shovel import shovel_item
from forebay.console.kinds.store import tables
from forebay.console.merge import build_snapshot
from forebay.console.model import Item
from forebay.console.source import Pod, Problem, Ref, Resource
from forebay.console.topology import HEIGHT, WIDTH, diagrams
from forebay.pb.conduit.v1.conduit_pb2 import SubscriptionStatus
from forebay.pb.shovel.v1 import shovel_pb2
from forebay.pb.store.v1.store_pb2 import GetStoreResponse
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import SpillBacklog

STORE, HUB, SPILL = Ref("Store", "n", "main"), Ref("Outfeed", "n", "hub"), Ref("Spill", "n", "main")
SHOVEL = Ref("Shovel", "n", "mover")


def running(ref, **fields):
    return Item(ref, Health.OK, "running", **{"data": object(), **fields})


def test_a_spill_has_the_health_that_its_services_report():
    resources = [Resource(SPILL, {}), Resource(HUB, {"spillRef": {"name": "main"}})]
    outage = Problem(SPILL, Health.FAILED, "SpillUnavailable", "Redis is down")

    def health(hub, *problems):
        return build_snapshot(KINDS, resources, [hub], problems).items[SPILL].health

    assert health(running(HUB)) is Health.OK
    assert health(running(HUB), outage) is Health.FAILED
    assert health(Item(HUB, Health.FAILED, "unreachable")) is Health.UNKNOWN


def test_a_spill_names_the_largest_backlogs_of_its_services_and_their_replicas():
    chat, other = Ref("Router", "n", "chat"), Ref("Outfeed", "n", "other")
    backlogs = {
        HUB: [SpillBacklog(f"peer {number}", 100 - number) for number in range(5)],
        chat.part("Router", "1"): [SpillBacklog("thread viewer", 900)],
        other: [SpillBacklog("peer elsewhere", 5000)],
    }
    resources = [Resource(ref, {"spillRef": {"name": "own" if ref == other else "main"}}) for ref in backlogs]
    items = [running(ref, spill_backlogs=each) for ref, each in backlogs.items()]
    snapshot = build_snapshot(KINDS, [Resource(SPILL, {}), *resources], items, [])
    _, largest = KINDS["Spill"].tables(snapshot.items[SPILL], snapshot)
    assert [row[0] for row in largest.rows] == ["thread viewer", "peer 0", "peer 1", "peer 2", "peer 3"]


def test_a_condition_that_repeats_a_live_problem_is_omitted():
    live = Problem(STORE, Health.WARNING, "MirrorsMissing", "not in sync")
    pod = Problem(STORE, Health.FAILED, "Pending", "no volume")
    resource = Resource(STORE, {}, problems=[live._replace(message="not in sync, a while ago"), pod])
    assert build_snapshot(KINDS, [resource], [running(STORE)], [live]).problems == [pod, live]


def test_out_of_sync_replica_is_shown_as_failed():
    pods = [Pod(f"main-store-{n}", "Running", True, 0) for n in range(3)]
    store = running(STORE, data=GetStoreResponse(members=["main-store-1", "main-store-0"]))
    snapshot = build_snapshot(KINDS, [Resource(STORE, {}, pods=pods)], [store], [])
    [table] = tables(snapshot.items[STORE], snapshot)
    assert [(name[-1], role, state.health) for name, role, state in table.rows] == [
        ("1", "primary", Health.OK),
        ("0", "mirror", Health.OK),
        ("2", "mirror", Health.FAILED),
    ]


def test_a_shovel_shows_its_lag_and_a_paused_one_has_no_backlog():
    status = shovel_pb2.GetShovelResponse(state=shovel_pb2.SHOVEL_STATE_RUNNING, lag=timedelta(hours=3), lagging=True)
    assert shovel_item(SHOVEL, status).values["lag"] == 3 * 3600
    assert "backlog" not in shovel_item(SHOVEL, shovel_pb2.GetShovelResponse(state="SHOVEL_STATE_PAUSED")).values


def test_the_rates_of_a_subscription_count_samples_and_not_positions():
    status = SubscriptionStatus(name="all", stored=10, samples=3, acknowledged=1_700_000_000_000_000)
    values = subscription_item(Ref("ConduitNode", "n", "press"), status).values
    assert (values["stored"], values["removed"]) == (10, 7)


def test_a_shovel_is_drawn_from_the_subscription_of_the_pod_that_it_reads():
    pods = [SHOVEL.sibling("ConduitNode", name) for name in ("press", "press:1")]
    items = [running(ref) for pod in pods for ref in (pod, pod.part("Subscription", "all"))]
    source = {"kind": "ConduitNode", "name": "press", "target": "subscription all"}
    items.append(shovel_item(SHOVEL, shovel_pb2.GetShovelResponse(source=source)))
    for replica, name in enumerate(("press:all", "press:1:all")):
        snapshot = build_snapshot(KINDS, [Resource(SHOVEL, {"source": {"conduit": {"replica": replica}}})], items, [])
        [edge] = KINDS["Shovel"].edges(snapshot.items[SHOVEL], snapshot)
        assert edge.source.name == name


def test_topology_shows_the_one_failed_queue_among_a_thousand():
    queues = [running(STORE.sibling("StoreQueue", f"q{n:03}"), owner=STORE, readings={"total": 1}) for n in range(1000)]
    queues[777].health = Health.FAILED
    [diagram] = diagrams(build_snapshot(KINDS, [], [running(STORE), *queues], []), KINDS)
    assert [box.node.label for box in diagram.boxes] == ["main", "q000", "q001", "q002", "q777", "996 more"]
    assert diagram.boxes[-1].node.summary == "996 total"


def test_outfeeds_that_feed_each_other_are_drawn_without_overlap():
    resources = [
        Resource(HUB.sibling("Peerfeed", source + target), {"outfeedRef": {"name": source}, "target": {"name": target}})
        for source in "abc"
        for target in "abc"
        if source != target
    ]
    outfeeds = [running(HUB.sibling("Outfeed", name)) for name in "abc"]
    [diagram] = diagrams(build_snapshot(KINDS, resources, outfeeds, []), KINDS)
    assert (len(diagram.boxes), len(diagram.arrows)) == (9, 12)
    assert all(abs(a.x - b.x) >= WIDTH or abs(a.y - b.y) >= HEIGHT for a, b in combinations(diagram.boxes, 2))


def test_user_without_an_operator_is_ready_while_its_store_responds_and_accepts_it():
    user = Resource(STORE.sibling("StoreUser", "till"), {"storeRef": {"name": "main"}})
    refusal = Problem(user.ref, Health.WARNING, "NotApplied", "no such virtual host")

    def item(store, *problems):
        return build_snapshot(KINDS, [user], [store], problems).items[user.ref]

    assert item(running(STORE)).owner == STORE
    assert item(running(STORE)).health is Health.OK
    assert item(running(STORE), refusal).health is Health.WARNING
    assert item(Item(STORE, Health.FAILED, "unreachable")).health is Health.UNKNOWN


def test_scheduled_backup_without_an_operator_is_a_problem():
    backup = Resource(STORE.sibling("ScheduledBackup", "nightly"), {"targetRef": {"kind": "Store", "name": "main"}})
    [problem] = build_snapshot(KINDS, [backup], [running(STORE)], []).problems
    assert (problem.ref, problem.reason) == (backup.ref, "NotScheduled")


def test_scheduled_backup_that_no_operator_has_seen_keeps_the_remedy_for_a_cluster():
    ref = STORE.sibling("ScheduledBackup", "nightly")
    unseen = Problem(ref, Health.WARNING, "NotSeen", "no operator has reconciled this resource yet")
    assert build_snapshot(KINDS, [Resource(ref, {}, problems=[unseen])], [], []).problems == [unseen]


def test_spill_shows_the_fill_that_its_services_report():
    resources = [Resource(SPILL, {}), Resource(HUB, {"spillRef": {"name": "main"}})]
    snapshot = build_snapshot(KINDS, resources, [running(HUB, spill_usage=SpillUsage(200, 91))], [])
    assert snapshot.items[SPILL].readings["fill"] == 45


def test_topology_counts_one_thing_in_the_singular():
    tracker = running(Ref("Announcer", "n", "main"), readings={"swarms": 1, "peers": 2})
    assert "1 swarm · 2 peers" in repr(diagrams(build_snapshot(KINDS, [], [tracker], []), KINDS))


def test_paused_queue_has_a_box_of_its_own():
    queues = [running(STORE.sibling("StoreQueue", f"q{n}"), owner=STORE, values={"total": 1}) for n in range(9)]
    paused = Item(STORE.sibling("StoreQueue", "z"), Health.IDLE, "paused", owner=STORE)
    [diagram] = diagrams(build_snapshot(KINDS, [], [running(STORE), *queues, paused], []), KINDS)
    assert ("z", "paused") in [(box.node.label, box.node.state) for box in diagram.boxes]
