"""Tests the shop against real, temporary services. Run it with `pytest`."""

import json
from contextlib import closing
from http.client import HTTPConnection

import pytest
from prices import quote

from forebay.testing import TemporaryServices

pytestmark = pytest.mark.forebay_services("forebay.yaml")


def call(shop: str, method: str, path: str) -> tuple[int, object]:
    with closing(HTTPConnection(shop)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, json.load(response)


def test_an_order_is_shipped(shop: str, forebay_services: TemporaryServices) -> None:
    shipments = forebay_services.conduit().attach().subscribe("/shipments")
    assert call(shop, "POST", "/orders/anchor") == (202, {"queued": "anchor"})
    assert shipments.receive(timeout=60).samples == [b'{"shipped": "anchor"}']


def test_a_price_comes_from_the_other_program(shop: str, forebay_services: TemporaryServices) -> None:
    forebay_services.router().thread("prices", quote)
    assert call(shop, "GET", "/prices/anchor") == (200, {"cents": 600})
