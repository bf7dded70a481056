"""Decodes the packets of clients, and encodes the replies. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from forebay.store.mqtt.wire.errors import MqttError, Reason, malformed, violation
from forebay.store.mqtt.wire.fields import P, Properties, Reader, encode_properties, is_valid_text, with_length

# The first byte of each packet. Only PUBLISH has flags that vary.
CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = 0x10, 0x20, 0x30, 0x40, 0x50, 0x62, 0x70
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT = 0x82, 0x90, 0xA2, 0xB0, 0xC0, 0xD0, 0xE0
DUP, QOS_BITS, RETAIN = 8, 6, 1

VERSIONS = {3: "3.1", 4: "3.1.1", 5: "5"}
"""The names of the MQTT versions, by protocol level."""
BRIDGE = 0x80
"""The bit with which Mosquitto marks the protocol level of a bridge."""
MAX_PACKET_BYTES = 1 << 28
MAX_CONTROL_BYTES = 256 << 10
"""Maximum size in bytes of a packet other than PUBLISH."""
MAX_CLIENT_ID_BYTES = 255
FORWARDED = (P.PAYLOAD_FORMAT, P.CONTENT_TYPE, P.RESPONSE_TOPIC, P.CORRELATION_DATA, P.USER)
"""The MQTT 5 properties that are passed unchanged from a message's publisher to its subscribers."""
_CONNECT_PROPERTIES = (
    *(P.SESSION_EXPIRY, P.RECEIVE_MAXIMUM, P.MAXIMUM_PACKET_SIZE, P.TOPIC_ALIAS_MAXIMUM),
    *(P.REQUEST_RESPONSE_INFORMATION, P.REQUEST_PROBLEM_INFORMATION, P.AUTHENTICATION_METHOD, P.AUTHENTICATION_DATA),
)
_RETURN_CODES = {
    Reason.SUCCESS: 0,
    Reason.UNSUPPORTED_VERSION: 1,
    Reason.INVALID_CLIENT_ID: 2,
    Reason.SERVER_UNAVAILABLE: 3,
    Reason.QUOTA_EXCEEDED: 3,
    Reason.BAD_CREDENTIALS: 4,
    Reason.NOT_AUTHORIZED: 5,
}
"""Maps MQTT 5 reason codes to the CONNACK return codes of MQTT 3.

`Codec.refusal` reports a few other errors as `SERVER_UNAVAILABLE`. For the rest, the connection is closed without a
CONNACK.
"""
_ACK = Struct(">BBH")


class Publish(NamedTuple):
    """The topic, QoS, retain flag and properties of a PUBLISH packet or a will message."""

    topic: str
    qos: int
    retain: bool
    properties: Properties


class Connect(NamedTuple):
    """A CONNECT packet."""

    client_id: str
    clean: bool
    keep_alive: int
    properties: Properties
    will: tuple[Publish, bytes] | None
    username: str
    password: bytes | None


class Options(NamedTuple):
    """The options of a subscription."""

    qos: int
    no_local: bool = False
    retain_as_published: bool = False
    retain_handling: int = 0
    """MQTT's Retain Handling option, which says when subscribing sends the retained messages.

    0 means at every SUBSCRIBE, 1 only if the subscription is new, and 2 never.
    """
    identifier: int = 0


shared_options = lru_cache(maxsize=256)(Options)
"""Cached constructor of `Options`, so that most subscriptions share one object."""


@dataclass(slots=True)
class Codec:
    """Decodes and encodes packets in the MQTT version of one client's CONNECT. Decoding raises `MqttError`."""

    version: int = 4
    max_packet_bytes: int = MAX_PACKET_BYTES
    """The size of the largest packet that the client accepts."""
    wants_problems: bool = True
    is_bridge: bool = False

    def _properties(self, reader: Reader, *allowed: P) -> Properties:
        return reader.properties(allowed) if self.version == 5 else {}

    def connect(self, body: bytes) -> Connect:
        """Decode CONNECT."""
        reader = Reader(body)
        name, level = reader.binary(), reader.integer(1)
        if name not in (b"MQTT", b"MQIsdp"):
            raise malformed(f"the protocol name is {name[:16]!r}: use MQTT")
        self.is_bridge = level in (BRIDGE | 3, BRIDGE | 4)
        if self.is_bridge:
            level ^= BRIDGE
        if level not in VERSIONS or (name == b"MQIsdp") != (level == 3):
            raise MqttError(Reason.UNSUPPORTED_VERSION, f"the protocol level is {level}: use MQTT 3.1, 3.1.1 or 5")
        self.version, flags, keep_alive = level, reader.integer(1), reader.integer(2)
        has_will, will_qos, clean = flags & 4, flags >> 3 & 3, bool(flags & 2)
        if flags & 1 or will_qos == 3 or (flags & 0x38 and not has_will) or (level < 5 and flags & 0xC0 == 0x40):
            raise malformed(f"the connect flags {flags:#04x} are inconsistent")
        properties = self._properties(reader, *_CONNECT_PROPERTIES)
        self.max_packet_bytes = properties.get(P.MAXIMUM_PACKET_SIZE, MAX_PACKET_BYTES)
        self.wants_problems = properties.get(P.REQUEST_PROBLEM_INFORMATION) != 0
        client_id, will = reader.text(), None
        if has_will:
            stated = self._properties(reader, *FORWARDED, P.MESSAGE_EXPIRY, P.WILL_DELAY)
            will = Publish(reader.text(), will_qos, bool(flags & 0x20), stated), reader.binary()
        username, password = reader.text() if flags & 0x80 else "", reader.binary() if flags & 0x40 else None
        reader.finish()
        if P.AUTHENTICATION_METHOD in properties or P.AUTHENTICATION_DATA in properties:
            problem = "enhanced authentication is not supported: use a password or a certificate"
            raise MqttError(Reason.BAD_AUTHENTICATION_METHOD, problem)
        if (size := len(client_id.encode())) > MAX_CLIENT_ID_BYTES or not (
            size or level == 5 or (clean and level == 4)
        ):
            raise MqttError(Reason.INVALID_CLIENT_ID, f"the client ID has {size} bytes: use 1 to {MAX_CLIENT_ID_BYTES}")
        return Connect(client_id, clean, keep_alive, properties, will, username, password)

    def publish(self, head: int, body: bytes) -> tuple[Publish, slice, int]:
        """Decode a PUBLISH packet's topic, flags and properties.

        Also return the slice of `body` that holds the packet identifier, and the offset at which the payload starts.
        """
        qos, reader = (head & QOS_BITS) >> 1, Reader(body)
        if qos == 3 or (head & DUP and not qos):
            raise malformed(f"the publish flags {head & 15:#x} are invalid")
        topic, start = reader.text(), reader.at
        if qos:
            reader.packet_id()
        place, properties = (
            slice(start, reader.at),
            self._properties(reader, *FORWARDED, P.MESSAGE_EXPIRY, P.TOPIC_ALIAS),
        )
        return Publish(topic, qos, bool(head & RETAIN), properties), place, reader.at

    def subscribe(self, body: bytes) -> tuple[int, list[tuple[str, Options]]]:
        """Decode SUBSCRIBE into its packet identifier and filters."""
        reader, filters = Reader(body), list[tuple[str, Options]]()
        packet_id, identifier = (
            reader.packet_id(),
            self._properties(reader, P.SUBSCRIPTION_ID).get(P.SUBSCRIPTION_ID, 0),
        )
        while reader.remaining or not filters:
            text, flags = reader.text(), reader.integer(1)
            if flags & 3 == 3 or flags >= (0x30 if self.version == 5 else 3):
                raise malformed(f"the subscription options {flags:#04x} are invalid")
            if flags & 4 and text.startswith("$share/"):
                raise violation("a shared subscription cannot have the option No Local")
            filters.append((text, shared_options(flags & 3, bool(flags & 4), bool(flags & 8), flags >> 4, identifier)))
        return packet_id, filters

    def unsubscribe(self, body: bytes) -> tuple[int, list[str]]:
        """Decode UNSUBSCRIBE into its packet identifier and filters."""
        reader, filters = Reader(body), list[str]()
        packet_id, _ = reader.packet_id(), self._properties(reader)
        while reader.remaining or not filters:
            filters.append(reader.text())
        return packet_id, filters

    def acknowledgement(self, body: bytes) -> tuple[int, int]:
        """Decode PUBACK, PUBREC, PUBREL or PUBCOMP into its packet identifier and reason code."""
        if len(body) == 2:
            return int.from_bytes(body), Reason.SUCCESS
        reader = Reader(body)
        return reader.packet_id(), self._outcome(reader)[0]

    def disconnect(self, body: bytes) -> tuple[int, Properties]:
        """Decode DISCONNECT into its reason code and properties."""
        return self._outcome(Reader(body), P.SESSION_EXPIRY, P.SERVER_REFERENCE)

    def _outcome(self, reader: Reader, *allowed: P) -> tuple[int, Properties]:
        code = reader.integer(1) if self.version == 5 and reader.remaining else Reason.SUCCESS
        properties = self._properties(reader, P.REASON_STRING, *allowed) if reader.remaining else {}
        reader.finish()
        return code, properties

    # Replies
    def connack(self, present: bool, properties: Properties) -> bytes:
        """Encode a CONNACK packet that accepts the connection. `present` is the Session Present flag."""
        return self._packet(CONNACK, bytes((present and self.version > 3, 0)), properties)

    def refusal(self, error: MqttError) -> bytes:
        """Encode the CONNACK packet that refuses a connection with `error`.

        Return empty bytes if the client's MQTT version has no return code for this error.
        """
        code = error.code
        if code in (
            Reason.UNSPECIFIED_ERROR,
            Reason.SHUTTING_DOWN,
            Reason.ADMINISTRATIVE_ACTION,
            Reason.SESSION_TAKEN_OVER,
        ):
            code = Reason.SERVER_UNAVAILABLE
        number = code if self.version == 5 else _RETURN_CODES.get(code)
        return b"" if number is None else self._explained(CONNACK, bytes((0, number)), str(error))

    def farewell(self, error: MqttError) -> bytes:
        """Encode the DISCONNECT packet that tells the client about `error`.

        The result is empty before MQTT 5, because earlier servers cannot send this packet.
        """
        return self._explained(DISCONNECT, error.code.to_bytes(), str(error)) if self.version == 5 else b""

    def ack(self, head: int, packet_id: int, code: int = 0, problem: str = "") -> bytes:
        """Encode PUBACK, PUBREC, PUBREL or PUBCOMP."""
        if not code or self.version < 5:
            return _ACK.pack(head, 2, packet_id)
        return self._explained(head, packet_id.to_bytes(2) + code.to_bytes(), problem * self.wants_problems)

    def suback(self, head: int, packet_id: int, codes: Sequence[int], problem: str = "") -> bytes:
        """Encode SUBACK or UNSUBACK."""
        if self.version < 5:
            codes = [min(code, Reason.UNSPECIFIED_ERROR) for code in codes if head == SUBACK]
        return self._explained(head, packet_id.to_bytes(2), problem * self.wants_problems, bytes(codes))

    def _explained(self, head: int, before: bytes, problem: str, after: bytes = b"") -> bytes:
        if problem and is_valid_text(problem):
            packet = self._packet(head, before, {P.REASON_STRING: problem}, after)
            if len(packet) <= self.max_packet_bytes:
                return packet
        return self._packet(head, before, {}, after)

    def _packet(self, head: int, before: bytes, properties: Properties, after: bytes = b"") -> bytes:
        encoded = with_length(encode_properties(properties)) if self.version == 5 else b""
        return head.to_bytes() + with_length(before + encoded + after)
