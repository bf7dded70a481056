"""Counts the messages of a running queue by state. Every view of the queue's depth derives from this count."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.delivery.redelivery import Redelivery
from forebay.store.queueing.queue_core import QueueCore


def count_messages(status: pb.QueueStatus, core: QueueCore, redelivery: Redelivery) -> None:
    """Fill in the message counts and sizes of a queue's `status`, such as ready, unacknowledged and delayed."""
    depth = core.depth
    status.arriving = core.uncommitted
    status.ready = core.ready
    status.delayed = redelivery.delayed
    status.dead_letters_pending = core.dead_lettering
    # For the length limits, a delayed message is unacknowledged too.
    status.unacked = depth.unacked - redelivery.delayed
    status.messages = core.messages
    status.ready_bytes = core.ready_bytes
    status.unacked_bytes = depth.unacked_bytes - redelivery.delayed_bytes
    status.message_bytes = core.message_bytes
