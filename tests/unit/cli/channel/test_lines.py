"""Parsing of input lines from innd."""

import pytest

from forebay.cli.channel.lines import InnArticleRef, Instruction, is_instruction, read_line

TOKEN = "@0502000005A4000000010000000000000000@"


@pytest.mark.parametrize(
    "line",
    [TOKEN, f"{TOKEN} <1@x>", f"{TOKEN} <1@x> east west", f"<1@x> {TOKEN}", f"  {TOKEN}\r"],
    ids=["Wn", "Wnm", "Wnm*", "Wmn", "blanks"],
)
def test_storage_token_is_found_at_any_position_in_a_line(line):
    assert read_line(line) == InnArticleRef(TOKEN, line)
    assert read_line(line).is_token


@pytest.mark.parametrize("start", [TOKEN, f"{TOKEN} <1@x>", f"<1@x> {TOKEN}", f"{TOKEN} feeder <1@x>", "a/1 <1@x>"])
def test_site_names_are_parsed_after_the_location_and_message_id(start):
    assert (read_line(start).sites, read_line(f"{start} east West_1").sites) == ([], ["east", "West_1"])


@pytest.mark.parametrize("line", ["/news/spool/1 <1@x>", "test/feed/1"])
def test_article_path_is_parsed_from_the_first_field(line):
    assert (read_line(line).location, read_line(line).is_token) == (line.split()[0], False)


@pytest.mark.parametrize(
    ("line", "instruction"),
    [
        ("!flush", Instruction("flush")),
        ("!FLUSH west", Instruction("flush", ("west",))),
        ("!newgroup test.new y", Instruction("newgroup", ("test.new", "y"))),
    ],
)
def test_an_instruction_begins_with_an_exclamation_mark(line, instruction):
    assert read_line(line) == instruction
    assert is_instruction(line)
    assert not is_instruction(TOKEN)


@pytest.mark.parametrize(
    ("line", "problem"), [("", "is empty"), ("<1@x> 1234", "add the flag Wn"), ("@12@", "no storage token or path")]
)
def test_line_without_a_token_or_path_is_an_error(line, problem):
    with pytest.raises(ValueError, match=problem):
        read_line(line)
