"""Counts the messages of a running queue by state. Every view of the queue's depth derives from this count."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.delivery.redelivery import Redelivery
from forebay.store.queueing.queue_core import QueueCore


def count_messages(status: pb.QueueStatus, core: QueueCore, redelivery: Redelivery) -> None:
    """Set the number of messages in each state, their total and their sizes."""
    backing = core.backing
    status.arriving = core.uncommitted
    status.ready = len(backing)
    status.delayed = redelivery.delayed
    status.dead_letters_pending = core.dead_lettering
    # To the backing queue, a delayed message and a waiting dead letter are unacknowledged too.
    status.unacked = backing.unacked - redelivery.delayed - core.dead_lettering
    status.messages = core.messages
    status.ready_bytes = backing.octets
    status.unacked_bytes = backing.unacked_octets - redelivery.delayed_bytes - core.dead_lettering_bytes
    status.message_bytes = core.message_bytes
