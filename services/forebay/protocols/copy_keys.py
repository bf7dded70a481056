"""Records the `CC` and `BCC` keys of an AMQP message, so that a replay of it reaches the same queues.

The record is in `Message.headers`, which archives keep and AMQP consumers do not receive. It names the exchange and the
address too, and has no effect on a message that is published to others.
"""

import json
from collections.abc import Sequence

from forebay.pb.store.v1 import store_pb2 as pb

COPIES_HEADER = "x-forebay-copies"
MAX_COPIES = 100
"""Maximum number of routing keys in `CC` and in `BCC`."""
MAX_KEY_LENGTH = 255


def record_copies(message: pb.Message, keys: Sequence[str]) -> None:
    """Replace the record of a message's further routing keys."""
    if keys:
        message.headers[COPIES_HEADER] = json.dumps([message.exchange, message.address, *keys])
    elif COPIES_HEADER in message.headers:
        del message.headers[COPIES_HEADER]


def copies_of(message: pb.Message) -> Sequence[str]:
    """Return the further routing keys that apply. A header that `record_copies` cannot have written is only text."""
    if COPIES_HEADER not in message.headers or not (message.amqp_properties and message.HasField("exchange")):
        return ()
    try:
        exchange, address, *keys = json.loads(message.headers[COPIES_HEADER])
        is_valid = len(keys) <= 2 * MAX_COPIES and all(len(str.encode(key)) <= MAX_KEY_LENGTH for key in keys)
    except (ValueError, TypeError, RecursionError):
        return ()
    return keys if is_valid and (exchange, address) == (message.exchange, message.address) else ()


def visible_copies(message: pb.Message) -> Sequence[str]:
    """Like `copies_of`, without the keys from `BCC`, which come last."""
    keys = copies_of(message)
    try:
        named = json.loads(message.headers["CC"]) if keys and "CC" in message.headers else []
    except (ValueError, RecursionError):
        return ()
    return keys[: sum(isinstance(key, str) for key in named)] if isinstance(named, list) else ()
