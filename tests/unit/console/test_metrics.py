"""Counters become rates, and unknown periods interrupt a chart's line."""

from forebay.console.metrics import History, Metric

METRICS = (Metric("in", "In", unit="rate"), Metric("depth", "Depth"))


def test_a_rate_needs_two_samples():
    history = History(METRICS)
    assert history.record(100, {"in": 50, "depth": 7}) == {"depth": 7}
    assert history.record(102, {"in": 60, "depth": 8}) == {"in": 5, "depth": 8}


def test_a_restart_gives_no_negative_rate():
    history = History(METRICS)
    history.record(100, {"in": 50})
    assert history.record(102, {"in": 3}) == {}
    assert history.record(104, {"in": 5}) == {"in": 1}


def test_gap_in_samples_interrupts_the_chart_lines():
    history = History(METRICS)
    for time in (100, 102, 160):
        history.record(time, {"in": time, "depth": 1})
    assert history.tracks["5m"].series([0, 1]) == [[100, 102, 159, 160], [None, 1, None, None], [1, 1, None, 1]]


def test_metric_history_keeps_a_bounded_number_of_points():
    history = History(METRICS)
    for time in range(0, 8000, 2):
        history.record(time, {"in": 3 * time})
    assert [len(track) for track in history.tracks.values()] == [151, 120]
    assert set(history.tracks["1h"].series([0])[1][1:]) == {3}


def test_a_clock_that_is_set_back_starts_a_new_history():
    history = History(METRICS)
    for time, count in ((1000, 0), (1002, 2), (10, 4)):
        history.record(time, {"in": count})
    assert history.record(12, {"in": 14}) == {"in": 5}


def test_a_poll_that_was_put_off_leaves_no_gap():
    history = History(METRICS)
    history.record(100, {"in": 0})
    assert history.record(152, {"in": 104}, rested=50) == {"in": 2}
    assert [track.series([0]) for track in history.tracks.values()] == [[[100, 152], [None, 2]]] * 2
    assert history.record(204, {"in": 208}) == {}
