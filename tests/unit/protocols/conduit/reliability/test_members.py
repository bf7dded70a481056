from forebay.protocols.conduit.reliability.transmit import ConduitMembers


def test_the_floor_is_the_lowest_acknowledgement():
    members = ConduitMembers()
    members.join(1, 10)
    members.join(2, 10)
    members.acknowledge(1, 15)
    assert members.floor(20) == 10
    members.acknowledge(2, 12)
    assert members.floor(20) == 12


def test_departed_member_no_longer_holds_back_the_ack_floor():
    members = ConduitMembers()
    members.join(1, 10)
    members.join(2, 17)
    members.leave(1)
    assert members.floor(20) == 17
    members.leave(2)
    assert members.floor(20) == 20
    assert len(members) == 0


def test_stale_acknowledgement_is_ignored():
    members = ConduitMembers()
    members.join(1, 10)
    assert members.acknowledge(1, 15)
    assert not members.acknowledge(1, 12)
    assert members.acked(1) == 15


def test_lagging_lists_the_members_with_unacknowledged_samples():
    members = ConduitMembers()
    members.join(1, 10)
    members.join(2, 10)
    members.acknowledge(2, 12)
    assert members.lagging(12) == [1]
    assert members.lagging(10) == []
