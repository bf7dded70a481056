import pytest

from forebay.protocols.conduit.errors import NotAgreedError
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.extras import (
    EXTRAS,
    HISTORY,
    NO_EXTRAS,
    Extra,
    Extras,
    agreed,
    extras_property,
    history_property,
    needed_for,
    read_extras,
    read_history,
)
from forebay.protocols.conduit.wire.messages import (
    Data,
    Declare,
    ForgetPublisher,
    Message,
    Open,
    PublisherDeclaration,
    ResourceDeclaration,
    Result,
    SelectionDeclaration,
    SubscriberDeclaration,
    SubscriptionMode,
    TokenDeclaration,
)
from unit.protocols.conduit.wire.datagrams import CAPTURED, EXTENSIONS, OTHERS, datagram

ALL = Extra(31)
OURS = Extras(ALL, 28, 1 << 20, 2)


def check_agreed(message: Message, agreement: Extras) -> None:
    """Raise `NotAgreedError` if `message` needs extras that are not in `agreement`."""
    missing = needed_for(message) & ~agreement.offered
    if missing:
        names = " and ".join(extra.name.lower() for extra in Extra if extra in missing and extra.name)
        raise NotAgreedError(type(message).__name__, names)


def test_extensions_round_trip_through_an_open_message():
    (message,) = decode(datagram(Open(1, b"x", 50, (), (extras_property(OURS),))), 14)[0]
    assert read_extras(message.properties) == OURS


def test_extensions_property_has_the_documented_encoding():
    assert extras_property(OURS) == (123, bytes.fromhex("fb01 1f 1c 808040 02"))


@pytest.mark.parametrize("key", [EXTRAS, HISTORY])
def test_extension_property_ids_are_in_the_range_that_zhe_ignores(key: int):
    assert key % 2 == 1
    assert key < 256


@pytest.mark.parametrize(
    "value",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"\xfb\x02\x1f\x1c\x00\x02", id="another version"),
        pytest.param(b"\xaa\xbb\x1f\x1c\x00\x02", id="another vendor's"),
        pytest.param(b"\xfb\x01\x1f", id="cut"),
        pytest.param(b"\xfb\x01\x1f\x15\x00\x02", id="21 bits"),
        pytest.param(b"\xfb\x01\x1f\x9c\x00\x00\x02", id="padded"),
    ],
)
def test_foreign_or_malformed_property_means_no_extensions(value: bytes):
    assert read_extras(((EXTRAS, value),)) == NO_EXTRAS


def test_missing_property_means_no_extensions():
    assert read_extras(()) == NO_EXTRAS


def test_unknown_extension_flags_and_fields_are_ignored():
    assert read_extras(((EXTRAS, b"\xfb\x01\xff\x7f\x1c\x0a\x07\x07"),)) == Extras(Extra(sum(Extra)), 28, 10, 7)


def test_only_extensions_offered_by_both_peers_are_negotiated():
    theirs = Extras(Extra.FRAGMENTS | Extra.HISTORY, 14, 100, 3)
    assert agreed(OURS, theirs) == Extras(Extra.FRAGMENTS | Extra.HISTORY, 14, 100, 3)
    assert agreed(theirs, OURS) == Extras(Extra.FRAGMENTS | Extra.HISTORY, 14, 1 << 20, 2)


def test_largest_sample_is_zero_without_the_fragments_extension():
    assert agreed(OURS, Extras(Extra.QUERIES, 28, 100, 2)) == Extras(Extra.QUERIES, 28, 0, 2)


def test_long_sequence_numbers_require_equal_conduit_counts():
    assert agreed(OURS, OURS._replace(conduits=3)).number_bits == 14


def test_no_extension_is_negotiated_with_a_peer_that_offers_none():
    assert agreed(OURS, NO_EXTRAS) == NO_EXTRAS


@pytest.mark.parametrize(("samples", "properties"), [(3, (history_property(3),)), (0, ()), (0, ((HISTORY, b"\x80"),))])
def test_history_property_gives_the_sample_count_and_defaults_to_zero(
    samples: int, properties: tuple[tuple[int, bytes], ...]
):
    assert read_history(properties) == samples


def declare(*declarations: object, committed: bool = False) -> Declare:
    return Declare(0, False, committed, 0, declarations)


PULLING = SubscriberDeclaration(1, SubscriptionMode.PULL)


@pytest.mark.parametrize(
    ("message", "extra"),
    [
        pytest.param(Data(0, True, False, 0, ~1, None, b""), Extra.QUERIES, id="sample of a selection"),
        pytest.param(Data(0, True, False, 0, 1, 2, b""), Extra(0), id="sample of another resource"),
        pytest.param(declare(ResourceDeclaration(1, "/a"), committed=True), Extra(0), id="resource"),
        pytest.param(declare(SelectionDeclaration(~1, "/*")), Extra.QUERIES, id="selection"),
        pytest.param(declare(PublisherDeclaration(~1)), Extra.QUERIES, id="publisher of a selection"),
        pytest.param(declare(ForgetPublisher(~1)), Extra.QUERIES, id="end of one"),
        pytest.param(declare(Result(0, 0)), Extra(0), id="result"),
        pytest.param(declare(Result(0, 5, ~1)), Extra.QUERIES, id="result of a selection"),
        pytest.param(declare(SubscriberDeclaration(1), committed=True), Extra(0), id="subscriber"),
        pytest.param(declare(PULLING), Extra(0), id="subscriber that pulls, not committed"),
        pytest.param(declare(PULLING, committed=True), Extra.QUERIES, id="subscriber that pulls, committed"),
        pytest.param(declare(TokenDeclaration(1, "/a")), Extra.LIVELINESS, id="token"),
        pytest.param(
            declare(TokenDeclaration(1, "/a"), SelectionDeclaration(~1, "/*")),
            Extra.LIVELINESS | Extra.QUERIES,
            id="token and selection",
        ),
    ],
)
def test_messages_that_zhe_cannot_handle_require_an_extension(message: Message, extra: Extra):
    assert needed_for(message) == extra


@pytest.mark.parametrize(("hex_data", "message"), CAPTURED.values(), ids=CAPTURED.keys())
def test_captured_zhe_messages_require_no_extension(hex_data: str, message: Message):
    assert needed_for(message) == Extra(0)


@pytest.mark.parametrize(("hex_data", "message"), EXTENSIONS.values(), ids=EXTENSIONS.keys())
def test_forebay_specific_messages_require_an_extension(hex_data: str, message: Message):
    assert needed_for(message)


@pytest.mark.parametrize("name", ["scout", "keepalive", "ping", "pong", "resource", "transaction", "refusal"])
def test_base_protocol_messages_require_no_extension(name: str):
    assert needed_for((CAPTURED | OTHERS)[name][1]) == Extra(0)


@pytest.mark.parametrize(("hex_data", "message"), EXTENSIONS.values(), ids=EXTENSIONS.keys())
def test_extension_messages_are_allowed_only_after_negotiation(hex_data: str, message: Message):
    check_agreed(message, Extras(Extra(sum(Extra))))
    with pytest.raises(NotAgreedError, match=f"cannot send {type(message).__name__}: the peer has not negotiated"):
        check_agreed(message, NO_EXTRAS)


def test_not_agreed_error_names_the_missing_extensions():
    message = declare(TokenDeclaration(1, "/a"), SelectionDeclaration(~1, "/*"))
    with pytest.raises(NotAgreedError, match="has not negotiated liveliness and queries; use a peer that supports it"):
        check_agreed(message, NO_EXTRAS)
    with pytest.raises(NotAgreedError, match="has not negotiated liveliness;"):
        check_agreed(message, Extras(Extra.QUERIES))


def test_base_protocol_message_is_allowed_without_extensions():
    check_agreed(declare(SubscriberDeclaration(1), committed=True), NO_EXTRAS)
