"""Tests the shop against a real, temporary Store. Run it with `pytest`."""

from types import ModuleType

import pytest
from worker import ship

from forebay.testing import TemporaryServices


@pytest.fixture
def shop(services: TemporaryServices) -> ModuleType:
    import shop

    services.store().purge("orders")  # All tests share the queue.
    return shop


def test_a_repeated_request_places_one_order(shop: ModuleType, services: TemporaryServices) -> None:
    for _ in range(2):
        assert shop.place_order("1042", "anchor") == ({"queued": "anchor"}, 202)
    assert [order.message.body for order in services.store().get("orders", 9)] == [b'{"item": "anchor"}']


def test_an_order_that_cannot_be_shipped_is_kept(shop: ModuleType, services: TemporaryServices) -> None:
    store = services.store()
    with store.worker("orders", ship), store.consume("orders-failed") as failed:
        shop.place_order("1043", "sail")
        assert failed.receive(timeout=60).message_id == "1043"
