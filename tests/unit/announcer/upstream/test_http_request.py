"""Announces as HTTP requests."""

from dataclasses import replace

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.upstream.http_request import announce_query, get_request, parse_url
from support.announcer.dispatcher_harness import announce, padded_id, spec

URL = "http://tracker.example:8080/announce"


def parameters(url):
    return dict(pair.split("=", 1) for pair in url.partition("?")[2].split("&"))


def announce_url(url=URL, ip="", tracker_id=b"", **fields):
    return with_query(url, announce_query(spec(url=url, ip=ip), announce(**fields), tracker_id))


def with_query(url, query):
    return parse_url(url).with_query(query).url


def test_plain_announce_url_has_exactly_the_required_parameters():
    url = announce_url(uploaded=1, downloaded=2, left=3)
    assert url == (
        f"{URL}?info_hash=torrent{'.' * 13}&peer_id=peer{'.' * 16}&port=6881&uploaded=1&downloaded=2&left=3&compact=1"
    )


def test_event_numwant_key_and_tracker_id_are_sent():
    sent = parameters(announce_url(event=Event.STARTED, numwant=30, key=b"a1b2c3d4", tracker_id=b"id/1"))
    assert (sent["event"], sent["numwant"], sent["key"]) == ("started", "30", "a1b2c3d4")
    assert sent["trackerid"] == "id%2F1"


@pytest.mark.parametrize("event", [Event.STARTED, Event.STOPPED, Event.COMPLETED])
def test_each_event_is_sent_in_the_event_parameter(event):
    assert parameters(announce_url(event=event))["event"] == event.value


def test_partial_seed_is_forwarded_without_an_event():
    assert "event" not in parameters(announce_url(event=Event.PAUSED))


def test_unset_optional_parameters_are_omitted():
    assert not {"event", "numwant", "key", "trackerid", "ip", "ipv4", "ipv6"} & set(parameters(announce_url()))


def test_http_stopped_event_sends_numwant_zero():
    assert parameters(announce_url(event=Event.STOPPED, numwant=50))["numwant"] == "0"


def test_info_hash_is_percent_encoded_once_without_plus_for_space():
    info_hash = bytes.fromhex("a2a155375420 2b 22 25 26 3d 00 ff".replace(" ", "")).ljust(20, b"~")
    url = with_query(URL, announce_query(spec(url=URL), replace(announce(), info_hash=info_hash)))
    assert parameters(url)["info_hash"] == "%A2%A1U7T%20%2B%22%25%26%3D%00%FF" + "~" * 7


@pytest.mark.parametrize(
    ("url", "start"),
    [
        ("http://t.example/announce.php?uk=KEY", "http://t.example/announce.php?uk=KEY&info_hash="),
        ("http://t.example/announce?passkey=abc%2Bd", "http://t.example/announce?passkey=abc%2Bd&info_hash="),
        ("http://t.example/announce?", "http://t.example/announce?info_hash="),
        ("https://t.example", "https://t.example/?info_hash="),
        ("http://t.example/a%20b#part", "http://t.example/a%20b?info_hash="),
        ("http://[2001:db8::1]:80/a", "http://[2001:db8::1]:80/a?info_hash="),
    ],
)
def test_existing_tracker_url_query_is_preserved(url, start):
    result = announce_url(url)
    assert result.startswith(start)
    assert result.count("?") == 1


def test_external_ip_is_sent_as_ip_and_ipv4_or_ipv6():
    assert parameters(announce_url(ip="203.0.113.42"))["ip"] == "203.0.113.42"
    assert parameters(announce_url(ip="203.0.113.42"))["ipv4"] == "203.0.113.42"
    assert parameters(announce_url(ip="2001:db8::1"))["ip"] == "2001%3Adb8%3A%3A1"
    assert parameters(announce_url(ip="2001:db8::1"))["ipv6"] == "2001%3Adb8%3A%3A1"


def test_unknown_left_is_sent_over_http_as_max_int64():
    assert int(parameters(announce_url(left=None))["left"]) == 2**63 - 1


def test_binary_key_is_percent_encoded():
    assert parameters(announce_url(key=b"\x00+ \xff"))["key"] == "%00%2B%20%FF"


def test_client_peer_id_and_port_are_forwarded_unchanged():
    sent = parameters(announce_url(peer="other", port=51_413))
    assert (sent["peer_id"], sent["port"]) == (padded_id("other").decode(), "51413")


def test_get_request_has_the_expected_request_line_and_headers():
    assert get_request(parse_url("http://t.example:81/a?b=c"), "other.example").split(b"\r\n") == [
        b"GET /a?b=c HTTP/1.1",
        b"Host: other.example",
        b"User-Agent: Forebay",
        b"Accept: */*",
        b"Accept-Encoding: gzip",
        b"",
        b"",
    ]


@pytest.mark.parametrize(
    ("url", "host", "port", "netloc", "target"),
    [
        ("http://t.example/a", "t.example", 80, "t.example", "/a"),
        ("https://T.example:444", "t.example", 444, "T.example:444", "/"),
        ("http://user:secret@t.example/a", "t.example", 80, "t.example", "/a"),
        ("http://b\u00fccher.example/\u00fc", "b\u00fccher.example", 80, "xn--bcher-kva.example", "/%C3%BC"),
        ("http://t.example/a b?c\u2028d", "t.example", 80, "t.example", "/a%20b?c%E2%80%A8d"),
        ("http://[2001:db8::1]:8080/a", "2001:db8::1", 8080, "[2001:db8::1]:8080", "/a"),
    ],
)
def test_parse_url_splits_host_port_netloc_and_target(url, host, port, netloc, target):
    address = parse_url(url)
    assert (address.host, address.port, address.netloc, address.target) == (host, port, netloc, target)


@pytest.mark.parametrize(
    "url", ["udp://t.example:80/a", "mailto:a", "http:///a", "http://t.example:99999/", "http://["]
)
def test_parse_url_rejects_invalid_or_non_http_urls(url):
    with pytest.raises(ValueError, match=r"."):
        parse_url(url)
