import pytest

from forebay.protocols.conduit.reliability.item_encoder import MESSAGE_ENCODER, SampleEncoder
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.messages import Declare, SubscriberDeclaration, WriteData

NUMBERS = SequenceSpace(14)


@pytest.mark.parametrize("reliable", [True, False], ids=["reliable", "unreliable"])
def test_payloads_are_encoded_with_consecutive_sequence_numbers(reliable):
    encoded = SampleEncoder(300, reliable=reliable).encode((1 << 14) - 1, NUMBERS, [b"a", b"bc"])
    messages, _ = decode(b"".join(encoded), 14)
    assert [(each.number, each.rid, each.reliable, each.payload) for each in messages] == [
        (16383, 300, reliable, b"a"),
        (0, 300, reliable, b"bc"),
    ]


def test_message_encoder_assigns_consecutive_sequence_numbers():
    declare = Declare(2, False, True, 0, (SubscriberDeclaration(1),))
    encoded = MESSAGE_ENCODER.encode(16384 + 200, NUMBERS, [declare, declare])
    messages, _ = decode(b"\xb3" + b"".join(encoded), 14)
    assert messages == [declare._replace(number=200), declare._replace(number=201)]


@pytest.mark.parametrize("size", [0, 1, 127, 128, 1400])
def test_largest_returns_the_worst_case_encoded_size(size):
    encoder, payload = SampleEncoder(5, reliable=True), b"x" * size
    assert encoder.largest([b"", payload], 2) == len(encoder.encode(16383, NUMBERS, [payload])[0])
    message = WriteData(0, True, False, 0, "/a", payload)
    assert MESSAGE_ENCODER.largest([message], 2) == len(MESSAGE_ENCODER.encode(16383, NUMBERS, [message])[0])
