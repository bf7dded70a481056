"""Turns a dead letter into the message that a replay publishes. No I/O."""

from forebay.client.shovel import ADDRESS_HEADER, HOPS_HEADER, REASON_HEADER, SHOVEL_HEADER
from forebay.client.store.messages import TOPIC_EXCHANGE, original_message
from forebay.client.store.target import PublishTarget
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.util.qualified_names import split

_SHOVEL_HEADERS = frozenset({ADDRESS_HEADER, HOPS_HEADER, REASON_HEADER, SHOVEL_HEADER})


def is_dead_letter(message: pb.Message) -> bool:
    """Return whether a queue or a Shovel has recorded where a message was going."""
    return bool(message.deaths) or ADDRESS_HEADER in message.headers


def replayed_message(
    letter: pb.Message, source: pb.QueueStatus, target: PublishTarget, *, all_queues: bool = False
) -> pb.Message:
    """Return the copy of a message from the queue `source`, with its durability, properties and virtual host.

    Without a target, it has its former exchange and address. It then goes only to the queue where it died, unless
    `all_queues` is set.
    """
    message = original_message(letter, "")
    message.ClearField("only_queue")
    if source.always_persistent:
        message.transient = False
    if not letter.deaths:
        message.address = letter.headers.get(ADDRESS_HEADER, letter.address)
    if not letter.deaths and is_dead_letter(letter):
        for name in _SHOVEL_HEADERS.intersection(message.headers):
            del message.headers[name]
        target = target if target.route() else PublishTarget(exchange=TOPIC_EXCHANGE)
    if route := target.route(split(source.name)[0]):
        message.ClearField("exchange")
        message.MergeFrom(route.fields)
    elif letter.deaths and not all_queues:
        message.only_queue = letter.deaths[0].queue
    return message
