"""Delivery flags of a message."""

from enum import IntFlag

from forebay.pb.router.v1 import router_pb2 as pb


class Flag(IntFlag):
    """Delivery options of a message. Combine them with `|`."""

    NONE = 0
    """No options. With `Thread.send`, a failure of the message is not reported."""
    OUT_OF_ORDER_OK = pb.FLAG_OUT_OF_ORDER_OK
    """The recipient may get this message before earlier messages from the same sender."""
    DROP_OK = pb.FLAG_DROP_OK
    """The message may be lost: it is sent once, and never retransmitted."""
    NOTIFY_DROP = pb.FLAG_NOTIFY_DROP
    """The sender receives a `Dropped` event if the message is dropped.

    `Thread.send` adds it, unless its flags are `NONE` or include `DROP_OK`.
    """
    URGENT = pb.FLAG_URGENT
    """The message goes ahead of the non-urgent messages in the recipient's queue."""
    MULTICAST = pb.FLAG_MULTICAST
    """The message is addressed to a group. Set by `Thread.multicast`."""
    REQUEST = pb.FLAG_REQUEST
    """The sender awaits a reply. Set by `Thread.request`."""
    REPLY = pb.FLAG_REPLY
    """The message is a reply. Set by `Thread.reply`."""
    CONFIRM = pb.FLAG_CONFIRM
    """The sender waits for a confirmation that the recipient has handled the message.

    For a multicast, the confirmation shows only that a router has forwarded it. Set by `Thread.send_confirmed`.
    """


# Plain ints for the per-message path, where IntFlag's operators (half a microsecond each) are too slow.
OUT_OF_ORDER_OK = int(Flag.OUT_OF_ORDER_OK)
DROP_OK = int(Flag.DROP_OK)
NOTIFY_DROP = int(Flag.NOTIFY_DROP)
URGENT = int(Flag.URGENT)
MULTICAST = int(Flag.MULTICAST)
REQUEST = int(Flag.REQUEST)
REPLY = int(Flag.REPLY)
CONFIRM = int(Flag.CONFIRM)
RETRANSMITTED = int(pb.FLAG_RETRANSMITTED)
PROMPT_RECEIPT = int(pb.FLAG_PROMPT_RECEIPT)
MAY_DECLINE = int(pb.FLAG_MAY_DECLINE)
SENT_ONCE = DROP_OK | MULTICAST
