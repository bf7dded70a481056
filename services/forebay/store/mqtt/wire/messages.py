"""Maps MQTT messages to stored messages, and stored messages of any protocol to PUBLISH packets. No I/O."""

from collections.abc import Sequence
from typing import NamedTuple

from forebay.common.grpc.proto_wire import varint
from forebay.common.qualified_names import DEFAULT_HOST, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import COPIES_HEADER
from forebay.store.budgets.memory_budget import Owner
from forebay.store.mqtt.wire.fields import (
    MAX_STRING_BYTES,
    P,
    Properties,
    encode_properties,
    is_valid_text,
    string,
    with_length,
)
from forebay.store.mqtt.wire.packets import FORWARDED, PUBLISH, Publish
from forebay.store.mqtt.wire.topics import check_topic, is_topic, swap_separators
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE


class ClientKey(NamedTuple):
    """Identifies an MQTT session by virtual host, user, device and client ID.

    A client therefore cannot take over or block another login's session by using the same client ID.
    """

    host: str
    user: str
    device: str
    client_id: str

    @property
    def exchange(self) -> str:
        """The qualified name of the topic exchange in the client's virtual host."""
        return qualify(self.host, TOPIC_EXCHANGE)

    @property
    def owner(self) -> Owner:
        """The virtual host, user and device whose quota the session's memory counts against."""
        return Owner(self.host, self.user, self.device)


def stored_message(publish: Publish, sender: ClientKey) -> pb.Message:
    """Convert a PUBLISH packet to a stored message without its body. Raises `MqttError` for an invalid topic."""
    check_topic(publish.topic)
    message, properties = pb.Message(address=swap_separators(publish.topic)), publish.properties
    origin = message.mqtt
    host, origin.user, origin.device, origin.client_id = sender
    origin.qos, origin.retain = publish.qos, publish.retain
    if host != DEFAULT_HOST:
        message.exchange = sender.exchange
    if properties:
        origin.properties = encode_properties({name: properties[name] for name in FORWARDED if name in properties})
        message.headers.update(dict(properties.get(P.USER, ())))
        message.content_type = properties.get(P.CONTENT_TYPE, "")
        message.correlation_id = properties.get(P.CORRELATION_DATA, b"")
        if P.RESPONSE_TOPIC in properties:
            check_topic(properties[P.RESPONSE_TOPIC])
            message.reply_to = swap_separators(properties[P.RESPONSE_TOPIC])
        if P.MESSAGE_EXPIRY in properties:
            message.ttl_ms = properties[P.MESSAGE_EXPIRY] * 1000
    return message


def sender_of(message: pb.Message) -> ClientKey:
    """Return the key of the MQTT session that published a message.

    If the message was published with another protocol, only the key's virtual host is set.
    """
    origin = pb.MqttOrigin() if message.mqtt.forwarded else message.mqtt
    return ClientKey(split(message.exchange)[0], origin.user, origin.device, origin.client_id)


class Publication:
    """A stored message that is decoded once, and then shared for sending to all of its MQTT subscribers."""

    __slots__ = (
        "_properties",
        "_topic",
        "address",
        "expires_ms",
        "payload",
        "qos",
        "recipients",
        "retain",
        "sender",
        "sent",
        "taken_ms",
        "topic",
    )

    def __init__(self, content: bytes) -> None:
        message = pb.Message.FromString(content)
        origin = message.mqtt
        has_origin = message.HasField("mqtt")
        self.address = message.address
        self.payload = message.body
        self.taken_ms = message.taken_ms
        self.sent = False
        topic = swap_separators(self.address)
        self.topic = topic if is_topic(topic) else ""
        """The MQTT topic, or empty if the message's address is not a valid topic."""
        host = split(exchange)[0] if (exchange := message.exchange) else DEFAULT_HOST
        if has_origin and not origin.forwarded:
            self.qos = min(origin.qos, 2)
            self.retain = origin.retain
            self.recipients = origin.recipients if origin.loaded else None
            """The sessions to deliver the message to, if it was imported from another broker.

            It is None for an ordinary message, which goes to all matching subscribers.
            """
            sender = host, origin.user, origin.device, origin.client_id
        else:
            self.qos = 2
            self.retain = message.retain
            self.recipients = None
            sender = host, "", "", ""
        self.sender = tuple.__new__(ClientKey, sender)  # Equal to `sender_of`, and much faster.
        # MQTT counts whole seconds, and an interval of 0 must still reach the connected subscribers.
        self.expires_ms = self.taken_ms + max(message.ttl_ms, 1000) if message.HasField("ttl_ms") else 0
        self._topic = string(self.topic)
        self._properties = origin.properties if has_origin else encode_properties(_mapped_properties(message))

    def header(self, version: int, flags: int, packet_id: int, identifiers: Sequence[int], now_ms: int) -> bytes:
        """Encode a PUBLISH packet up to its payload. A packet identifier of 0 is omitted."""
        fields = self._topic + packet_id.to_bytes(2) if packet_id else self._topic
        if version == 5:
            properties = self._properties
            for identifier in identifiers:
                properties += encode_properties({P.SUBSCRIPTION_ID: identifier})
            if self.expires_ms:
                seconds = min(max(-((now_ms - self.expires_ms) // 1000), 0), 0xFFFFFFFF)
                properties += encode_properties({P.MESSAGE_EXPIRY: seconds})
            fields += with_length(properties)
        return (PUBLISH | flags).to_bytes() + varint(len(fields) + len(self.payload)) + fields


def _mapped_properties(message: pb.Message) -> Properties:
    """Build the MQTT properties of a message that was published with another protocol.

    Values that are not valid in MQTT are left out.
    """
    headers = sorted(pair for pair in message.headers.items() if pair[0] != COPIES_HEADER)
    found: Properties = {P.USER: [pair for pair in headers if all(map(is_valid_text, pair))]}
    if message.content_type and is_valid_text(message.content_type):
        found[P.CONTENT_TYPE] = message.content_type
    if 0 < len(message.correlation_id) <= MAX_STRING_BYTES:
        found[P.CORRELATION_DATA] = message.correlation_id
    if is_topic(topic := swap_separators(message.reply_to)):
        found[P.RESPONSE_TOPIC] = topic
    return found
