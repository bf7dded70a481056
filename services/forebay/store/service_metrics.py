"""Prometheus metrics of a store and its queues."""

from collections.abc import Iterable, Sequence
from itertools import chain
from operator import attrgetter
from typing import Literal

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.metrics import ColumnMetric, LabelSets
from forebay.store.queueing.store_snapshot import StoreSnapshot

PREFIX = "forebay_store"
KINDS = ("MEMORY", "DISK", "REPLICAS")
"""The kinds of alarm that block publishers. Each has its own series in the alarm metric."""
_GAUGES = {
    "arriving": "Messages that become ready when their commit is complete.",
    "ready": "Messages ready for delivery.",
    "unacked": "Messages delivered but not yet acknowledged.",
    "delayed": "Messages that are waiting for their redelivery delay to pass.",
    "waiting_for_key": "Ready messages that wait for an earlier one with their ordering key.",
    "blocked_key_seconds": "Longest time for which one message has held up later ones with its ordering key.",
    "dead_letters_pending": "Messages that are retained until their dead letters are durable.",
    "failed": "Failed jobs that the queue keeps.",
    "failed_bytes": "Size of the failed jobs in bytes.",
    "ready_bytes": "Size of the ready messages in bytes.",
    "unacked_bytes": "Size of the unacknowledged messages in bytes.",
    "consumers": "Connected consumers.",
    "consumer_capacity": "Fraction of recent time in which a consumer could accept a message immediately.",
}
_MESSAGE_GAUGES = "arriving", "ready", "unacked", "delayed", "waiting_for_key", "failed"
_COUNTERS = {
    "published": "Messages published to the queue.",
    "delivered": "Messages delivered to consumers, including redeliveries.",
    "redelivered": "Deliveries of messages that had been delivered before.",
    "acked": "Messages acknowledged by consumers.",
    "requeued": "Messages returned to the queue.",
    "rejected": "Messages that consumers rejected.",
    "expired": "Messages that expired.",
    "dropped": "Messages dropped because the queue was full.",
    "refused": "Messages refused because the queue was full.",
    "delivery_limited": "Messages that reached the delivery limit.",
    "duplicates": "Duplicate messages that were not stored again.",
    "dead_lettered": "Messages that were dead-lettered.",
    "purged": "Messages that were purged.",
    "timed_out": "Deliveries that exceeded the acknowledgement timeout.",
    "lost": "Messages whose stored data is missing or damaged.",
}
_OTHER_COUNTERS = {
    "dead_letters_dropped": "Dead letters that a declared queue dropped because of a cycle.",
    "dead_letters_set_aside": "Dead letters set aside, because they had no target that took them.",
    "failed_dropped": "Failed jobs that a queue with RabbitMQ's rules dropped for lack of disk space.",
    "index_damage": "Missing or damaged parts of the queue's index.",
}
_STATES = {
    pb.QUEUE_STATE_RECOVERING: "recovering",
    pb.QUEUE_STATE_RUNNING: "running",
    pb.QUEUE_STATE_CRASHED: "crashed",
}


def service_metrics(snapshot: StoreSnapshot, queues: Sequence[pb.QueueStatus]) -> Iterable[Metric]:
    """Return all metrics for a snapshot of the store and its queues. Temporary queues have no series."""
    lasting = [queue for queue in queues if queue.durable or not queue.HasField("declaration")]
    return chain(_queues(lasting), _alarms(snapshot), _storage(snapshot))


def _queues(queues: Sequence[pb.QueueStatus]) -> Iterable[Metric]:
    series = LabelSets({"queue": queue.name} for queue in queues)
    for name, documentation in _GAUGES.items():
        full = f"{PREFIX}_messages_{name}" if name in _MESSAGE_GAUGES else f"{PREFIX}_{name}"
        yield ColumnMetric(full, documentation, "gauge", series, list(map(attrgetter(name), queues)))
    yield from _totals(queues)
    documentation = "Unix time at which the message at the head of the queue was received."
    yield _times("head_message", documentation, queues, "head_time")
    documentation = "Unix time at which the queue's oldest message in any state was received."
    yield _times("oldest_message", documentation, queues, "oldest_time")
    yield ColumnMetric(
        f"{PREFIX}_queue_state",
        "1 for the queue's current state, else 0.",
        "gauge",
        LabelSets({**labels, "state": text} for labels in series.labels for text in _STATES.values()),
        [float(queue.state == state) for queue in queues for state in _STATES],
    )
    stalled = [float(bool(queue.stall)) for queue in queues]
    documentation = "1 while the queue has messages and consumers, but makes no progress, else 0."
    yield ColumnMetric(f"{PREFIX}_queue_stalled", documentation, "gauge", series, stalled)
    refusing = [float(bool(queue.full)) for queue in queues]
    documentation = "1 while the queue keeps refusing messages because it is full, else 0."
    yield ColumnMetric(f"{PREFIX}_queue_full", documentation, "gauge", series, refusing)
    paused = [float(queue.paused) for queue in queues]
    yield ColumnMetric(f"{PREFIX}_queue_paused", "1 while the queue is paused, else 0.", "gauge", series, paused)
    counters = [queue.counters for queue in queues]
    for name, documentation in (_COUNTERS | _OTHER_COUNTERS).items():
        full = f"{PREFIX}_messages_{name}" if name in _COUNTERS else f"{PREFIX}_{name}"
        yield ColumnMetric(full, documentation, "counter", series, list(map(attrgetter(name), counters)))


def _totals(queues: Sequence[pb.QueueStatus]) -> Iterable[Metric]:
    # A queue that has not opened has no total. To an autoscaler, 0 would mean that there is no work.
    counted = [queue for queue in queues if queue.messages or queue.state == pb.QUEUE_STATE_RUNNING]
    series = LabelSets({"queue": queue.name} for queue in counted)
    messages = [queue.messages for queue in counted]
    sizes = [queue.message_bytes for queue in counted]
    yield ColumnMetric(f"{PREFIX}_queue_messages", "Messages in all states.", "gauge", series, messages)
    yield ColumnMetric(f"{PREFIX}_queue_bytes", "Size of the messages in all states.", "gauge", series, sizes)


def _times(
    name: str, documentation: str, queues: Sequence[pb.QueueStatus], field: Literal["head_time", "oldest_time"]
) -> Metric:
    known = [queue for queue in queues if queue.HasField(field)]
    return ColumnMetric(
        f"{PREFIX}_{name}_timestamp_seconds",
        documentation,
        "gauge",
        LabelSets({"queue": queue.name} for queue in known),
        [getattr(queue, field).ToMilliseconds() / 1000 for queue in known],
    )


def _alarms(snapshot: StoreSnapshot) -> Iterable[Metric]:
    raised = {alarm.kind for alarm in snapshot.alarms}
    alarms = GaugeMetricFamily(f"{PREFIX}_alarm", "1 while this alarm blocks publishers, else 0.", labels=["kind"])
    for kind in KINDS:
        alarms.add_metric([kind.lower()], float(kind in raised))
    yield alarms
    yield _gauge("messages_unconfirmed", "Published messages that are not yet confirmed.", snapshot.unconfirmed)
    yield _gauge("memory_bytes", "Memory used by messages.", snapshot.memory)
    yield _gauge("memory_limit_bytes", "Message memory above which publishers are blocked.", snapshot.memory_limit)
    yield _gauge("resident_bytes", "Resident memory that the kernel cannot reclaim.", snapshot.resident)
    yield _gauge(
        "resident_limit_bytes", "Limit of the resident memory; 0 in a shared process.", snapshot.resident_limit
    )
    yield _gauge("publisher_state_bytes", "Memory used for deduplication.", snapshot.publisher_bytes)
    yield _counter("publishers_forgotten", "Times that a queue forgot a publisher.", snapshot.publishers_forgotten)
    yield _gauge("disk_free_bytes", "Free space on the data volume.", snapshot.disk_free)
    yield _gauge("disk_limit_bytes", "Free space below which publishers are blocked.", snapshot.disk_limit)


def _storage(snapshot: StoreSnapshot) -> Iterable[Metric]:
    stats = snapshot.persistent
    yield _gauge(
        "kept_messages", "Message bodies in the message store, excluding those embedded in indexes.", stats.messages
    )
    yield _gauge("live_bytes", "Size of the referenced bodies in the message store.", stats.live_bytes)
    yield _gauge("garbage_bytes", "Size of the unreferenced bodies that await garbage collection.", stats.garbage_bytes)
    indexes = snapshot.indexes
    yield _gauge("index_bytes", "Size of the queue indexes, including embedded bodies and garbage.", indexes.size)
    yield _gauge("index_garbage_bytes", "Size of the index records that are no longer needed.", indexes.garbage)
    yield _gauge("disk_reserve_bytes", "Space that is set aside for draining a full volume.", snapshot.reserve)
    yield _gauge("files", "Message files.", stats.files)
    yield _counter("reads", "Messages read from files.", stats.reads)
    yield _counter("cold_reads", "Message reads that missed the page cache.", stats.cold_reads)
    yield _counter("writes", "Messages written to files.", stats.writes)
    yield _counter("written_bytes", "Bytes written to message files.", stats.written_bytes)
    yield _counter("index_writes", "Writes of queue indexes.", snapshot.index_writes)
    yield _counter("io_sync_ops", "Syncs of message files and indexes.", stats.syncs + snapshot.index_syncs)
    seconds = stats.sync_seconds + snapshot.index_sync_seconds
    yield _counter("io_sync_time_seconds", "Time spent syncing message files and indexes.", seconds)
    yield _counter("gc_bytes", "Bytes copied by garbage collection.", stats.gc_bytes)
    yield _counter("damaged", "Damaged records that were discarded.", stats.damaged)
    yield _gauge("missing_bodies", "Message bodies that were missing at startup, across all queues.", stats.missing)


def _gauge(name: str, documentation: str, value: float) -> Metric:
    return GaugeMetricFamily(f"{PREFIX}_{name}", documentation, value=value)


def _counter(name: str, documentation: str, value: float) -> Metric:
    return CounterMetricFamily(f"{PREFIX}_{name}", documentation, value=value)
