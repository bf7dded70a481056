"""Encoding and decoding of every message, both zhe's and Forebay's extensions."""

import pytest

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import conduit_marker
from forebay.protocols.conduit.wire.header import AUTHENTICATED, EXTENSION_IDS, ID_MASK
from forebay.protocols.conduit.wire.messages import (
    Accept,
    AckNack,
    Acknowledgement,
    Close,
    Data,
    Declare,
    Message,
    Open,
    Ping,
    Scout,
    SubscriberDeclaration,
    SubscriptionMode,
    Synch,
)
from unit.protocols.conduit.wire.datagrams import ALL, CAPTURED, EXTENSIONS, OTHERS, datagram

pytestmark = pytest.mark.slow

CONVERSATION = [
    "0105",
    "020401147564702f3233392e3235352e302e313a37343437",
    "ee0101",
    "2f0000",
    "0f01",
    "0f02",
    "b3460001030201",
    "b3ee0101",
    "b32f0000",
    "2301105a2f44108b95114bdcd869f1fe654cb23201147564702f3233392e3235352e302e313a37343437010c020203",
    "24105a2f44108b95114bdcd869f1fe654cb2100b19edaa5413ef47a67972aaff43b0b432010c020203",
    "b3660001030201",
    "b30f01",
    "670002020135",
    "670002020136",
    "670102020136",
    "670102020137",
    "670202020138",
    "670302020139",
    "67040203023130",
    "67050203023131",
    "ee0301",
    "ee0402",
    "ee0503",
    "ee0604",
    "05105a2f44108b95114bdcd869f1fe654cb200",
]
"""The distinct datagrams exchanged by a zhe publisher and subscriber."""


def decoded(data: bytes, number_bits: int = 14) -> list[Message]:
    messages, malformed = decode(data, number_bits)
    assert malformed is None
    return messages


@pytest.mark.parametrize(("hex_data", "message"), ALL.values(), ids=ALL.keys())
def test_bytes_decode_to_the_expected_message(hex_data: str, message: Message):
    assert decoded(bytes.fromhex(hex_data)) == [message]


@pytest.mark.parametrize(("hex_data", "message"), ALL.values(), ids=ALL.keys())
def test_message_encodes_to_the_expected_bytes(hex_data: str, message: Message):
    assert datagram(message).hex() == hex_data


@pytest.mark.parametrize("hex_data", CONVERSATION)
def test_captured_datagram_reencodes_to_the_same_bytes(hex_data: str):
    assert datagram(*decoded(bytes.fromhex(hex_data))).hex() == hex_data


@pytest.mark.parametrize(("hex_data", "message"), ALL.values(), ids=ALL.keys())
def test_decoded_message_has_the_expected_type(hex_data: str, message: Message):
    assert type(decoded(bytes.fromhex(hex_data))[0]) is type(message)


@pytest.mark.parametrize("kind", [bytes, bytearray, memoryview])
def test_decoder_accepts_bytes_bytearray_and_memoryview(kind: type):
    payload = decoded(kind(bytes.fromhex("670002020135")))[0].payload
    assert (type(payload), payload) == (bytes, b"\x015")


def test_conduit_marker_applies_until_the_next_marker():
    assert decoded(bytes.fromhex("b30f01ee0101930f02")) == [AckNack(2, 1), Synch(2, True, True, 1, 1), AckNack(1, 2)]


@pytest.mark.parametrize(
    ("conduit", "marker"), [(0, ""), (1, "93"), (2, "b3"), (3, "d3"), (4, "f3"), (5, "1305"), (200, "13c801")]
)
def test_conduit_marker_uses_the_shortest_encoding(conduit: int, marker: str):
    assert conduit_marker(conduit).hex() == marker


def test_session_messages_ignore_the_conduit_marker():
    assert decoded(bytes.fromhex("b30105")) == [Scout(5)]


@pytest.mark.parametrize(("hex_data", "message"), [*CAPTURED.values(), *OTHERS.values()])
def test_no_base_protocol_message_uses_an_extension_id(hex_data: str, message: Message):
    start = len(conduit_marker(getattr(message, "conduit", 0)))
    assert bytes.fromhex(hex_data)[start] & ID_MASK not in EXTENSION_IDS


def test_every_extension_message_id_has_an_example():
    starts = [(hex_data, len(conduit_marker(message.conduit))) for hex_data, message in EXTENSIONS.values()]
    declare = 6
    used = {bytes.fromhex(hex_data)[start] & ID_MASK for hex_data, start in starts} - {declare}
    assert used == EXTENSION_IDS - {AUTHENTICATED}


NUMBERED = {name: each for name, each in EXTENSIONS.items() if not isinstance(each[1], Acknowledgement)}


@pytest.mark.parametrize(
    ("hex_data", "message"), [found for name, found in NUMBERED.items() if found[1][0] is not None]
)
def test_sequenced_extension_messages_share_the_common_header_fields(hex_data: str, message: Message):
    assert {type(message.reliable), type(message.s), type(message.number), type(message.conduit)} == {bool, int}


def test_declare_messages_are_reliable():
    assert Declare(0, False, False, 0, ()).reliable


@pytest.mark.parametrize("head", [0x01, 0x41, 0x81, 0xC1], ids=hex)
def test_flags_that_a_message_does_not_have_are_ignored(head: int):
    assert decoded(bytes([head, 5])) == [Scout(5)]


def test_unknown_odd_property_is_retained_and_an_oversized_id_is_skipped():
    huge = "ffffffffff01"
    assert decoded(bytes.fromhex("2105037b01aa" + huge + "01bb0401cc")) == [Scout(5, ((123, b"\xaa"), (4, b"\xcc")))]


def test_nack_mask_is_truncated_to_32_bits():
    assert decoded(bytes.fromhex("2f01" + "ff" * 9 + "01")) == [AckNack(0, 1, 0xFFFFFFFF)]


def test_nack_mask_of_60000_bytes_decodes_to_its_low_32_bits():
    assert decoded(bytes.fromhex("2f01") + b"\x81" * 60_000 + b"\x01") == [AckNack(0, 1, 0x10204081)]


@pytest.mark.parametrize("lease", [0, 1, 50, (1 << 32) - 1])
def test_lease_round_trips_in_wire_units(lease: int):
    assert decoded(datagram(Accept(b"a", b"b", lease))) == [Accept(b"a", b"b", lease)]


@pytest.mark.parametrize("size", [1, 16])
def test_peer_ids_of_1_and_16_bytes_round_trip(size: int):
    assert decoded(datagram(Close(b"x" * size, 255))) == [Close(b"x" * size, 255)]


def test_decoder_does_not_validate_uris():
    (message,) = decoded(bytes.fromhex("490002fffe00"))
    assert message.uri == "\xff\xfe"


def test_decoder_does_not_validate_the_protocol_version():
    assert decoded(datagram(Open(9, b"x", 50))) == [Open(9, b"x", 50)]


def test_push_subscription_modes_round_trip():
    declarations = tuple(
        SubscriberDeclaration(1, mode) for mode in (SubscriptionMode.PUSH, SubscriptionMode.PUSH_AND_PULL)
    )
    assert decoded(datagram(Declare(0, False, True, 1, declarations)))[0].declarations == declarations


def test_mixed_message_types_round_trip_in_one_datagram():
    messages = [
        Ping(1),
        Data(0, True, False, 9, 300, None, bytes(200)),
        AckNack(0, 1),
        Data(0, True, True, 10, 1, None, b""),
    ]
    assert decoded(datagram(*messages)) == messages
