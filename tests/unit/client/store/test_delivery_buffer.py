"""A consumer's buffer keeps deliveries in order, and restores exactly the credit that they have used."""

import asyncio

import pytest

from forebay.client.settings import ConsumeSettings
from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.client.store.delivery_buffer import DeliveryBuffer
from forebay.pb.store.v1 import store_pb2 as pb
from support.common.fake_clock import settle


@pytest.fixture
def settlements():
    return SettlementBuffer(100, *[lambda *_: None] * 3)


def new_buffer(*, has_fixed_credit=False, **settings):
    return DeliveryBuffer(ConsumeSettings(**settings), has_fixed_credit=has_fixed_credit)


def receive(buffer, count, body=b""):
    numbers = range(buffer.last_number + 1, buffer.last_number + count + 1)
    deliveries = [pb.Delivery(number=number, message=pb.Message(body=body)) for number in numbers]
    response = pb.ConsumeResponse(deliveries=deliveries, credit_bytes=10 * count)
    buffer.receive(response, [Delivery(delivery, None) for delivery in deliveries])
    return response


def numbers_of(deliveries):
    return [delivery.raw.number for delivery in deliveries]


@pytest.mark.parametrize(("has_fixed_credit", "credit"), [(False, 3), (True, 0)])
def test_credit_is_restored_once(settlements, has_fixed_credit, credit):
    buffer = new_buffer(has_fixed_credit=has_fixed_credit)
    receive(buffer, 3)
    buffer.restore_credit(settlements)
    buffer.restore_credit(settlements)
    request = settlements.take()
    assert (request.credit, request.credit_bytes) == (credit, 30)


def test_new_stream_gets_no_credit_for_the_deliveries_of_the_last(settlements):
    buffer = new_buffer()
    receive(buffer, 3)
    buffer.start_stream()
    receive(buffer, 1)
    buffer.restore_credit(settlements)
    request = settlements.take()
    assert (request.credit, request.credit_bytes) == (1, 10)


def test_only_the_delivery_that_was_taken_last_is_put_back():
    buffer = new_buffer()
    receive(buffer, 3)
    first, second = buffer.pop(), buffer.pop()
    buffer.put_back(first)
    buffer.put_back(second)
    assert numbers_of(buffer.pop_all()) == [2, 3]
    assert buffer.pop() is None


def test_untaken_deliveries_are_removed_from_the_newest():
    buffer = new_buffer()
    receive(buffer, 3)
    buffer.pop()
    assert (numbers_of(buffer.remove_untaken()), len(buffer)) == ([3, 2], 0)


async def test_reading_pauses_at_the_byte_limit_until_the_deliveries_are_taken(settlements):
    buffer = new_buffer(buffer_bytes=1000)
    await buffer.wait_for_room(receive(buffer, 1, bytes(600)))
    waiting = asyncio.create_task(buffer.wait_for_room(receive(buffer, 1, bytes(600))))
    await settle()
    assert not waiting.done()
    buffer.restore_credit(settlements)
    await waiting


@pytest.mark.parametrize("method", ["append", "put_back"])
def test_delivery_that_is_added_later_wakes_the_application(method):
    buffer = new_buffer()
    receive(buffer, 1)
    delivery = buffer.pop()
    buffer.changed.clear()
    getattr(buffer, method)(delivery)
    assert (buffer.changed.is_set(), buffer.pop_all()) == (True, [delivery])
