"""The names of the queues behind direct reply-to."""

from hashlib import sha256

DIRECT_REPLY_TO = "amq.rabbitmq.reply-to"


def reply_queue_name(key: bytes) -> str:
    """Return the name of a requester's direct reply-to queue, which is derived from a hash of its secret key.

    Responders learn the name, but cannot consume from the queue without the key.
    """
    return f"{DIRECT_REPLY_TO}.{sha256(key).hexdigest()[:32]}"
