from contextlib import suppress
from urllib.parse import quote_from_bytes

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.wire.http_query import MAX_KEY_BYTES, read_announce

CLIENT_IP = b"\x7f\x00\x00\x01"
HASH = bytes.fromhex("a2a155375420 2b 22 25 26 3d 00 ff".replace(" ", "")).ljust(20, b"~")
PEER = b"-TR3000-abcdefghijkl"


def query(**fields):
    """Build an announce query, omitting fields that are None."""
    fields = {"info_hash": HASH, "peer_id": PEER, "port": 6881, "uploaded": 1, "downloaded": 2, "left": 3} | fields
    return b"&".join(
        f"{name}={quote_from_bytes(value) if isinstance(value, bytes) else value}".encode()
        for name, value in fields.items()
        if value is not None
    )


def read(**fields):
    return read_announce(query(**fields), CLIENT_IP)


def test_all_announce_query_parameters_are_parsed():
    assert read(event="started", numwant=80, key=b"1A2B3C4D", compact=0, no_peer_id=1) == Announce(
        info_hash=HASH, peer_id=PEER, port=6881, uploaded=1, downloaded=2, left=3, event=Event.STARTED, numwant=80,
        key=b"1A2B3C4D", address=CLIENT_IP, compact=False, no_peer_id=True,
    )  # fmt: skip


def test_omitted_query_parameters_get_defaults():
    assert read(uploaded=None, downloaded=None, left=None) == Announce(
        HASH, PEER, 6881, 0, 0, None, Event.NONE, None, b"", CLIENT_IP, compact=True, no_peer_id=False
    )


@pytest.mark.parametrize(
    "text",
    [
        "%a2%a1U7T%20%2b%22%25%26%3d%00%ff~~~~~~~",
        "%A2%A1%55%37%54%20+%22%25%26=%00%FF%7e%7E~~~~~",
        "%a2%A1U7T%20%2B%22%25%26%3D%00%ff" + "%7e" * 7,
    ],
    ids=["lower", "bare-equals", "mixed"],
)
def test_info_hash_is_decoded_from_any_percent_encoding_style(text):
    assert read_announce(query(info_hash=None) + f"&info_hash={text}".encode(), CLIENT_IP).info_hash == HASH


def test_unknown_leading_query_parameters_are_ignored():
    assert read_announce(b"passkey=abc%2Bd&flag&" + query(), CLIENT_IP) == read()


@pytest.mark.parametrize(
    ("client", "fields"),
    [
        pytest.param(
            "libtorrent",
            "passkey=abc%2Bd&info_hash=%ab%cd%ef%01%23%45%67%89%ab%cd%ef%01%23%45%67%89%ab%cd%ef%01"
            "&peer_id=-LT2110-0123456789ab&port=6881&uploaded=0&downloaded=0&left=0&corrupt=0&key=1A2B3C4D"
            "&event=started&numwant=200&compact=1&no_peer_id=1&supportcrypto=1&redundant=0",
            id="libtorrent",
        ),
        pytest.param(
            "aria2",
            "info_hash=%AB%CD%EF%01%23Eg%89%AB%CD%EF%01%23Eg%89%AB%CD%EF%01&peer_id=A2-1-36-0-%00%01%02%03%04%05%06%07%08%09"
            "&uploaded=0&downloaded=0&left=300000&compact=1&key=%01%02%03%04%05%06%07%08&numwant=50&no_peer_id=1"
            "&port=6881&event=started&supportcrypto=1",
            id="aria2",
        ),
        pytest.param(
            "npm",
            "info_hash=%AB%CD%EF%01%23Eg%89%AB%CD%EF%01%23Eg%89%AB%CD%EF%01&peer_id=-WW0202-0123456789ab&port=6881"
            "&uploaded=0&downloaded=0&compact=1&numwant=50&event=started",
            id="npm",
        ),
    ],
)
def test_libtorrent_aria2_and_npm_queries_are_parsed(client, fields):
    announce = read_announce(fields.encode(), CLIENT_IP)
    assert announce.info_hash == bytes.fromhex("abcdef0123456789abcdef0123456789abcdef01")
    assert (len(announce.peer_id), announce.port, announce.event) == (20, 6881, Event.STARTED)
    assert announce.key == {"libtorrent": b"1A2B3C4D", "aria2": bytes(range(1, 9)), "npm": b""}[client]
    assert announce.left == {"libtorrent": 0, "aria2": 300_000, "npm": None}[client]


@pytest.mark.parametrize(
    ("value", "left"),
    [
        (None, None), ("", None), (2**64 - 1, None), (-1, None), ("abc", None), ("9" * 30, None), (0, 0),
        (2**63 - 1, 2**63 - 1),
    ],
)  # fmt: skip
def test_missing_or_invalid_left_is_parsed_as_unknown(value, left):
    assert read(left=value).left == left


@pytest.mark.parametrize(
    ("value", "numwant"), [(None, None), (-1, None), ("", None), ("x", None), (0, 0), (10**9, 10**9)]
)
def test_missing_or_invalid_numwant_is_parsed_as_unset(value, numwant):
    assert read(numwant=value).numwant == numwant


@pytest.mark.parametrize("port", [1, 6881, 65535])
def test_ports_from_1_to_65535_are_accepted(port):
    assert read(port=port).port == port


@pytest.mark.parametrize("port", [0, 65536, -1, "", "abc", None, "1_0", "+80", "8.1", "9" * 5000])
def test_out_of_range_or_malformed_port_is_rejected(port):
    with pytest.raises(RequestError, match="invalid port"):
        read(port=port)


def test_stopped_event_may_have_port_zero():
    assert read(port=0, event="stopped").port == 0
    with pytest.raises(RequestError, match="invalid port"):
        read(port=65536, event="stopped")


@pytest.mark.parametrize("event", list(Event))
def test_each_event_name_is_parsed(event):
    assert read(event=event.value).event is event


@pytest.mark.parametrize(
    ("text", "event"), [("empty", Event.NONE), ("exploded", Event.NONE), ("Stopped", Event.STOPPED)]
)
def test_event_names_ignore_case_and_unknown_names_mean_no_event(text, event):
    assert read(event=text).event is event


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        pytest.param({"info_hash": None}, "info_hash is missing", id="no-hash"),
        pytest.param({"info_hash": b""}, "info_hash is missing", id="empty-hash"),
        pytest.param({"info_hash": HASH[1:]}, "info_hash must be 20 bytes, not 19", id="short-hash"),
        pytest.param({"info_hash": HASH + b"x"}, "info_hash must be 20 bytes, not 21", id="long-hash"),
        pytest.param({"peer_id": None}, "peer_id is missing", id="no-peer-id"),
        pytest.param({"peer_id": b"short"}, "peer_id must be 20 bytes, not 5", id="short-peer-id"),
        pytest.param({"peer_id": "%zz"}, "invalid percent-encoding", id="percent-sign"),
    ],
)
def test_invalid_info_hash_or_peer_id_error_names_the_problem(fields, message):
    with pytest.raises(RequestError, match=message):
        read(**fields)


def test_more_than_one_info_hash_is_refused():
    with pytest.raises(RequestError, match="more than one info_hash"):
        read_announce(query() + b"&" + query(), CLIENT_IP)


def test_last_value_of_a_repeated_parameter_wins():
    assert read_announce(query() + b"&port=7000&port=7001", CLIENT_IP).port == 7001


@pytest.mark.parametrize("name", ["ip", "ipv4", "ipv6"])
def test_ip_parameters_do_not_override_the_source_address(name):
    assert read(**{name: "192.0.2.1"}).address == CLIENT_IP


def test_overlong_key_is_truncated():
    assert len(read(key=b"k" * 1000).key) == MAX_KEY_BYTES


@given(st.binary(max_size=300))
def test_arbitrary_bytes_parse_to_an_announce_or_raise_request_error(data):
    with suppress(RequestError):
        read_announce(data, CLIENT_IP)


NAMES = st.sampled_from(["info_hash", "peer_id", "port", "left", "event", "numwant", "key", "compact", "x"])
VALUES = st.binary(max_size=25) | st.sampled_from([HASH, PEER, b"1", b"0", b"-1"])


@pytest.mark.slow
@given(st.lists(st.tuples(NAMES, VALUES), max_size=12))
def test_arbitrary_parameters_yield_a_valid_announce_or_request_error(pairs):
    data = b"&".join(name.encode() + b"=" + quote_from_bytes(value).encode() for name, value in pairs)
    with suppress(RequestError):
        announce = read_announce(data, CLIENT_IP)
        assert len(announce.info_hash) == len(announce.peer_id) == 20
        assert 0 < announce.port < 65536 or announce.event is Event.STOPPED
