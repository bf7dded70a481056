import asyncio

import pytest

from forebay.client import ClosedError, NotStoredError
from forebay.client.store.confirm_waiters import ConfirmWaiters
from forebay.pb.store.v1 import store_pb2 as pb


def confirm(first, count, outcome=pb.OUTCOME_CONFIRMED, reason=""):
    return pb.Confirm(first=first, count=count, outcome=outcome, reason=reason)


def outcome_of(confirmations, number):
    waiter = asyncio.get_running_loop().create_future()
    confirmations.wait_for_outcome(number, waiter)
    return waiter


@pytest.fixture
def confirmations():
    return ConfirmWaiters()


async def test_waiter_completes_when_its_last_message_is_confirmed(confirmations):
    waiters = {number: confirmations.wait_through(number) for number in (5, 2, 3)}
    confirmations.confirm(confirm(1, 3))
    assert [waiters[number].done() for number in (2, 3, 5)] == [True, True, False]
    confirmations.confirm(confirm(4, 2))
    assert await waiters[5] is None


async def test_single_message_waiter_gets_the_confirm_that_covers_it(confirmations):
    stored, refused = outcome_of(confirmations, 1), outcome_of(confirmations, 2)
    confirmations.confirm(confirm(1, 1))
    confirmations.confirm(confirm(2, 1, pb.OUTCOME_REFUSED, "the queue jobs is full"))
    assert (await stored).outcome == pb.OUTCOME_CONFIRMED
    assert (await refused).reason == "the queue jobs is full"


async def test_failures_of_unawaited_publishes_are_raised_once(confirmations):
    confirmations.confirm(confirm(1, 5))
    confirmations.confirm(confirm(6, 2, pb.OUTCOME_REFUSED, "the queue jobs is full"))
    confirmations.confirm(confirm(8, 1, pb.OUTCOME_UNROUTED))
    with pytest.raises(
        NotStoredError, match=r"message 6 was not stored \(and 2 more like it\): the queue jobs is full"
    ):
        confirmations.raise_if_failed()
    confirmations.raise_if_failed()


async def test_unrouted_message_error_suggests_binding_a_queue(confirmations):
    confirmations.confirm(confirm(1, 1, pb.OUTCOME_UNROUTED))
    with pytest.raises(NotStoredError, match=r"no queue is bound to its address \(the routing key\): bind one"):
        confirmations.raise_if_failed()


async def test_duplicate_outcome_is_not_a_publish_failure(confirmations):
    confirmations.confirm(confirm(1, 1, pb.OUTCOME_DUPLICATE))
    confirmations.raise_if_failed()


async def test_failure_delivered_to_a_waiter_is_not_raised_again(confirmations):
    waiter = outcome_of(confirmations, 2)
    confirmations.confirm(confirm(1, 2, pb.OUTCOME_REFUSED, "full"))
    assert waiter.result().reason == "full"
    with pytest.raises(NotStoredError) as caught:
        confirmations.raise_if_failed()
    assert caught.value.count == 1


@pytest.mark.parametrize("outcome", [pb.OUTCOME_REFUSED, pb.OUTCOME_UNROUTED])
@pytest.mark.parametrize("flushing", [(), (2,), (1, 2, 2)])
@pytest.mark.parametrize("publishing", [(), (2,), (1, 2)])
async def test_each_failure_is_reported_once_whoever_waits_for_it(confirmations, outcome, flushing, publishing):
    for number in flushing:
        confirmations.wait_through(number)
    waiters = [outcome_of(confirmations, number) for number in publishing]
    confirmations.confirm(confirm(1, 2, outcome))
    reported = sum(waiter.result().outcome == outcome for waiter in waiters)
    try:
        confirmations.raise_if_failed()
    except NotStoredError as error:
        reported += error.count
    assert reported == 2


async def test_canceled_confirm_waiter_does_not_affect_the_others(confirmations):
    canceled, waiter = outcome_of(confirmations, 1), outcome_of(confirmations, 2)
    canceled.cancel()
    confirmations.confirm(confirm(1, 2))
    assert (await waiter).count == 2


async def test_publisher_failure_is_raised_in_all_confirm_waiters(confirmations):
    waiters = [outcome_of(confirmations, 1), confirmations.wait_through(9)]
    confirmations.fail(ClosedError("over"))
    for found in await asyncio.gather(*waiters, return_exceptions=True):
        assert isinstance(found, ClosedError)
