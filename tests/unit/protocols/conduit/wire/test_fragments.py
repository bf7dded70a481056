import pytest

from forebay.protocols.conduit.wire.fragments import IncompleteSample, Reassembler, split_payload
from forebay.protocols.conduit.wire.messages import Data, Fragment, WriteData
from forebay.protocols.conduit.wire.vle import vle, vle_size
from support.conduit.fragments import BITS, MASK, PAYLOAD, fragments


def marker_size(base: int, total: int) -> int:
    """Return the size of the marker that precedes each fragment."""
    return 1 + vle_size(base) + vle_size(total)


class Channel:
    """A reassembler and the losses that it reported."""

    def __init__(self, limit: int = 1000) -> None:
        self.lost: list[IncompleteSample] = []
        self.reassembler = Reassembler(limit, BITS, self.lost.append)

    def add(self, fragments: list[Fragment]) -> list[Data | WriteData]:
        return [sample for fragment in fragments if (sample := self.reassembler.add(fragment)) is not None]


@pytest.mark.parametrize("room", [1, 99, 100, 125, 249])
def test_fragments_are_reassembled_into_the_original_sample(room: int):
    channel = Channel()
    (sample,) = channel.add(fragments(5, fragment_size=room))
    assert sample == Data(0, True, False, 5 + (249 // room), 1, None, PAYLOAD)
    assert channel.lost == []


def test_all_fragments_except_the_last_have_the_same_size():
    assert [len(part) for part in split_payload(PAYLOAD, 100)] == [100, 100, 50]


def test_sample_addressed_by_uri_is_reassembled():
    parts = [Fragment(0, 2, WriteData(0, True, False, index, "/a", b"xy")) for index in range(2)]
    assert Channel().add(parts) == [WriteData(0, True, False, 1, "/a", b"xyxy")]


def test_reassembly_handles_sequence_number_wraparound():
    (sample,) = Channel().add(fragments(MASK - 1))
    assert (sample.number, sample.payload) == (0, PAYLOAD)


def test_consecutive_fragmented_samples_are_reassembled():
    assert [sample.number for sample in Channel().add(fragments(5) + fragments(8))] == [7, 10]


@pytest.mark.parametrize("missing", [0, 1, 2], ids=["first", "middle", "last"])
def test_missing_fragment_drops_the_sample_and_is_reported_once(missing: int):
    channel, parts = Channel(), fragments(5)
    del parts[missing]
    assert [sample.number for sample in channel.add(parts + fragments(8))] == [10]
    assert [(lost.base, lost.total, lost.received) for lost in channel.lost] == [(5, 3, missing)]


def test_consecutive_incomplete_samples_are_reported_separately():
    channel = Channel()
    assert channel.add(fragments(5)[:2] + fragments(8)[1:] + fragments(11)[1:2]) == []
    assert [lost.base for lost in channel.lost] == [5, 8, 11]


def test_interrupted_reassembly_is_reported_as_one_loss():
    channel = Channel()
    channel.add(fragments(5)[:2])
    channel.reassembler.interrupted()
    assert channel.lost == [IncompleteSample(5, 3, 2, "the remaining fragments did not arrive")]
    channel.reassembler.interrupted()
    assert channel.add(fragments(5)[2:]) == []
    assert len(channel.lost) == 1


def test_interrupted_sample_can_be_reassembled_when_resent():
    channel = Channel()
    channel.add(fragments(5)[:1])
    channel.reassembler.interrupted()
    assert len(channel.add(fragments(5))) == 1


def test_oversized_sample_is_dropped_at_its_first_fragment():
    channel = Channel(limit=200)
    assert channel.add(fragments(5)) == []
    assert channel.lost == [IncompleteSample(5, 3, 0, "the sample exceeds this node's limit of 200 bytes")]


def test_sample_exactly_at_the_size_limit_is_reassembled():
    assert len(Channel(limit=250).add(fragments(5))) == 1


def test_empty_fragments_do_not_count_toward_the_size_limit():
    channel = Channel(limit=200)
    many = [Fragment(0, 9000, Data(0, True, False, index, 1, None, b"")) for index in range(9000)]
    assert [sample.payload for sample in channel.add(many)] == [b""]


@pytest.mark.parametrize("count", [0, 1, MASK + 1])
def test_invalid_fragment_count_is_reported(count: int):
    channel = Channel()
    assert channel.add([Fragment(5, count, Data(0, True, False, 5, 1, None, b"x"))]) == []
    assert channel.lost == [IncompleteSample(5, count, 0, f"invalid fragment count {count}")]


@pytest.mark.parametrize(("size", "count"), [(101, 3), (99, 3), (100, 4)], ids=["larger", "smaller", "another count"])
def test_fragment_inconsistent_with_the_first_is_reported(size: int, count: int):
    channel = Channel()
    wrong = Fragment(5, count, Data(0, True, False, 6, 1, None, bytes(size)))
    assert channel.add([fragments(5)[0], wrong]) == []
    assert channel.lost == [IncompleteSample(5, 3, 1, "fragment 1 is inconsistent with the first fragment")]


@pytest.mark.parametrize("base", [0, 127, 128, 16383])
def test_marker_size_equals_the_encoded_fragment_marker_length(base: int):
    assert marker_size(base, 300) == 1 + len(vle(base)) + 2
