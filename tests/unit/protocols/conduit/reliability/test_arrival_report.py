"""While a subscriber stores samples, their sender learns that they have arrived, and nothing more."""

import pytest

from forebay.protocols.conduit.reliability.receive import ReceiveConduit
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.wire.messages import MAX_HELD_RANGES, AckNack, DiscardAck, SelectiveAck

NUMBERS = SequenceSpace(14)


def report(acknowledged, withheld):
    conduit = ReceiveConduit(NUMBERS, 100, 0.1)
    conduit.acknowledged = acknowledged
    return conduit.arrival_report(withheld)


@pytest.mark.parametrize("number", [10, NUMBERS.mask - 1])
def test_offsets_count_from_the_latest_acknowledgement(number):
    withheld = SelectiveAck(0, number + 5 & NUMBERS.mask, paused=True, announced=9, held=((2, 4),))
    assert report(SelectiveAck(0, number), withheld) == SelectiveAck(0, number, True, 14, ((0, 5), (7, 9)))


def test_discards_of_the_latest_acknowledgement_are_repeated():
    latest = DiscardAck(AckNack(0, 10), ((-3, -1),), is_loss=True)
    assert report(latest, SelectiveAck(0, 12)) == latest._replace(ack=SelectiveAck(0, 10, held=((0, 2),)))


def test_report_has_no_more_ranges_than_the_wire_allows():
    held = tuple((2 * each + 1, 2 * each + 2) for each in range(MAX_HELD_RANGES))
    assert len(report(SelectiveAck(0, 10), SelectiveAck(0, 12, held=held)).held) == MAX_HELD_RANGES


@pytest.mark.parametrize("latest", [None, SelectiveAck(0, 13)])
def test_there_is_no_report_without_an_earlier_acknowledgement(latest):
    assert report(latest, SelectiveAck(0, 12)) is None
