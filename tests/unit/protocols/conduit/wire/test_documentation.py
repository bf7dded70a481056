"""The wire protocol documentation matches the decoder."""

import re

import pytest

from forebay.protocols.conduit.uri import matches
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.framing import FrameBuffer
from support.common.environment import CHECKOUT

PAGE = (CHECKOUT / "docs" / "contributing/conduit-protocol.md").read_text()
NAMES = {
    "SCOUT": "Scout",
    "HELLO": "Hello",
    "OPEN": "Open",
    "ACCEPT": "Accept",
    "CLOSE": "Close",
    "KEEPALIVE": "KeepAlive",
    "PING": "Ping",
    "PONG": "Pong",
    "CONDUIT": "AckNack",
    "SDATA": "Data",
    "WDATA": "WriteData",
    "SYNCH": "Synch",
    "ACKNACK": "AckNack",
    "DECLARE": "Declare",
    "BDATA": "BatchData",
    "QUERY": "Query",
    "REPLY": "Reply",
    "PULL": "Pull",
    "CONDUIT_CLOSE": "ConduitClose",
    "FRAGMENT": "Fragment",
    "MIGRATE": "Migrate",
    "SACK": "SelectiveAck",
    "DISCARD": "DiscardAck",
}
DECLARATIONS = {
    "resource": "ResourceDeclaration",
    "publisher": "PublisherDeclaration",
    "subscriber": "SubscriberDeclaration",
    "selection": "SelectionDeclaration",
    "binding": "BindingDeclaration",
    "commit": "Commit",
    "result": "Result",
    "forget resource, publisher, subscriber, selection": "ForgetSubscriber",
    "liveliness token (Forebay)": "TokenDeclaration",
    "forget token (Forebay)": "ForgetToken",
}


def rows(title: str) -> dict[str, str]:
    """First and last cell of each row of the tables under all such headings."""
    cells = [
        [cell.strip() for cell in line.strip("|").split("|")]
        for table in re.findall(rf"^\| {title} \|.*\n\|[-|]+\|\n((?:\|.*\n)+)", PAGE, re.MULTILINE)
        for line in table.splitlines()
    ]
    return {row[0]: re.findall("`([^`]*)`", row[-1])[0] for row in cells}


def test_all_messages_and_declarations_are_documented():
    assert rows("Message").keys() == NAMES.keys()
    assert rows("Declaration").keys() == DECLARATIONS.keys()


@pytest.mark.parametrize(("name", "hex_data"), rows("Message").items())
def test_documented_message_example_decodes_to_its_type(name: str, hex_data: str):
    messages, malformed = decode(bytes.fromhex(hex_data), 14)
    assert ([type(message).__name__ for message in messages], malformed) == ([NAMES[name]], None)


@pytest.mark.parametrize(("name", "hex_data"), rows("Declaration").items())
def test_documented_declaration_example_decodes_to_its_type(name: str, hex_data: str):
    ((message,), malformed) = decode(bytes.fromhex(hex_data), 14)
    assert ([type(found).__name__ for found in message.declarations], malformed) == ([DECLARATIONS[name]], None)


@pytest.mark.parametrize(
    "line", re.findall(r"^\| `[^`]*` \| (?:`[^`]*`,? ?)+\| `[^`]*` \|", PAGE, re.MULTILINE), ids=lambda line: line[2:20]
)
def test_documented_pattern_examples_match_as_described(line: str):
    pattern, match, other = ([*re.findall("`([^`]*)`", cell)] for cell in line.strip("|").split("|"))
    assert all(matches(pattern[0], uri) for uri in match)
    assert not matches(pattern[0], other[0])


def test_documented_tcp_frame_example_contains_one_datagram():
    (hex_data,) = re.findall("1 to 65535: `([0-9a-f]+)`", PAGE)
    assert FrameBuffer().feed(bytes.fromhex(hex_data)) == [bytes.fromhex("b30f01")]
