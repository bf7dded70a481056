"""Tests the shop against real, temporary services. Run it with `pytest`."""

from types import ModuleType

import pytest

from forebay.testing import TemporaryServices


@pytest.fixture
def shop(services: TemporaryServices) -> ModuleType:
    import shop

    services.store().purge("orders")  # All tests share the queue.
    return shop


def test_an_order_is_queued(shop: ModuleType, services: TemporaryServices) -> None:
    assert shop.place_order("anchor") == {"queued": "anchor"}
    assert [order.message.body for order in services.store().get("orders")] == [b'{"item": "anchor"}']


def test_a_price_comes_from_the_other_program(shop: ModuleType, services: TemporaryServices) -> None:
    with services.router() as prices, services.conduit() as conduit:
        prices.thread("prices", lambda thread, request: thread.reply(request, "price", b"600"))
        searches = conduit.attach().subscribe("/searches")
        assert shop.get_price("anchor") == {"cents": 600}
        assert searches.receive(timeout=60).samples == [b"anchor"]
