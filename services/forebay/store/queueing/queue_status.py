"""Queue counters, and conversion of a queue's state to API messages."""

from dataclasses import dataclass

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.protocol import BackingQueue, LevelStats
from forebay.store.backing.run import Run
from forebay.store.queueing.delivery.consumers import Consumer

MAX_REPORTED_CREDIT = (1 << 32) - 1
"""Largest credit that fits the API's uint32 field."""


@dataclass(slots=True)
class QueueCounters:
    """Message counts since the service started. The fields match `pb.QueueCounters`."""

    published: int = 0
    delivered: int = 0
    redelivered: int = 0
    acked: int = 0
    auto_acked: int = 0
    polled: int = 0
    requeued: int = 0
    rejected: int = 0
    expired: int = 0
    dropped: int = 0
    refused: int = 0
    delivery_limited: int = 0
    duplicates: int = 0
    dead_lettered: int = 0
    purged: int = 0
    dead_letters_dropped: int = 0
    dead_letters_set_aside: int = 0
    timed_out: int = 0
    lost: int = 0
    index_damage: int = 0

    def to_proto(self) -> pb.QueueCounters:
        """Convert to the API message."""
        return pb.QueueCounters(**{name: value for name in self.__slots__ if (value := getattr(self, name))})


def fill_head_time(status: pb.QueueStatus, head: Run | None) -> None:
    """Set `status.head_time` to the arrival time of the queue's first message, if that is in memory."""
    if head and head.contents:
        status.head_time.FromMilliseconds(pb.Message.FromString(head.contents[0]).taken_ms)


def add_failed_jobs(status: pb.QueueStatus, keeper: pb.QueueStatus) -> None:
    """Add the status of the internal queue that keeps a queue's failed jobs to that queue's `status`."""
    status.failed, status.failed_bytes = keeper.messages, keeper.message_bytes
    status.counters.expired += keeper.counters.expired
    status.counters.purged += keeper.counters.purged
    status.counters.failed_dropped = keeper.counters.dropped


def level_stats_to_proto(stats: LevelStats) -> pb.QueueInsides:
    """Convert the state of one priority level to the API message."""
    return pb.QueueInsides(
        priority=stats.level,
        q1=stats.q1,
        q2=stats.q2,
        delta=stats.delta,
        q3=stats.q3,
        q4=stats.q4,
        next_seq=stats.next_seq,
        target_ram_count=stats.target_ram_count,
        ram_count=stats.ram_count,
        ram_bytes=stats.ram_bytes,
        ingress_rate=stats.ingress_rate,
        egress_rate=stats.egress_rate,
        ack_ingress_rate=stats.ack_ingress_rate,
        ack_egress_rate=stats.ack_egress_rate,
    )


def consumer_to_proto(consumer: Consumer, backing: BackingQueue, busy_seconds: float) -> pb.ConsumerStatus:
    """Convert a consumer to the API message. `busy_seconds` is the age of its oldest delivery."""
    status = pb.ConsumerStatus(
        name=consumer.name,
        peer=consumer.peer,
        unacked=consumer.outstanding.count,
        prefetch=consumer.prefetch,
        credit=min(max(consumer.credit, 0), MAX_REPORTED_CREDIT),
        active=consumer.active,
        exclusive=consumer.exclusive,
        priority=consumer.priority,
        no_ack=consumer.no_ack,
        lacks_credit=consumer.lacks_credit,
        connection=consumer.connection,
        acked=consumer.outstanding.next - 1 if consumer.no_ack else consumer.acked,
        failed=consumer.failed,
        seconds_per_message=consumer.recent_count and (consumer.recent_seconds + busy_seconds) / consumer.recent_count,
    )
    if consumer.outstanding.count:
        oldest = consumer.outstanding.spans[0]._replace(count=1)
        (message,) = backing.held([oldest])
        status.oldest.position, status.oldest.seconds = backing.position(oldest), busy_seconds
        status.oldest.message_id = pb.Message.FromString(message.contents[0]).message_id if message.contents else ""
    return status
