"""Bulk encoding and decoding of samples matches the per-message code."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.header import S
from forebay.protocols.conduit.wire.messages import Data, Scout
from forebay.protocols.conduit.wire.samples import encode_samples, read_samples

LONG_MASK = (1 << 28) - 1
IDS = st.one_of(st.integers(-70, 70), st.integers(-(1 << 63), (1 << 63) - 1))
NUMBERS = st.one_of(
    st.integers(0, 300), st.integers(0, (1 << 28) - 1), st.sampled_from([127, 128, 16383, 16384, 2097152])
)
PAYLOADS = st.one_of(st.binary(max_size=20), st.sampled_from([bytes(127), bytes(128), bytes(16383), bytes(16384)]))
SAMPLES = st.builds(Data, st.just(2), st.booleans(), st.booleans(), NUMBERS, IDS, st.none() | IDS, PAYLOADS)


def encoded(samples: list[Data]) -> bytes:
    out = bytearray.fromhex("b3")
    for sample in samples:
        encode(out, sample)
    return bytes(out)


@pytest.mark.slow
@given(st.lists(SAMPLES, max_size=6))
def test_samples_round_trip_through_encode_and_decode(samples: list[Data]):
    assert decode(encoded(samples), 28) == (samples, None)


def reference_decode(data: bytes, numbers: int) -> tuple[list[Data], int]:
    """Decode leading samples that have no second ID, naively. Return them and the offset where decoding stopped."""
    samples, at = [], 0
    while at < len(data) and data[at] & 0x9F == 7:
        fields, next = [], at + 1
        for _ in range(3):
            end = next
            while data[end : end + 1] > b"\x7f":
                end += 1
            septets = data[next : end + 1]
            if not septets or septets[-1] > 0x7F or (len(septets) > 1 and not septets[-1]):
                return samples, at
            fields.append(sum((septet & 0x7F) << 7 * offset for offset, septet in enumerate(septets)))
            next = end + 1
        number, wire_id, length = fields
        if number >= numbers or wire_id >= 1 << 64 or next + length > len(data):
            return samples, at
        rid, flags = ~(wire_id // 2) if wire_id % 2 else wire_id // 2, data[at]
        samples.append(Data(0, bool(flags & 0x40), bool(flags & S), number, rid, None, data[next : next + length]))
        at = next + length
    return samples, at


@pytest.mark.slow
@given(st.lists(SAMPLES, max_size=3), st.integers(0, 40), st.binary(max_size=3), st.sampled_from([14, 28]))
def test_corrupted_samples_are_decoded_up_to_the_first_error(
    samples: list[Data], offset: int, damage: bytes, bits: int
):
    data = bytearray(encoded(samples)[1:])
    data[offset : offset + len(damage)] = damage
    expected, end = reference_decode(bytes(data), 1 << bits)
    messages, malformed = decode(data, bits)
    assert messages[: len(expected)] == expected
    if end == len(data):
        assert malformed is None
    elif data[end] & 0x9F == 7:
        assert malformed is not None
        assert malformed.offset == end


@pytest.mark.parametrize(
    "number", [0, 127, 128, 16383, 16384, (1 << 21) - 1, 1 << 21, (1 << 28) - 1], ids=lambda number: f"number {number}"
)
def test_bulk_decoder_reads_sequence_numbers_of_every_length(number: int):
    (data,) = encode_samples(number, LONG_MASK, 300, [bytes(200)])
    messages: list = []
    assert read_samples(data * 2, 0, 3, 1 << 28, messages) == 2 * len(data)
    assert messages == [Data(3, True, False, number, 300, None, bytes(200))] * 2


@pytest.mark.parametrize(
    "data",
    [
        pytest.param("670000", id="cut before the length"),
        pytest.param("67", id="cut before the number"),
        pytest.param("6700020535", id="cut within the payload"),
        pytest.param("6780000200", id="padded number"),
        pytest.param("6700800000", id="padded id"),
        pytest.param("670002800000", id="padded length"),
        pytest.param("6780808080010200", id="number of five octets"),
        pytest.param("6780800102" + "00", id="number beyond the limit"),
        pytest.param("6700808001" + "00", id="id of three octets"),
        pytest.param("c700020400", id="second id"),
        pytest.param("0105", id="another message"),
    ],
)
def test_bulk_decoder_leaves_unusual_input_to_the_general_decoder(data: str):
    messages: list = []
    good = bytes.fromhex("670002020135")
    assert read_samples(good + bytes.fromhex(data), 0, 0, 1 << 14, messages) == len(good)
    assert len(messages) == 1


def test_samples_interleaved_with_other_messages_are_decoded():
    assert decode(bytes.fromhex("67000200010567010200"), 14) == (
        [Data(0, True, True, 0, 1, None, b""), Scout(5), Data(0, True, True, 1, 1, None, b"")],
        None,
    )


def test_encode_samples_returns_one_message_per_payload():
    samples = encode_samples(127, LONG_MASK, 1, [b"\x015", b""])
    assert [sample.hex() for sample in samples] == ["477f02020135", "4780010200"]


def test_s_flag_in_the_first_byte_requests_an_acknowledgement():
    sample = bytearray(encode_samples(0, LONG_MASK, 1, [b"\x015"])[0])
    sample[0] |= S
    assert sample.hex() == "670002020135"


def test_unreliable_sample_is_marked_in_its_first_byte():
    assert encode_samples(0, LONG_MASK, ~1, [b"x"], reliable=False) == [bytes.fromhex("0700030178")]


@pytest.mark.parametrize("bits", [7, 14, 28])
@pytest.mark.parametrize("first", [0, 127, (1 << 14) - 5, (1 << 21) - 5, (37 << 14) - 130, (5 << 28) - 200])
@pytest.mark.parametrize("sizes", [[3], [0, 127, 128]], ids=["one size", "mixed sizes"])
def test_bulk_encoder_numbers_samples_across_length_changes_and_wraparound(bits: int, first: int, sizes: list[int]):
    mask, payloads = (1 << bits) - 1, [bytes([at % 256]) * sizes[at % len(sizes)] for at in range(300)]
    samples = [Data(2, True, False, number & mask, 300, None, each) for number, each in enumerate(payloads, first)]
    assert encode_samples(first, mask, 300, payloads, marker=b"\xb3") == [encoded([each]) for each in samples]
