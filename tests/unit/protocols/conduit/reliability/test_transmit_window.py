import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.reliability.transmit_window import TransmitWindow


def test_window_returns_samples_by_sequence_number():
    window = TransmitWindow(100, 10, first=7)
    window.append([b"one", b"three", b"five"])
    assert window.samples(7, 8) == [b"one"]
    assert window.samples(8, 10) == [b"three", b"five"]
    assert (window.base, window.next, window.used, window.unacknowledged) == (7, 10, 12, 3)


def test_acknowledged_samples_free_window_capacity():
    window = TransmitWindow(10, 3, first=0)
    window.append([b"12345", b"123"])
    assert (window.free_bytes, window.free_samples) == (2, 1)
    window.release(1)
    assert (window.free_bytes, window.free_samples) == (7, 2)


def test_acknowledging_all_samples_frees_the_whole_window():
    window = TransmitWindow(10, 3, first=0)
    window.append([b"12345", b"123"])
    window.release(2)
    assert (window.used, window.unacknowledged, window.free_bytes) == (0, 0, 10)


def test_a_growing_window_limits_only_the_unsent_bytes_until_it_is_at_its_maximum():
    window = TransmitWindow(10, 100, first=0, grow_to=25)
    free = []
    for _ in range(2):
        window.append([b"12345"] * 2)
        free.append(window.free_bytes)
        window.mark_sent(window.next)
        free.append(window.free_bytes)
    assert free == [0, 10, 0, 5]


def test_a_datagram_takes_the_samples_that_fit_and_at_least_one():
    window = TransmitWindow(100, 10, first=7)
    window.append([b"123", b"45", b"6789"])
    assert [window.fitting(size) for size in (1, 4, 5, 99)] == [8, 8, 9, 10]


def test_a_full_window_drains_before_it_takes_more():
    window = TransmitWindow(10, 10, first=0)
    window.append([b"12", b"34", b"56"])
    window.draining = True
    window.release(2)
    assert (window.free_samples, window.free_bytes) == (0, 0)
    window.release(3)
    assert (window.free_samples, window.free_bytes) == (10, 10)
    assert not window.draining


@pytest.mark.parametrize(
    ("acknowledged", "free"),
    [pytest.param(0, 0, id="more than that part is left"), pytest.param(1, 8, id="that part is left")],
)
def test_drain_to_sets_when_a_full_window_accepts_samples_again(acknowledged, free):
    window = TransmitWindow(8, 10, first=0, drain_to=0.5)
    window.append([b"1234", b"12", b"34"])
    window.draining = True
    window.release(acknowledged)
    assert window.free_samples == free


@pytest.mark.slow
@given(st.lists(st.tuples(st.lists(st.binary(max_size=7), max_size=5), st.integers(0, 6)), max_size=60))
def test_window_contents_match_a_list_model(steps):
    window, model = TransmitWindow(24, 6, first=120), []
    for samples, released in steps:
        for sample in samples:
            if window.free_samples and window.free_bytes >= len(sample):
                window.append([sample])
                model.append(sample)
        done = min(released, window.unacknowledged)
        window.release(window.base + done)
        del model[:done]
        assert window.samples(window.base, window.next) == model
        assert window.used == sum(map(len, model))


@pytest.mark.parametrize(("nbytes", "count", "used"), [(0, 0, 0), (2, 0, 0), (3, 1, 3), (7, 2, 5), (8, 3, 8)])
def test_append_adds_the_samples_within_a_byte_limit(nbytes, count, used):
    window, samples = TransmitWindow(100, 10, first=0), [b"123", b"45", b"678"]
    window.append([b"0"])
    assert window.append(samples, nbytes) == count
    assert (window.samples(1, 10), window.next, window.waiting) == (samples[:count], 1 + count, 1 + used)
