"""The names of the queues behind direct reply-to."""

from hashlib import sha256

DIRECT_REPLY_TO = "amq.rabbitmq.reply-to"


def reply_queue_name(key: bytes) -> str:
    """Return the name for a requester's secret key. Responders learn the name, but cannot take the queue with it."""
    return f"{DIRECT_REPLY_TO}.{sha256(key).hexdigest()[:32]}"
