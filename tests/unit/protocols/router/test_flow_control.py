from forebay.protocols.router.flow_control import FlowSettings, Throttle, Waiters

SETTINGS = FlowSettings(repeat=1.0, longest_repeat=4.0, block_limit=60.0)


def test_a_sender_waits_until_every_xoff_is_cancelled():
    throttle = Throttle(SETTINGS)
    throttle.xoff("b@x", 0.0)
    throttle.xoff("c@x", 0.0)
    assert throttle.xon("b@x")
    assert len(throttle) == 1
    assert throttle.blockers == ["c@x"]
    assert throttle.xon("c@x")
    assert len(throttle) == 0


def test_one_xon_cancels_all_xoffs_of_a_recipient():
    throttle = Throttle(SETTINGS)
    for now in range(3):
        throttle.xoff("b@x", float(now))
    assert throttle.xon("b@x")
    assert len(throttle) == 0


def test_xon_from_another_recipient_does_not_unblock_the_sender():
    throttle = Throttle(SETTINGS)
    throttle.xoff("b@x", 0.0)
    assert not throttle.xon("c@x")
    assert len(throttle) == 1


def test_ntf_xon_is_resent_with_backoff_until_xon():
    throttle = Throttle(SETTINGS)
    throttle.xoff("b@x", 0.0)
    repeated, now = [], 0.0
    while (now := throttle.next_due()) < 20.0:
        assert throttle.repeats(now - 0.01) == []
        if throttle.repeats(now):
            repeated.append(now)
    assert repeated == [1.0, 3.0, 7.0, 11.0, 15.0, 19.0]
    throttle.xon("b@x")
    assert throttle.next_due() is None
    assert throttle.repeats(1000.0) == []


def test_second_xoff_does_not_delay_the_ntf_xon_timer():
    throttle = Throttle(SETTINGS)
    throttle.xoff("b@x", 0.0)
    throttle.xoff("b@x", 0.9)
    assert throttle.repeats(1.0) == ["b@x"]


def test_recipient_stops_blocking_the_sender_after_the_block_limit():
    throttle = Throttle(FlowSettings(repeat=100.0, block_limit=5.0))
    throttle.xoff("b@x", 0.0)
    throttle.xoff("c@x", 2.0)
    assert throttle.next_due() == 5.0
    assert throttle.overdue(4.9) == []
    assert throttle.overdue(5.0) == ["b@x"]
    assert throttle.blockers == ["c@x"]


def test_each_blocked_sender_is_released_once():
    waiters = Waiters()
    for sender in ("a@x", "b@x", "a@x", "c@x"):
        waiters.add(sender)
    waiters.discard("b@x")
    waiters.discard("nobody@x")
    assert waiters
    assert waiters.release() == ["a@x", "c@x"]
    assert not waiters
    assert waiters.release() == []


def test_a_receipt_restarts_the_block_limit():
    throttle = Throttle(FlowSettings(block_limit=30.0))
    throttle.xoff("b@x", 0.0)
    throttle.progress("b@x", 25.0)
    assert throttle.overdue(54.0) == []
    assert throttle.overdue(55.0) == ["b@x"]
