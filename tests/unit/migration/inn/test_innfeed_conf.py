from pathlib import Path

import pytest

from forebay.migration.inn.innfeed_conf import read_innfeed_conf
from forebay.outfeed.errors import MigrationError
from unit.migration.inn.inputs import sample_file

FILE = Path("etc/innfeed.conf")


def read(text, files=None):
    return read_innfeed_conf(FILE, text, lambda path: (files or {})[str(path)])


def values(scope):
    return {key: setting.value for key, setting in scope.settings.items()}


def read_sample(sample):
    file = sample_file("innfeed", sample)
    return read_innfeed_conf(file, file.read_text(), Path.read_text)


def test_a_file_of_comments_has_no_setting_and_no_peer():
    conf = read_sample("minimal")
    assert values(conf.top) == {}
    assert conf.peers == {}


def test_a_file_of_global_values_has_no_peer():
    conf = read_sample("globals")
    assert len(values(conf.top)) == 38
    assert conf.peers == {}
    assert conf.top.find("backlog-factor").value == 1.25
    assert conf.top.find("max-queue-size").value == 40
    assert conf.top.find("use-mmap").value is False


@pytest.mark.parametrize(
    ("peer", "connections"),
    [("mill", 5), ("weir", 10), ("upper.river.example", 15), ("lower.river.example", 20)],
)
def test_a_peer_inherits_from_the_closest_scope(peer, connections):
    assert read_sample("site").peers[peer].find("max-connections").value == connections


def test_values_support_c_style_literals_and_escapes():
    top = read_sample("site").top
    assert top.find("x-escapes").value == "high\ttide\n"
    assert top.find("x-word").value == "bare-word"
    assert top.find("x-integer").value == 42
    assert top.find("x-boolean").value is True
    assert top.find("x-char").value == "w"
    assert top.find("x-octal").value == "\a"
    assert top.find("x-lines").value == "first\n  second,   continued"


@pytest.mark.parametrize(
    ("text", "value"),
    [
        pytest.param("k:v", "v", id="no blanks"),
        pytest.param("k :\n v # c", "v", id="over lines"),
        pytest.param('k: "a # b"', "a # b", id="hash within quotes"),
        pytest.param('k: "2001:db8::1"', "2001:db8::1", id="colons within quotes"),
        pytest.param(r'k: "say \"a\""', 'say "a"', id="escaped quotes"),
        pytest.param(r"k: '\''", "'", id="escaped character"),
        pytest.param("k: TRUE", True, id="truth in capitals"),
        pytest.param('k: "12"', 12, id="quoted number"),
        pytest.param("k: -3", -3, id="negative"),
        pytest.param("k: 1.50", 1.5, id="real"),
        pytest.param("k: 192.0.2.1", "192.0.2.1", id="address"),
    ],
)
def test_setting_values_are_parsed_as_strings_numbers_or_booleans(text, value):
    assert values(read(text).top) == {"k": value}


def test_peers_inherit_settings_through_nested_groups():
    conf = read("a: 1\ngroup x { b: 2 group y { a: 3 peer p { } } peer q { b: 4 } }\npeer r {}")
    found = {name: [(peer.find(key) or (None, None))[1] for key in "ab"] for name, peer in conf.peers.items()}
    assert found == {"p": [3, 2], "q": [1, 4], "r": [1, None]}
    assert [scope.name for scope in conf.scopes] == ["", "x", "y", "p", "q", "r"]


def test_a_key_may_be_called_peer():
    assert values(read("peer: 5").top) == {"peer": 5}


def test_setting_location_gives_the_file_and_line():
    conf = read("# one\n\npeer p {\n  a: 1\n}")
    assert str(conf.peers["p"].settings["a"].location) == "etc/innfeed.conf:4"


def test_includes_may_open_and_close_blocks():
    files = {"etc/more.conf": "peer p {\n $INCLUDE body.conf\n", "etc/body.conf": "a: 1 }\nb: 2"}
    conf = read("$INCLUDE more.conf # here", files)
    assert values(conf.peers["p"]) == {"a": 1}
    assert values(conf.top) == {"b": 2}
    assert str(conf.top.settings["b"].location) == "etc/body.conf:2"


def test_recursive_include_fails_at_the_depth_limit():
    with pytest.raises(MigrationError, match="more than 10 deep"):
        read("$INCLUDE loop", {"etc/loop": "$INCLUDE loop"})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param('a: 1\nb: "x', "etc/innfeed.conf:2: unterminated string", id="open quote"),
        pytest.param("a: 1\na: 2", "2: a is given twice", id="key twice"),
        pytest.param("peer p {}\npeer p {}", "2: peer p is given twice", id="peer twice"),
        pytest.param("peer p { group g { } }", "group g is nested in peer p", id="group in a peer"),
        pytest.param("}", "unmatched }", id="stray brace"),
        pytest.param("a: 1\npeer p {", "2: the block of p is not closed", id="open block"),
        pytest.param("peer p a: 1", "peer p has no block", id="no block"),
        pytest.param("a:", "unexpected end of file after ':'", id="ends early"),
        pytest.param("a: }", "a has no value", id="no value"),
        pytest.param("a: 2001:db8::1", "quote values that contain a colon", id="colons"),
        pytest.param("a b", "expected KEY: VALUE", id="no colon"),
    ],
)
def test_innfeed_conf_syntax_errors_are_reported_with_the_cause(text, problem):
    with pytest.raises(MigrationError, match=problem):
        read(text)
