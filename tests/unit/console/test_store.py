"""How the console shows the status of a Store and its queues."""

import pika
import pytest

from forebay.cli.store.views import queue_row
from forebay.console.kinds import messages
from forebay.console.kinds.queue import queue_item
from forebay.console.kinds.store import usage
from forebay.console.merge import _update_health
from forebay.console.source import Ref
from forebay.console.watcher import status_problems
from forebay.pb.config.v1.config_pb2 import GetStatusResponse
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

STORE = Ref("Store", "n", "main")


def test_stall_that_the_store_reports_is_the_state_of_its_queue():
    assert queue_item(STORE, pb.QueueStatus(state=pb.QUEUE_STATE_RUNNING, stall="no credit")).state == "stalled"
    assert queue_item(STORE, pb.QueueStatus(state=pb.QUEUE_STATE_RUNNING, full="make room")).state == "full"
    paused = pb.QueueStatus(state=pb.QUEUE_STATE_RUNNING, full="make room", paused=True)
    assert queue_item(STORE, paused).state == queue_row(paused)[1] == "paused"


@pytest.mark.parametrize(
    ("fields", "state"),
    [
        ({"dead_letter_problem": "no target"}, "degraded"),
        ({"delivery_problem": "too large"}, "degraded"),
        ({"deduplication_problem": "too many IDs"}, "degraded"),
        ({"counters": {"dead_letters_dropped": 1}}, "degraded"),
        ({"dead_letter_problem": "no target", "paused": True}, "paused"),
        pytest.param({}, "running", id="only a warning"),
    ],
)
def test_queue_with_a_problem_has_the_same_state_as_in_the_command(fields, state):
    status = pb.QueueStatus(name="orders", state=pb.QUEUE_STATE_RUNNING, **fields)
    item = queue_item(STORE, status)
    item.report(Health.WARNING, "Reason", "a problem")
    _update_health(item)
    assert (item.state, queue_row(status)[1], item.health) == (state, state, Health.WARNING)


def test_usage_includes_the_indexes_and_the_resident_memory():
    status = pb.GetStoreResponse(live_bytes=1, garbage_bytes=2, index_bytes=4, resident_bytes=70, resident_limit=128)
    assert usage(status) == {"memory": 0, "disk": 7, "resident": 70, "limit": 128}
    assert "resident" not in usage(pb.GetStoreResponse())


def test_replicas_alarm_is_shown_as_a_failure():
    [problem] = status_problems(STORE, GetStatusResponse(degradations=[{"reason": "ReplicasAlarm"}]))
    assert problem.health is Health.FAILED


def test_browsed_message_shows_its_amqp_properties():
    properties = pika.BasicProperties(type="order", app_id="till", timestamp=86_400)
    delivery = pb.Delivery(message=pb.Message(amqp_properties=b"".join(properties.encode())))
    facts = messages._message(Ref("StoreQueue", "default", "orders"), delivery, failed=False).facts
    assert (facts["Type"], facts["App ID"], facts["Timestamp"]) == ("order", "till", "1970-01-02 00:00:00 UTC")
