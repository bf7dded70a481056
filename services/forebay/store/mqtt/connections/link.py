"""The state that the handlers of one MQTT connection share.

It has the transport, the protocol version and the client's identity.
"""

import asyncio
from collections.abc import Callable
from itertools import groupby
from typing import TYPE_CHECKING

from forebay.store.listeners.client import Client
from forebay.store.listeners.output import CHUNK_BYTES, Output
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.packets import Codec

if TYPE_CHECKING:
    from forebay.store.broker.session import Session
    from forebay.store.mqtt.sessions.session import ClientSession

MAX_UNREAD_REPLIES = 100_000


class Link:
    """The state that the handlers of one MQTT connection share, such as its socket and its session.

    The callback `fail` closes the connection at once. The callback `finish` closes it after the pending
    acknowledgements have been sent.

    The attributes `access` and `session` are set when the client logs in.
    """

    __slots__ = (
        "access",
        "anonymous_user",
        "client",
        "closed",
        "codec",
        "fail",
        "finish",
        "output",
        "session",
        "transport",
        "unread_replies",
    )

    def __init__(self, client: Client, fail: Callable[[MqttError], None], finish: Callable[[MqttError], None]) -> None:
        self.client = client
        self.fail = fail
        self.finish = finish
        self.codec = Codec()
        self.transport: asyncio.Transport
        self.access: Session
        self.session: ClientSession
        self.output: Output
        self.anonymous_user = ""
        """The user as which the client is logged in without credentials, if it is."""
        self.closed = False
        self.unread_replies = 0

    def write_messages(self, parts: list[bytes]) -> None:
        """Write PUBLISH packets to the client. `parts` has their headers and payloads.

        Call it only when the client has read the earlier output, because it resets the count of unread replies.
        """
        self.unread_replies = 0
        if parts and max(map(len, parts)) <= CHUNK_BYTES:
            self.output.write(b"".join(parts))
            return
        for large, group in groupby(parts, lambda part: len(part) > CHUNK_BYTES):
            if large:
                for payload in group:
                    self.output.write_payload(payload)
            else:
                self.output.write(b"".join(group))

    def reply(self, data: bytes) -> None:
        """Send control packets, such as acknowledgements, to the client.

        The connection is closed if the client leaves too many of them unread.
        """
        self.output.write(data)
        if not self.output.writable:
            self.unread_replies += 1 + len(data) // 64
            if self.unread_replies > MAX_UNREAD_REPLIES:
                self.fail(MqttError(Reason.QUOTA_EXCEEDED, "the client sends but does not read", "NOT_READING"))
