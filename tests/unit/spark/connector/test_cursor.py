"""A batch removes no message from a queue that was restored or created again. The Store is a fake."""

from unittest.mock import Mock

import pytest

from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.cursor import REPLACED, QueueCursor
from forebay_spark.connector.ranges import QueueRanges

BATCH = QueueRanges("first", (range(5),))
"""It has no incarnation, so the Store could not refuse its commit."""


def positions(queue_id):
    levels = [{"next": 9, "reserved": 9}]
    return pb.GetPositionsResponse(queue_id=queue_id, levels=levels, reserved_without_incarnation=True)


@pytest.fixture
def store():
    return Mock(positions=Mock(return_value=positions("first")))


def cursor_of(store):
    connection = Mock(call=lambda call: call(store), positions=store.positions)
    connection.start = lambda call: Mock(result=lambda: call(store))
    return QueueCursor(connection, "jobs", BATCH, fail_on_loss=False)


@pytest.mark.parametrize(("queue_id", "is_committed"), [("first", True), ("second", False)])
def test_batch_of_an_earlier_run_is_committed_only_to_its_own_queue(store, queue_id, is_committed):
    store.positions.return_value = positions(queue_id)
    cursor_of(store).commit(BATCH)
    assert store.commit.called == is_committed


def test_batch_is_not_committed_to_a_queue_that_was_replaced_while_it_was_read(store):
    cursor = cursor_of(store)
    store.positions.return_value = positions("second")
    cursor.positions(Mock(result=Mock(side_effect=FailedPreconditionError("replaced", reason=REPLACED))))
    cursor.commit(BATCH)
    store.commit.assert_not_called()
