"""Encodes stored messages as the frames of `basic.deliver` or `basic.get-ok`, in one pass."""

from collections.abc import Sequence
from struct import Struct

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import AmqpOctets
from forebay.store.amqp_codec.fields import LONG, short_string
from forebay.store.amqp_codec.frames import (
    BASIC,
    BODY,
    BODY_START,
    CONTENT,
    END,
    FRAME,
    HEADER,
    HEADER_START,
    METHOD,
    OVERHEAD,
    Method,
    body_frames,
)
from forebay.store.amqp_codec.properties import SENDER_PREFIX, exchange_of, for_delivery

_TAG = Struct(">Q?")
"""Binary layout of two fields of a delivery: the delivery tag and the redelivered flag."""


class DeliveryEncoder:
    """Encodes the delivery frames for one consumer."""

    __slots__ = ("_after_tag", "_before_tag", "_channel", "_frame_max", "_method", "_origin", "_suffix")

    def __init__(self, channel: int, frame_max: int, consumer_tag: str, remaining: int = 0) -> None:
        """Precompute the fixed parts of the `basic.deliver` frames for one consumer.

        If `consumer_tag` is empty, `basic.get-ok` is encoded instead. That frame reports `remaining` as the number of
        messages left in the queue.
        """
        self._channel = channel
        self._frame_max = frame_max
        if consumer_tag:
            self._method = LONG.pack(Method.BASIC_DELIVER) + short_string(consumer_tag)
            self._suffix = b""
        else:
            self._method = LONG.pack(Method.BASIC_GET_OK)
            self._suffix = LONG.pack(remaining)
        self._origin: object = None
        self._before_tag = b""
        self._after_tag = b""

    def encode(
        self, contents: Sequence[bytes], earlier: Sequence[int], tag: int, large_bytes: int, *, counted: bool
    ) -> list[tuple[bytes, bytes]]:
        """Encode stored messages as AMQP delivery frames, and return a list of (frames, large body) pairs.

        A body above `large_bytes` is not framed. It is returned as the second item of a pair, and must be sent after
        that pair's frames. Otherwise the second item is b"".

        `earlier` has each message's number of earlier deliveries, or -1 if unknown. If `counted` is set, a number above
        0 is also sent as a header.
        """
        channel = self._channel
        max_body_bytes = large_bytes if large_bytes + OVERHEAD < self._frame_max else self._frame_max - OVERHEAD
        pieces = []
        parts: list[bytes] = []
        for at, content in enumerate(contents):
            count = earlier[at]
            message = AmqpOctets.FromString(content)
            origin = message.exchange or message.HasField("exchange"), message.address[:255]
            if origin != self._origin:
                self._origin = origin
                self._prepare_method(message)
            properties = message.amqp_properties
            if not properties or message.death or (counted and count > 0) or SENDER_PREFIX in properties:
                limit = self._frame_max - OVERHEAD - CONTENT.size
                properties = for_delivery(pb.Message.FromString(content), max(count, 0) if counted else 0, limit)
            body = message.body
            size = len(body)
            header = HEADER_START.pack(END, HEADER, channel, CONTENT.size + len(properties), BASIC, size)
            parts += self._before_tag, _TAG.pack(tag, count), self._after_tag, header, properties
            if 0 < size <= max_body_bytes:
                parts += BODY_START.pack(END, BODY, channel, size), body
            parts.append(END)
            if size > large_bytes:
                pieces.append((b"".join(parts), body))
                parts = []
            elif size > max_body_bytes:
                parts += body_frames(channel, body, self._frame_max)
            tag += 1
        if parts:
            pieces.append((b"".join(parts), b""))
        return pieces

    def _prepare_method(self, message: AmqpOctets) -> None:
        self._after_tag = short_string(exchange_of(message)) + short_string(message.address) + self._suffix
        size = len(self._method) + _TAG.size + len(self._after_tag)
        self._before_tag = FRAME.pack(METHOD, self._channel, size) + self._method
