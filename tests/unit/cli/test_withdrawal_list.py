"""The list of message IDs that `forebay outfeed withdraw` reads."""

import pytest

from forebay.cli.errors import InputError
from forebay.cli.outfeed.withdraw import parse_list


@pytest.mark.parametrize("encoding", ["ascii", "utf-8-sig"])
def test_blank_lines_and_surrounding_spaces_are_ignored(encoding):
    assert parse_list("<1@a>\r\n\r\n <2@a>\t".encode(encoding)) == ["<1@a>", "<2@a>"]


@pytest.mark.parametrize("line", [b"2@a", b"<2@a> <3@a>", b"<\xff@a>"])
def test_invalid_line_is_named(line):
    with pytest.raises(InputError, match="line 2 is not a message-id"):
        parse_list(b"<1@a>\n" + line)
