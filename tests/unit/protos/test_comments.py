"""The protos tell the author of a client what a retry does, and how large a request may be."""

import re

import pytest

from forebay.hosting.service_kind import KINDS
from support.common.environment import CHECKOUT

PROTOS = {path.stem: path for path in (CHECKOUT / "protos").rglob("*.proto")}
METHOD = re.compile(r"^((?: *//.*\n)*) *rpc (\w+)", re.MULTILINE)


@pytest.mark.parametrize("label", ["Repeat: ", "Deadline: "])
def test_every_rpc_describes_a_repeated_and_a_timed_out_call(label):
    comments = {
        (name, method): comment for name, path in PROTOS.items() for comment, method in METHOD.findall(path.read_text())
    }
    assert ("router", "Send") in comments
    assert [method for method, comment in comments.items() if label not in comment] == []


@pytest.mark.parametrize("kind", ["Store", "Router", "ConduitNode", "Outfeed", "Announcer"])
def test_proto_states_the_request_limit_of_its_service(kind):
    text = PROTOS[kind.removesuffix("Node").lower()].read_text()
    stated = re.findall(r"request (?:above|of at most|may have at most) (\d+) MiB", text)
    assert {int(size) << 20 for size in stated} == {KINDS[kind].message_limit}
