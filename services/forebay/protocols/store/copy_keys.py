"""Records an AMQP message's `CC` and `BCC` routing keys, so that a replay reaches the same queues.

The keys are stored in an internal entry of `Message.headers`. Archives keep that entry, and AMQP consumers do not
receive it. The entry also records the message's exchange and address. It is ignored if the message is later published
to a different exchange or address.
"""

import json
from collections.abc import Sequence

from forebay.pb.store.v1 import store_pb2 as pb

COPIES_HEADER = "x-forebay-copies"
MAX_COPIES = 100
"""Maximum number of routing keys in `CC` and in `BCC`."""
MAX_KEY_LENGTH = 255


def record_copies(message: pb.Message, keys: Sequence[str]) -> None:
    """Store a message's `CC` and `BCC` routing keys in its internal header, replacing any earlier ones."""
    if keys:
        message.headers[COPIES_HEADER] = json.dumps([message.exchange, message.address, *keys])
    elif COPIES_HEADER in message.headers:
        del message.headers[COPIES_HEADER]


def copies_of(message: pb.Message) -> Sequence[str]:
    """Return the `CC` and `BCC` routing keys recorded in a message.

    The result is empty if the message has no AMQP properties or no exchange. It is also empty if the header is
    malformed, or was recorded for another exchange or address.
    """
    if not (message.amqp_properties and COPIES_HEADER in message.headers and message.HasField("exchange")):
        return ()
    try:
        exchange, address, *keys = json.loads(message.headers[COPIES_HEADER])
        is_valid = len(keys) <= 2 * MAX_COPIES and all(len(str.encode(key)) <= MAX_KEY_LENGTH for key in keys)
    except ValueError, TypeError, RecursionError:
        return ()
    return keys if is_valid and (exchange, address) == (message.exchange, message.address) else ()


def visible_copies(message: pb.Message) -> Sequence[str]:
    """Return the routing keys from a message's `CC` header that apply, without those from `BCC`."""
    keys = copies_of(message)
    try:
        named = json.loads(message.headers["CC"]) if keys and "CC" in message.headers else []
    except ValueError, RecursionError:
        return ()
    return keys[: sum(isinstance(key, str) for key in named)] if isinstance(named, list) else ()
