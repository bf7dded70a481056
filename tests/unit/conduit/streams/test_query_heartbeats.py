"""A generated stub passes each response of a query to the program, so heartbeats are sent only on request."""

from types import SimpleNamespace

import pytest

from forebay.common.errors import UnavailableError
from forebay.conduit import servicer
from forebay.pb.conduit.v1 import conduit_pb2 as pb


@pytest.mark.parametrize(("is_requested", "expected"), [(False, []), (True, [pb.QueryResponse()])])
async def test_query_has_heartbeats_only_on_request(monkeypatch, is_requested, expected):
    heartbeats = []
    monkeypatch.setattr(servicer, "send_heartbeats", lambda _context, heartbeat: heartbeats.append(heartbeat()))
    service = servicer.ConduitServicer()
    participant = SimpleNamespace(query=lambda *_, **__: service.end())
    service.node = SimpleNamespace(runtime=SimpleNamespace(participant=participant, advance=lambda: None))
    with pytest.raises(UnavailableError):
        await anext(service.Query(pb.QueryRequest(uri="/a", heartbeats=is_requested), None))
    assert heartbeats == expected
