"""The names in which an attached process may answer."""

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.processes import ProcessTable
from forebay.router.settings import NameRule
from unit.router.switches import attach, make_switch, receipt


@pytest.mark.parametrize(("name", "allowed"), [("a-ended", True), ("a-taken", False), ("b-vacant", False)])
async def test_process_answers_only_for_vacant_names_that_its_certificate_allows(name, allowed):
    switch = make_switch(names=[NameRule("team-a", ["a-*"])])
    attach(switch, "a-taken", "sender", process="other")
    attachment = ProcessTable(switch).attach(pb.Hello(process="p", incarnation=1), ("team-a",))
    attachment.handle(pb.AttachRequest(freight=pb.Freight(receipts=[receipt("sender@x", f"{name}@x")])))
    assert [each.name for each in switch.alarms.raised()] == ([] if allowed else ["skal-protocol-wrong-sender"])
