"""The decoder reports malformed input and never raises."""

import gc
import random
import sys
import tracemalloc

import pytest

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.messages import Ping, Scout
from support.common.environment import SCALE
from support.conduit.malformed import fuzzed
from unit.protocols.conduit.wire.datagrams import ALL

DATAGRAMS = 100_000 * SCALE


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        pytest.param("00", "unknown message ID 0", id="id 0"),
        pytest.param("15", "unknown message ID 21", id="an id without a body"),
        pytest.param("1f", "unknown message ID 31", id="the highest id"),
        pytest.param("01", "the datagram ends before the mask", id="nothing behind the id"),
        pytest.param("0185", "the datagram ends before the mask", id="half a number"),
        pytest.param("018500", "the mask has a non-minimal encoding", id="a number that is padded"),
        pytest.param("01" + "ff" * 9 + "02", f"the mask must be less than {1 << 64}", id="a number of 65 bits"),
        pytest.param("01" + "ff" * 60_000, f"the mask must be less than {1 << 64}", id="a number without an end"),
        pytest.param(
            "0201ff01", "the count of locators is 255, but only 0 bytes remain in the datagram", id="locators"
        ),
        pytest.param(
            "210101", "the count of properties is 1, but only 0 bytes remain in the datagram", id="too few properties"
        ),
        pytest.param("0500", "the peer ID is 0 bytes long; expected 1 to 16", id="no peer id"),
        pytest.param("1011" + "aa" * 17, "the peer ID is 17 bytes long; expected 1 to 16", id="a long peer id"),
        pytest.param("0501aa", "the datagram ends before the reason", id="no reason"),
        pytest.param("2301" + "01aa" + "8080808010", f"the lease must be less than {1 << 32}", id="a lease"),
        pytest.param("6780800102020135", "the sequence number must be less than 16384", id="a number of 15 bits"),
        pytest.param("6780000202" + "0135", "the sequence number has a non-minimal encoding", id="padded number"),
        pytest.param("6701820000", "the id of a resource has a non-minimal encoding", id="padded id"),
        pytest.param("670102800000", "the payload has a non-minimal encoding", id="padded length"),
        pytest.param(
            "6701020342", "the payload is 3 bytes long, but only 1 remain in the datagram", id="a short payload"
        ),
        pytest.param("670102", "the datagram ends before the payload", id="no payload"),
        pytest.param("6701", "the datagram ends before the id of a resource", id="no resource"),
        pytest.param("67", "the datagram ends before the sequence number", id="a sample without a number"),
        pytest.param("ee8180", "the datagram ends before the sequence number", id="half a synch"),
        pytest.param("0f808001", "the sequence number must be less than 16384", id="a number of an ack"),
        pytest.param("2f0080", "the datagram ends before the mask", id="half a mask"),
        pytest.param("138002", "the conduit must be less than 256", id="a conduit"),
        pytest.param("13", "the datagram ends before the conduit", id="no conduit"),
        pytest.param("06000101", "the datagram ends before the id of a declaration", id="half a declaration"),
        pytest.param("06000100", "unknown declaration kind 0", id="declaration of kind 0"),
        pytest.param("0600010e", "unknown declaration kind 14", id="declaration of kind 14"),
        pytest.param("060001030200", "unknown subscription mode 0", id="mode 0"),
        pytest.param("060001030206", "unknown subscription mode 6", id="mode 6"),
        pytest.param(
            "0600010302038080808010", f"the origin of a subscription must be less than {1 << 32}", id="a period"
        ),
        pytest.param("0600020402", "the datagram ends before the query of a selection", id="fewer declarations"),
        pytest.param("12030247040201", "the fragment has no fragment count", id="fragments uncounted"),
        pytest.param("520302", "the datagram ends before the message after the fragment marker", id="marker alone"),
        pytest.param("52030201", "a message with ID 1 cannot be fragmented", id="no fragment"),
        pytest.param(
            "08010203", "the count of samples is 3, but only 0 bytes remain in the datagram", id="half a batch"
        ),
        pytest.param("1a" + "00" * 40, "unknown message ID 26", id="sealed, and not opened"),
    ],
)
def test_malformed_datagram_is_reported_with_the_reason(data: str, reason: str):
    messages, malformed = decode(bytes.fromhex(data), 14)
    assert (messages, malformed) == ([], (0, reason))


def test_messages_before_an_error_are_returned_with_its_offset():
    messages, malformed = decode(bytes.fromhex("01050c07ff"), 14)
    assert messages == [Scout(5), Ping(7)]
    assert malformed == (4, "unknown message ID 31")


def test_samples_before_a_truncated_one_are_returned_with_its_offset():
    good = bytes.fromhex("670002020135")
    messages, malformed = decode(good * 3 + good[:4], 14)
    assert len(messages) == 3
    assert malformed is not None
    assert malformed.offset == 18


def test_empty_datagram_decodes_to_no_messages():
    assert decode(b"", 14) == ([], None)


@pytest.mark.parametrize("name", ALL)
def test_truncated_message_is_never_decoded_as_valid(name: str):
    data = bytes.fromhex(ALL[name][0])
    for size in range(1, len(data)):
        messages, malformed = decode(data[:size], 14)
        assert malformed is not None or not messages


@pytest.mark.timeout(300 * SCALE)
@pytest.mark.long("many further inputs; test_mixed.py fuzzes a whole node")
def test_decoding_fuzzed_datagrams_neither_raises_nor_leaks_memory():
    random_ = random.Random(9)
    tracemalloc.start()
    try:
        for _ in range(1000):
            decode(fuzzed(random_), 14)
        gc.collect()  # it empties the interpreter's lists of free tuples, which count as memory in use
        before, _ = tracemalloc.get_traced_memory()
        for _ in range(DATAGRAMS):
            messages, malformed = decode(data := fuzzed(random_), random_.choice((14, 28)))
            assert len(messages) <= len(data)
            assert malformed is None or malformed.offset < len(data)
        _, peak = tracemalloc.get_traced_memory()
        gc.collect()
        after, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert after - before < 20_000
    assert peak - before < 1_000_000


def calls_of(data: bytes) -> int:
    """Count the decoder's function calls, as a measure of cost that needs no clock."""
    count = 0

    def counted(_frame: object, event: str, _arg: object) -> None:
        nonlocal count
        count += event in ("call", "c_call")

    sys.setprofile(counted)
    try:
        decode(data, 14)
    finally:
        sys.setprofile(None)
    return count


@pytest.mark.slow
@pytest.mark.parametrize(
    "unit",
    ["670002020135", "c70102020135", "2f01ffff7f", "0600010302 01", "b30f01", "480102020161026263", "0201020141 0142"],
)
def test_decoding_cost_is_linear_in_the_datagram_size(unit: str):
    data = bytes.fromhex(unit)
    assert calls_of(data * 1000) <= 1000 * (calls_of(data) + 1)


@pytest.mark.parametrize("head", ["21", "2201", "0600", "4801 02"])
def test_inflated_element_count_does_not_increase_decoding_cost(head: str):
    assert calls_of(bytes.fromhex(head + "ffffffff7f")) <= 42
