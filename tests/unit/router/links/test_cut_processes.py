"""What happens to processes during a cut is known on the other side afterwards."""

from itertools import permutations

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.skal import ALARM_PROCESS_CRASHED, ALARM_RECIPIENT_STALLED, ALARM_STALLED
from forebay.router import crash_log, processes
from forebay.router.crash_log import CrashLog
from forebay.router.links.neighbors import REPEATS_PER_TICK
from unit.router.links.mesh import DOWN, FORGOTTEN, SUSPECT, FakeProcess, Mesh

PAIR = (0, 1)
TRIANGLE = [(0, 1), (0, 2), (1, 2)]
cuts = pytest.mark.parametrize("seconds", [SUSPECT, DOWN, FORGOTTEN])


@cuts
@pytest.mark.parametrize("domains", ["xx", "xy"])
@pytest.mark.parametrize("restarted", [None, 0, 1])
def test_crash_during_a_cut_is_reported_once_afterwards(seconds, domains, restarted):
    mesh = Mesh(domains, PAIR)
    FakeProcess(mesh.nodes[0], "earlier").crash()
    mesh.wait(1.0)
    mesh.links[PAIR].here.beat()
    mesh.links[PAIR].there.beat()
    mesh.wait(0.0)
    mesh.cut(seconds, PAIR)
    if restarted is not None:
        mesh.restart(restarted)
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.connect(PAIR)
    assert watcher.crashes == ["victim"]
    mesh.cut(seconds, PAIR)
    mesh.connect(PAIR)
    assert watcher.crashes == ["victim"]


def test_crash_notice_that_a_failing_link_did_not_deliver_is_repeated():
    mesh = Mesh("xy", PAIR)
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.advance(1.0)
    mesh.links[PAIR].here.heard(mesh.nodes[0].clock.monotonic())
    mesh.cut(DOWN, PAIR)
    mesh.connect(PAIR)
    assert watcher.crashes == ["victim"]


def test_crashes_cross_a_link_that_returns_at_another_replica():
    mesh = Mesh("xyy", (0, 1), (1, 2))
    watchers = [FakeProcess(mesh.nodes[index], "watcher") for index in (0, 1)]
    mesh.cut(DOWN, (0, 1))
    FakeProcess(mesh.nodes[0], "east").crash()
    FakeProcess(mesh.nodes[1], "west").crash()
    mesh.wait(DOWN)
    mesh.connect((0, 2))
    assert [each.crashes for each in watchers] == [["east", "west"], ["west", "east"]]


def test_new_link_gets_no_earlier_crashes():
    mesh = Mesh("xy")
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.connect(PAIR)
    assert watcher.crashes == []


@pytest.mark.parametrize("domains", ["xx", "xy"])
@pytest.mark.parametrize("is_restarted", [False, True])
def test_process_that_starts_after_a_crash_gets_no_late_notice(domains, is_restarted):
    mesh = Mesh(domains, PAIR)
    mesh.cut(DOWN, PAIR)
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.wait(1.0)
    if is_restarted:
        mesh.restart(1)
    newcomer = FakeProcess(mesh.nodes[1], "newcomer")
    mesh.connect(PAIR)
    assert newcomer.crashes == []


def test_process_that_moves_across_a_cut_hears_of_a_crash_once():
    mesh = Mesh("xx", PAIR)
    watcher = FakeProcess(mesh.nodes[0], "watcher")
    mesh.cut(DOWN, PAIR)
    FakeProcess(mesh.nodes[0], "victim").crash()
    assert watcher.crashes == ["victim"]
    mesh.wait(1.0)
    watcher.attach(mesh.nodes[1])
    mesh.connect(PAIR)
    assert watcher.crashes == ["victim"]


def test_process_that_replaces_its_connection_still_gets_a_late_notice():
    mesh = Mesh("xy", PAIR)
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    mesh.cut(DOWN, PAIR)
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.wait(1.0)
    watcher.attach(mesh.nodes[1])
    mesh.connect(PAIR)
    assert watcher.crashes == ["victim"]


@pytest.mark.parametrize("is_passed_on_at_once", [False, True])
def test_late_notice_keeps_its_age_through_another_domain(is_passed_on_at_once):
    mesh = Mesh("xyz", (0, 1), (1, 2))
    watcher = FakeProcess(mesh.nodes[2], "watcher")
    mesh.cut(DOWN, (0, 1), (1, 2))
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.wait(1.0)
    newcomer = FakeProcess(mesh.nodes[2], "newcomer")
    for pair in [(1, 2), (0, 1)] if is_passed_on_at_once else [(0, 1), (1, 2)]:
        mesh.wait(1.0)
        mesh.connect(pair)
    assert (watcher.crashes, newcomer.crashes) == (["victim"], [])


def test_domain_that_is_linked_after_a_crash_gets_no_late_notice():
    mesh = Mesh("xyz", (0, 1))
    watcher = FakeProcess(mesh.nodes[2], "watcher")
    mesh.cut(DOWN, (0, 1))
    FakeProcess(mesh.nodes[0], "victim").crash()
    mesh.wait(1.0)
    mesh.connect((1, 2), (0, 1))
    assert watcher.crashes == []


@pytest.mark.parametrize("is_cut_again", [False, True])
def test_many_missed_crashes_arrive_in_small_batches(is_cut_again):
    mesh = Mesh("xy", PAIR)
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    mesh.cut(DOWN, PAIR)
    names = [f"p{number}" for number in range(REPEATS_PER_TICK + 1)]
    for name in names:
        FakeProcess(mesh.nodes[0], name).crash()
    mesh.wait(1.0)
    mesh.connect(PAIR)
    assert watcher.crashes == names[:-1]
    if is_cut_again:
        mesh.cut(DOWN, PAIR)
        mesh.connect(PAIR)
    mesh.wait(0.1)
    assert watcher.crashes == names


def test_notice_with_the_highest_age_can_be_repeated():
    record = CrashLog().add(pb.Obituary(late=True, age_ms=2**64 - 1), 0.0)
    assert record.late_notice(DOWN).age_ms > FORGOTTEN * 1000


@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("index", [0, 1])
def test_another_domain_cannot_declare_a_running_thread_crashed(is_late, index):
    mesh = Mesh("xxy", (0, 1), (1, 2))
    process = FakeProcess(mesh.nodes[index], "p")
    watcher = FakeProcess(mesh.nodes[1], "watcher")
    mesh.settle()
    forged = pb.Obituary(id="forged", process="p", threads=["p@x"], late=is_late, since_ms=2**63)
    mesh.nodes[2].switch.obituary(forged, None)
    mesh.settle()
    assert process.crashes == watcher.crashes == []


def test_crash_is_reported_although_another_domain_sends_its_notice_first():
    mesh = Mesh("xxy", *TRIANGLE)
    watcher, victim = FakeProcess(mesh.nodes[1], "watcher"), FakeProcess(mesh.nodes[0], "victim")
    mesh.settle()
    victim.crash()
    for pair in [(0, 2), (1, 2), (0, 1)]:
        mesh.links[pair].pump()
    assert watcher.crashes == ["victim"]


@pytest.mark.parametrize(("domains", "index"), [("xx", 0), ("xx", 1), ("xy", 0)])
def test_late_crash_notice_leaves_out_a_thread_that_runs_again(domains, index):
    mesh = Mesh(domains, PAIR)
    watcher, victim = FakeProcess(mesh.nodes[1], "watcher"), FakeProcess(mesh.nodes[0], "victim")
    mesh.cut(DOWN, PAIR)
    victim.crash()
    victim.attach(mesh.nodes[index])
    mesh.connect(PAIR)
    assert watcher.crashes == []


def test_late_crash_notice_is_passed_on_by_a_router_that_still_lists_the_thread():
    mesh = Mesh("xxxy", *TRIANGLE, (2, 3))
    watcher, victim = FakeProcess(mesh.nodes[3], "watcher"), FakeProcess(mesh.nodes[0], "victim")
    mesh.cut(DOWN, (2, 3))
    mesh.cut(SUSPECT, (0, 2))
    victim.crash()
    mesh.settle()
    mesh.connect((2, 3))
    assert watcher.crashes == ["victim"]


def test_return_of_a_process_ends_only_the_alarm_of_its_earlier_crash():
    mesh = Mesh("xxx", *TRIANGLE)
    process = FakeProcess(mesh.nodes[0], "p")
    mesh.cut(DOWN, *TRIANGLE)
    process.crash()
    mesh.wait(1.0)
    FakeProcess(mesh.nodes[1], "p").leave()
    process = FakeProcess(mesh.nodes[2], "p")
    mesh.wait(1.0)
    process.crash()
    mesh.wait(1.0)
    mesh.connect(*TRIANGLE)
    assert mesh.alarms == [[(ALARM_PROCESS_CRASHED, "p@x")]] * 3


@pytest.mark.parametrize(("limit", "value"), [("MAX_NOTICES", 2), ("MAX_BYTES", 250)])
def test_only_the_latest_crash_notices_are_kept(monkeypatch, limit, value):
    monkeypatch.setattr(crash_log, limit, value)
    log = CrashLog()
    for name in "abc":
        log.add(pb.Obituary(id=name, reason="x" * 100), 0.0)
    assert [each.late_notice(0.0).id for each in log.since(0.0)] == ["b", "c"]
    assert len(log.arrivals) == min(3, crash_log.MAX_NOTICES)


@cuts
@pytest.mark.parametrize("is_noticed_late", [False, True])
@pytest.mark.parametrize("leaves", [False, True])
def test_process_that_fails_over_during_a_cut_keeps_no_crash_alarm(seconds, is_noticed_late, leaves):
    mesh = Mesh("xx", PAIR)
    process = FakeProcess(mesh.nodes[0], "p")
    first = process.attachment
    mesh.cut(seconds, PAIR)
    steps = [lambda: first.lost("no heartbeat"), lambda: process.attach(mesh.nodes[1])]
    for step in reversed(steps) if is_noticed_late else steps:
        step()
        mesh.wait(1.0)
    if leaves:
        process.leave()
    mesh.connect(PAIR)
    assert mesh.alarms == [[], []]


@pytest.mark.parametrize("has_left", [False, True])
def test_crash_alarm_stays_if_its_namesake_attached_before_the_crash(has_left):
    mesh = Mesh("xx", PAIR)
    mesh.cut(DOWN, PAIR)
    namesake = FakeProcess(mesh.nodes[1], "p", "other")
    if has_left:
        namesake.attach(mesh.nodes[1])
        namesake.leave()
    mesh.wait(1.0)
    FakeProcess(mesh.nodes[0], "p").crash()
    mesh.connect(PAIR)
    assert mesh.alarms == [[(ALARM_PROCESS_CRASHED, "p@x")]] * 2


def test_crash_at_a_router_whose_clock_is_behind_raises_its_alarm():
    mesh = Mesh("xx", PAIR)
    mesh.nodes[1].clock.offset -= 60.0
    FakeProcess(mesh.nodes[0], "p").leave()
    mesh.wait(1.0)
    FakeProcess(mesh.nodes[1], "p").crash()
    mesh.settle()
    assert mesh.alarms == [[(ALARM_PROCESS_CRASHED, "p@x")]] * 2


def test_restart_beyond_a_cut_ends_the_crash_alarm_of_a_router_whose_clock_is_ahead():
    mesh = Mesh("xx", PAIR)
    mesh.nodes[0].clock.offset += 60.0
    mesh.cut(DOWN, PAIR)
    FakeProcess(mesh.nodes[0], "p").crash()
    mesh.wait(1.0)
    FakeProcess(mesh.nodes[1], "p")
    mesh.connect(PAIR)
    assert mesh.alarms == [[], []]


def test_only_the_latest_processes_are_remembered(monkeypatch):
    monkeypatch.setattr(processes, "MAX_REMEMBERED_PROCESSES", 2)
    [node] = Mesh("x").nodes
    for name in "abc":
        FakeProcess(node, name).leave()
    alarms = [pb.Alarm(name=ALARM_PROCESS_CRASHED, origin=f"{name}@x") for name in "abc"]
    assert [node.processes.has_returned(alarm, 0) for alarm in alarms] == [False, True, True]


@pytest.mark.quick("((1, 2), (0, 1), (0, 2))-1.0")
@cuts
@pytest.mark.parametrize("order", list(permutations(TRIANGLE)), ids=str)
def test_thread_that_moves_during_a_cut_is_known_everywhere_and_has_not_crashed(seconds, order):
    mesh = Mesh("xxx", *TRIANGLE)
    process = FakeProcess(mesh.nodes[1], "p")
    first = process.attachment
    mesh.settle()
    mesh.cut(seconds, *TRIANGLE)
    process.attach(mesh.nodes[0])
    mesh.connect(*order)
    assert first.over
    assert process.has_thread
    assert [node.switch.registry.entries["p"].router for node in mesh.nodes] == ["r0"] * 3
    assert (process.crashes, mesh.alarms) == ([], [[], [], []])


def test_thread_that_moves_to_a_router_whose_clock_is_behind_wins_when_it_attaches_again():
    mesh = Mesh("xx", PAIR)
    mesh.nodes[1].clock.offset -= 3600.0
    process = FakeProcess(mesh.nodes[0], "p")
    mesh.cut(DOWN, PAIR)
    process.attach(mesh.nodes[1])
    mesh.connect(PAIR)
    assert process.attachment.over
    process.attach(mesh.nodes[1])
    mesh.settle()
    assert [node.switch.registry.entries["p"].router for node in mesh.nodes] == ["r1"] * 2


def test_younger_thread_loses_its_name_after_moving_to_a_router_that_knows_both():
    mesh = Mesh("xxx", (0, 2), (1, 2))
    older = FakeProcess(mesh.nodes[0], "older", "t")
    mesh.wait(1.0)
    younger = FakeProcess(mesh.nodes[1], "younger", "t")
    mesh.wait(1.0)
    younger.attach(mesh.nodes[2])
    mesh.settle()
    assert (older.has_thread, younger.has_thread) == (True, False)


def test_name_is_free_when_a_thread_ends_after_leaving_an_unreachable_router():
    mesh = Mesh("xx", PAIR)
    process = FakeProcess(mesh.nodes[0], "p")
    mesh.settle()
    mesh.cut(SUSPECT, PAIR)
    process.attach(mesh.nodes[1])
    process.leave()
    assert FakeProcess(mesh.nodes[1], "p").has_thread


@pytest.mark.parametrize("name", [ALARM_STALLED, ALARM_RECIPIENT_STALLED])
def test_stall_at_a_router_that_restarts_during_a_cut_ends_everywhere(name):
    mesh = Mesh("xx", PAIR)
    mesh.nodes[0].switch.alarms.raise_(name, "p@x", pb.SEVERITY_WARNING, "", auto_off=True)
    mesh.settle()
    mesh.restart(0)
    mesh.connect(PAIR)
    assert mesh.alarms == [[], []]


def test_alarm_that_a_thread_clears_after_a_failover_during_a_cut_ends_everywhere():
    mesh = Mesh("xx", PAIR)
    process = FakeProcess(mesh.nodes[0], "p")
    mesh.cut(DOWN, PAIR)
    process.set_alarm("water", True)
    mesh.wait(1.0)
    process.attach(mesh.nodes[1])
    process.set_alarm("water", False)
    mesh.connect(PAIR)
    assert mesh.alarms == [[], []]


def test_alarm_that_is_repeated_after_its_end_beyond_a_cut_stays():
    mesh = Mesh("xx", PAIR)
    process = FakeProcess(mesh.nodes[0], "p")
    process.set_alarm("water", True)
    mesh.settle()
    mesh.cut(DOWN, PAIR)
    mesh.nodes[1].switch.alarms.clear("water", "p@x")
    mesh.wait(1.0)
    process.set_alarm("water", True)
    mesh.connect(PAIR)
    assert mesh.alarms == [[("water", "p@x")]] * 2


def test_repeated_alarm_can_be_cleared_at_a_router_whose_clock_is_behind():
    mesh = Mesh("xx", PAIR)
    mesh.nodes[1].clock.offset -= 5.0
    process = FakeProcess(mesh.nodes[0], "p")
    for _ in range(2):
        process.set_alarm("water", True)
        mesh.wait(1.0)
    mesh.nodes[1].switch.alarms.clear("water", "p@x")
    mesh.settle()
    assert mesh.alarms == [[], []]


def test_alarm_can_be_raised_after_a_failover_to_a_router_whose_clock_is_behind():
    mesh = Mesh("xx", PAIR)
    mesh.nodes[1].clock.offset -= 5.0
    process = FakeProcess(mesh.nodes[0], "p")
    process.set_alarm("water", False)
    mesh.wait(1.0)
    process.attach(mesh.nodes[1])
    process.set_alarm("water", True)
    mesh.settle()
    assert mesh.alarms == [[("water", "p@x")]] * 2


def test_clock_of_another_domain_does_not_affect_alarms():
    mesh = Mesh("xy", PAIR)
    node = mesh.nodes[0]
    [neighbor] = node.neighbors
    neighbor.clock_lead_ms = 2**64 - 1
    node.switch.alarms.raise_("water", "p@x", pb.SEVERITY_WARNING, "")
    [alarm] = node.switch.alarms.raised()
    assert alarm.revision == alarm.time.ToMilliseconds()
