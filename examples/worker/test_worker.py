"""Tests the handler against a real, temporary Store. Install pytest, and run `pytest` in this directory."""

import asyncio

import pytest
from worker import handle

from forebay.client import Delivery, Store
from forebay.testing import TemporaryStore

QUEUES = {"invoices": {"deliveryLimit": 3, "deadLetter": {"address": "failed"}}, "failed": {}}


async def dead_letter_of(address: str, body: str) -> Delivery:
    async with Store.connect(address) as store, store.worker("invoices", handle), store.consume("failed") as failed:
        await store.publish("invoices", body)
        [letter] = await failed.read()
        return letter


@pytest.mark.forebay_store(QUEUES)
@pytest.mark.parametrize("body", ["not JSON", '{"amount": 5}'])
def test_a_bad_invoice_becomes_a_dead_letter(forebay_store: TemporaryStore, body: str) -> None:
    letter = asyncio.run(dead_letter_of(forebay_store.address, body))
    assert letter.body == body.encode()
