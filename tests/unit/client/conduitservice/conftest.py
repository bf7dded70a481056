"""Fixtures for a fake node. Closing waits only briefly for the outcomes and the ends that a fake withholds."""

from functools import partial

import pytest

from forebay.client.conduitservice import Attachment, attachment_stream
from forebay.common.backoff import BackoffSettings
from forebay.common.ending import hand_over
from unit.client.conduitservice.fake_node import FakeNode


@pytest.fixture
def handover_seconds():
    return 0.05


@pytest.fixture(autouse=True)
def limited_handover(monkeypatch, handover_seconds):
    for module in "attachment", "publisher":
        limited = partial(hand_over, seconds=handover_seconds)
        monkeypatch.setattr(f"forebay.client.conduitservice.{module}.hand_over", limited)
    monkeypatch.setattr("forebay.client.conduitservice.subscription.CLOSE_SECONDS", 0.01)


@pytest.fixture
def node(monkeypatch):
    monkeypatch.setattr(attachment_stream, "BACKOFF", BackoffSettings(0.001, 0.001))
    monkeypatch.setattr("forebay.client.conduitservice.publisher.POLL_INTERVAL", 0.001)
    return FakeNode()


@pytest.fixture
async def attachment(node):
    async with Attachment(node, "test") as attachment:
        yield attachment
