from dataclasses import replace

import pytest

from forebay.common.errors import InvalidArgumentError, ResourceExhaustedError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.processes import ProcessTable
from unit.router.switches import make_switch, parcel


@pytest.fixture
def switch():
    return make_switch(heartbeat=1.0, max_processes=3)


@pytest.fixture
def processes(switch):
    return ProcessTable(switch)


def attach(processes, name="p", incarnation=1, principals=(), threads=()):
    attachment = processes.attach(pb.Hello(process=name, incarnation=incarnation), principals)
    attachment.handle(pb.AttachRequest(births=[pb.Birth(name=each, incarnation=5) for each in threads]))
    return attachment


def tick(processes, times=1, seconds=1.0):
    for _ in range(times):
        processes._switch.clock.advance(seconds)
        processes.tick()


def test_a_process_that_is_silent_for_three_heartbeats_has_crashed(switch, processes):
    silent, other = attach(processes, threads=["b"]), attach(processes, "q", 2)
    for _ in range(3):
        tick(processes)
        other.handle(pb.AttachRequest())
    assert not silent.over
    tick(processes)
    assert silent.over
    assert not other.over
    [obituary] = other.take().freight.obituaries
    assert (obituary.process, list(obituary.threads), obituary.reason) == ("p", ["b@x"], "no heartbeat")
    assert len(switch.registry) == 0


def test_router_stall_does_not_count_as_missed_process_heartbeats(processes):
    attachment = attach(processes)
    tick(processes, seconds=60.0)
    assert not attachment.over
    tick(processes, 3)
    assert attachment.over


def heartbeats(processes, attachment, seconds):
    """Run the router's ticks, and return the responses to a silent process."""
    responses = []
    for _ in range(round(seconds / 0.125)):
        tick(processes, seconds=0.125)
        responses += iter(attachment.take, None)
    return responses


def test_an_idle_process_gets_a_heartbeat_in_every_interval(processes):
    attachment = attach(processes)
    assert all(heartbeats(processes, attachment, 1.0) for _ in range(3))


def test_no_heartbeats_are_sent_while_other_traffic_flows(processes):
    attachment = attach(processes)
    for _ in range(4):
        attachment.register("b", 1, pb.REGISTRATION_STATE_REGISTERED)
        attachment.take()
        assert not heartbeats(processes, attachment, 0.5)


def test_a_shorter_heartbeat_applies_once_the_process_confirms_it(switch, processes):
    attachment = attach(processes)
    switch.configure(replace(switch.settings, heartbeat=0.125, missed=4))
    first, *_ = heartbeats(processes, attachment, 2.0)
    assert (first.welcome.heartbeat_ms, first.welcome.missed_heartbeats) == (125, 4)
    assert not attachment.over
    attachment.handle(pb.AttachRequest(heartbeat_ms=125))
    heartbeats(processes, attachment, 0.75)
    assert attachment.over


def test_old_heartbeat_interval_applies_until_a_longer_one_is_confirmed(switch, processes):
    attachment = attach(processes)
    switch.configure(replace(switch.settings, heartbeat=60.0))
    assert all(heartbeats(processes, attachment, 1.0) for _ in range(3))


def test_announcing_a_large_request_extends_the_heartbeat_deadline(processes):
    attachment = attach(processes)
    attachment.handle(pb.AttachRequest(next_bytes=160_000))
    tick(processes, 13)
    assert not attachment.over
    tick(processes)
    assert attachment.over


def test_messages_wait_for_a_process_that_has_lost_its_connection():
    switch = make_switch(grace=2.0)
    processes = ProcessTable(switch)
    attach(processes, threads=["b", "c"]).lost("link closed")
    switch.parcels([parcel("b@x"), parcel("c@x", count=2), parcel("never@x", count=4)], None)
    assert switch.dropped == {"skal-drop-no-recipient": 4}
    assert len(attach(processes, threads=["b"]).take().freight.parcels) == 1
    switch.clock.advance(2.0)
    switch.tick()
    assert switch.dropped == {"skal-drop-no-recipient": 6}


@pytest.mark.quick("count", "recipient")
@pytest.mark.parametrize(
    ("invalid", "notice"),
    [
        ({"messages": bytes(16 << 20)}, "skal-drop-too-large"),
        ({"count": 2**32 - 1}, "skal-drop-unreadable"),
        ({"recipient": "b" * 100_000}, "skal-drop-unreadable"),
    ],
    ids=["size", "count", "recipient"],
)
def test_oversized_or_malformed_parcel_is_rejected_at_the_first_router(switch, processes, invalid, notice):
    sender, recipient = attach(processes, threads=["a"]), attach(processes, "q", 2, threads=["b"])
    sender.handle(pb.AttachRequest(freight=pb.Freight(parcels=[parcel(**invalid), parcel(first=2)])))
    [receipt] = sender.take().freight.receipts
    assert (receipt.outcome, receipt.notice) == (pb.OUTCOME_NO_RECIPIENT, notice)
    assert [each.first for each in recipient.take().freight.parcels] == [2]
    assert [alarm.name for alarm in switch.alarms.raised()] == ["skal-protocol-bad-parcel"]


def test_reattached_process_receives_its_queued_parcels(switch, processes):
    former = attach(processes, threads=["b"])
    switch.parcels([parcel()], None)
    latest = attach(processes)
    assert former.over
    assert len(latest.take().freight.parcels) == 1
    assert len(switch.registry) == 0
    processes.detach(former)
    latest.handle(pb.AttachRequest(births=[pb.Birth(name="b", incarnation=5)]))
    assert len(switch.registry) == 1
    assert switch.alarms.raised() == []


def test_different_principal_cannot_replace_an_attachment(processes):
    former = attach(processes, principals=["one"])
    attach(processes, principals=["two"])
    assert not former.over


def test_process_limit_refuses_attachments_until_one_detaches(processes):
    attached = [attach(processes, incarnation=number) for number in range(3)]
    with pytest.raises(ResourceExhaustedError, match="3 processes are attached"):
        attach(processes, incarnation=9)
    processes.detach(attached[0])
    attach(processes, incarnation=9)
    assert len(processes) == len(list(processes)) == 3


def test_empty_process_name_is_rejected(processes):
    with pytest.raises(InvalidArgumentError, match="invalid process name"):
        attach(processes, name="")


def test_thread_with_the_same_incarnation_moves_to_the_new_attachment(switch, processes):
    attach(processes, threads=["b"])
    moved = attach(processes, "q", 2, threads=["b"])
    assert switch.registry.entries["b"].output_queue is moved.output_queue


def test_evicted_thread_is_notified_that_its_name_is_taken(switch, processes):
    attachment = attach(processes, threads=["b"])
    attachment.take()
    attachment.evict("b", "an older one is at another router")
    [registration] = attachment.take().registrations
    assert (registration.name, registration.incarnation, registration.state) == ("b", 5, pb.REGISTRATION_STATE_TAKEN)
    assert len(switch.registry) == 0


def test_eviction_looks_at_no_other_process(switch, processes):
    moved, other = attach(processes, threads=["b"]), attach(processes, "q", 2)
    del other.output_queue  # A search through all processes would fail.

    processes.evict(switch.registry.entries["b"], None)

    assert (moved.over, other.over) == (True, False)


def test_alarm_with_an_unknown_origin_is_attributed_to_the_process(switch, processes):
    attachment = attach(processes, threads=["b"])
    alarms = [pb.Alarm(name="n", on=True, origin=origin) for origin in ("b@x", "z@x")]
    attachment.handle(pb.AttachRequest(alarms=alarms))
    assert [alarm.origin for alarm in switch.alarms.raised()] == ["b@x", "p@x"]


def test_deregistration_and_clean_detach_remove_threads_without_an_alarm(switch, processes):
    attachment = attach(processes, threads=["b", "c"])
    attachment.handle(pb.AttachRequest(deaths=["b", "z"]))
    assert list(switch.registry.entries) == ["c"]
    attachment.handle(pb.AttachRequest(leaving=True))
    assert attachment.left
    assert len(switch.registry) == 0
    attachment.lost("link closed")
    assert switch.alarms.raised() == []


def test_group_joins_over_the_limit_or_with_reserved_names_are_refused():
    switch = make_switch(max_groups=2)
    attachment = attach(ProcessTable(switch), threads=["b"])

    def update_groups(*groups, leave=False):
        memberships = [pb.Membership(thread="b", group=group, leave=leave) for group in groups]
        attachment.handle(pb.AttachRequest(memberships=memberships))

    update_groups("g", "skal-trace", "h", "i")
    assert sorted(switch.groups.here()) == ["g", "h"]
    assert [alarm.name for alarm in switch.alarms.raised()] == ["skal-protocol-bad-group"]
    update_groups("g", leave=True)
    update_groups("i")
    assert sorted(switch.groups.here()) == ["h", "i"]
    attachment.handle(pb.AttachRequest(deaths=["b"], births=[]))
    attachment.handle(pb.AttachRequest(births=[pb.Birth(name="b", incarnation=6)]))
    update_groups("g", "h")
    assert sorted(switch.groups.here()) == ["g", "h"]


def test_alarms_with_invalid_names_are_ignored_and_comments_truncated(switch, processes):
    attachment = attach(processes, threads=["b"])
    alarms = [pb.Alarm(name=name, on=True, origin="b@x", comment="x" * 2000) for name in ("", "n", "n" * 256)]
    attachment.handle(pb.AttachRequest(alarms=alarms))
    [alarm] = switch.alarms.raised()
    assert (alarm.name, len(alarm.comment)) == ("n", 1000)
