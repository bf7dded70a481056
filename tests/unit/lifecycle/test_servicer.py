"""The handlers of LifecycleService."""

from unittest.mock import Mock

from forebay.lifecycle.servicer import LifecycleServicer
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb


async def test_page_token_skips_nothing_when_listed_data_is_purged(monkeypatch):
    detached = [Mock(entry=Mock(id=each)) for each in "bca"]
    servicer = LifecycleServicer(Mock(list_detached=lambda: detached))
    monkeypatch.setattr(servicer, "_message", lambda data: pb.DetachedData(id=data.entry.id))
    first = await servicer.ListDetached(pb.ListDetachedRequest(page_size=2), None)
    detached.pop()
    second = await servicer.ListDetached(pb.ListDetachedRequest(page_token=first.next_page_token), None)
    assert [each.id for each in (*first.detached, *second.detached)] == ["a", "b", "c"]
    assert not second.next_page_token
