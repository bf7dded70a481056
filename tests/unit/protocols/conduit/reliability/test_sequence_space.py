import pytest

from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace

BITS = [pytest.param(7, id="7"), pytest.param(14, id="14"), pytest.param(28, id="28")]


@pytest.mark.parametrize("bits", BITS)
def test_sequence_distance_is_correct_across_wraparound(bits):
    numbers = SequenceSpace(bits)
    assert numbers.distance(2, numbers.mask - 1) == 4
    assert numbers.distance(numbers.mask - 1, 2) == -4
    assert numbers.distance(5, 5) == 0


@pytest.mark.parametrize("bits", BITS)
def test_maximum_distance_is_half_the_sequence_space(bits):
    numbers = SequenceSpace(bits)
    assert numbers.distance(numbers.half - 1, 0) == numbers.half - 1
    assert numbers.distance(numbers.half, 0) == -numbers.half


def test_wrapped_number_expands_to_the_next_matching_sequence_number():
    numbers = SequenceSpace(7)
    assert numbers.after(3, 1000) == 1027
    assert numbers.after(1000 & 127, 1000) == 1000
