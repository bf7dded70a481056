"""Forms, tables and the formatting of user data."""

import pytest

from forebay.console.formats import format_body, format_time, redact
from forebay.console.forms import Field, Form
from forebay.console.kinds.mqtt import CLIENT_ID, ONLY_CLIENT_ID
from forebay.console.kinds.outfeed import article_bytes
from forebay.console.rendering import make_environment
from forebay.console.source import ConsoleError
from forebay.console.widgets import Number, Table

FIELD = Field("x", "Headers", multiline=True)


@pytest.mark.parametrize("seconds", [1_800_000_000_000, 2**63 - 1, -(2**63)])
def test_out_of_range_timestamp_is_shown_as_unix_time(seconds):
    assert format_time(seconds).startswith("Unix time")


def test_headers_tolerate_blank_lines_and_colons_in_values():
    assert Form({"x": "\r\n a : b:c \r\n\r\nempty:"}).pairs(FIELD) == {"a": "b:c", "empty": ""}


@pytest.mark.parametrize("text", ["a: b\nno colon", "a: b\n: b", "a: b\na: c"])
def test_an_invalid_header_names_its_line(text):
    with pytest.raises(ConsoleError, match="Headers, line 2"):
        Form({"x": text}).pairs(FIELD)


@pytest.mark.parametrize("text", ["-1", "256", "1.5", "²", "9" * 5000], ids=range(5))
def test_an_invalid_number_names_the_range(text):
    with pytest.raises(ConsoleError, match="from 0 to 255"):
        Form({"x": text}).integer(FIELD, 0, 0, 255)


def test_hex_body_is_decoded_exactly_and_invalid_hex_is_rejected():
    assert Form({"encoding": "hex", "body": "00 FF\r\n0d0a"}).body() == b"\x00\xff\r\n"
    with pytest.raises(ConsoleError, match="Body"):
        Form({"encoding": "hex", "body": "0g"}).body()


@pytest.mark.parametrize(
    ("text", "article"),
    [("A: b", b"A: b\r\n\r\n"), ("\ufeff\nA: b\n", b"A: b\r\n\r\n"), ("A: b\n\n.x", b"A: b\r\n\r\n.x\r\n")],
)
def test_a_pasted_article_is_normalized(text, article):
    assert article_bytes(text) == article


@pytest.mark.parametrize(
    ("body", "shown"),
    [
        ("abcé".encode(), ("abc", True)),
        (b"a\x1bb", ("a\\x1bb", True)),
        (b"a\xff", ("000000  61 ff", False)),
        (b"\x00", ("000000  00", False)),
    ],
)
def test_a_body_is_shown_as_text_or_hex(body, shown):
    assert format_body(body, 4) == shown


def test_credentials_in_a_spec_are_hidden():
    spec = {
        "url": "http://me:secret@host:1/secret?k=secret",
        "sparkConf": {"key": "secret"},
        "pod": {"env": ["secret"]},
    }
    assert "secret" not in str(redact(spec))
    assert redact(spec)["url"] == "http://host:1/(hidden)"


TABLE = Table("T", ["Name", ">Size"], [[f"q{n}", Number(n or None, "bytes")] for n in range(1000)])


def test_a_table_sorts_by_value():
    assert [row[0] for row in TABLE.page({"t.sort": "-1", "t.q": "Q99"}).rows[:2]] == ["q999", "q998"]
    assert TABLE.page({"t.sort": "1"}).rows[0][0] == "q0"


@pytest.mark.parametrize("value", ["", "x", "-", "²", "0", "999", "9" * 5000], ids=range(7))
def test_invalid_table_parameters_still_give_a_page(value):
    assert len(TABLE.page({"t.sort": value, "t.page": value}).rows) == 25


def test_spaces_are_part_of_a_client_id():
    assert [Form({"client_id": " "}).text(field) for field in (CLIENT_ID, ONLY_CLIENT_ID)] == [" ", " "]


def test_backticks_in_a_problem_become_code_and_its_text_stays_text():
    widgets = make_environment().get_template("widgets.html").module
    assert str(widgets.prose("run `a <b>` on <i>`")).strip() == "run <code>a &lt;b&gt;</code> on &lt;i&gt;`"
