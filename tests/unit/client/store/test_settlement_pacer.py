"""When a consumer pauses to send its settlements, on simulated time."""

from forebay.client.store.settlement_pacer import BURST, SettlementPacer


def requests(durations, pause=0.0):
    """Return the sizes of the requests for handlers that take these times, if each request takes `pause`."""
    pacer, now, buffered, sizes = SettlementPacer(0.005), 0.0, 0, []
    for duration in durations:
        now, buffered = now + duration, buffered + 1
        if now >= pacer.due:
            now += pause
            pacer.sent(buffered, now)
            pacer.paused(pause, now)
            sizes, buffered = [*sizes, buffered], 0
    return sizes


def test_settlements_of_slow_handlers_are_sent_individually():
    assert requests([0.05] * 200) == [1] * 200


def test_settlement_of_a_quick_job_between_slow_ones_is_sent_immediately():
    assert requests([0.0001, 1.0] * 100) == [1] * 200


def test_fast_handlers_keep_batching_although_sending_is_slow():
    assert len(requests([0.00001] * 20_000, pause=0.02)) < BURST + 10


def test_handlers_that_become_slow_soon_send_each_settlement_again():
    sizes = requests([0.00001] * 20_000 + [0.02] * 100)
    assert sizes[-85:] == [1] * 85


def test_fast_handlers_keep_batching_although_the_machine_often_runs_other_programs():
    sizes = requests([0.00001] * 1000 + ([0.00001] * 20 + [0.04]) * 100)
    assert min(sizes[BURST + 2 :]) >= 20


def test_slow_store_does_not_make_fast_handlers_send_each_settlement():
    pacer, now = SettlementPacer(0.005), 0.0
    pacer.sent(256, now)
    for _ in range(100):  # The Store answers each small request with one delivery.
        now += 0.02
        pacer.waited(0.02, now)
        assert pacer.due > now + 0.005
        pacer.sent(1, now)


def test_settlement_after_an_idle_period_is_sent_immediately():
    pacer = SettlementPacer(0.005)
    pacer.sent(256, 0.0)
    pacer.waited(2.0, 2.0)
    assert pacer.due <= 2.0
