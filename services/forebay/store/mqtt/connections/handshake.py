"""Handles an MQTT CONNECT packet.

It logs the client in, chooses its virtual host, stores its will message and opens its session.
"""

import secrets

from forebay.api.v1alpha1 import MqttSettings
from forebay.common.errors import PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.store.mqtt.connections.default_hosts import default_host
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.publishing import TOPIC_ALIAS_MAXIMUM
from forebay.store.mqtt.sessions.receipts import RECEIVE_MAXIMUM
from forebay.store.mqtt.sessions.session import SessionConnection
from forebay.store.mqtt.sessions.sessions import Sessions
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import P, Properties
from forebay.store.mqtt.wire.messages import ClientKey, stored_message
from forebay.store.mqtt.wire.packets import MAX_CLIENT_ID_BYTES, VERSIONS, Connect, Publish
from forebay.store.mqtt.wire.topics import is_bridge_state

FOREVER = 0xFFFFFFFF


async def log_in(link: Link, broker: Broker, settings: MqttSettings, connect: Connect) -> ClientKey:
    """Identify the client by its password, else by its certificate, else as the anonymous user."""
    client = link.client
    client.client_id = connect.client_id
    host, separator, name = connect.username.partition(":")
    if not (separator and host in broker.hosts):
        host = ""
        name = connect.username
    user: Principal
    is_listed = _is_anonymous_listener(link, settings)
    ignored = is_listed and settings.ignore_unknown_logins and not client.has_password(name)
    by_certificate = client.has_certificate and (ignored or not connect.password)
    if by_certificate:
        user = await client.login("", None)
    elif (name or connect.password) and not ignored:
        user = await client.login(name, connect.password or b"")
    elif settings.anonymous_user and is_listed:
        user = await client.login_anonymously(settings.anonymous_user)
        link.anonymous_user = settings.anonymous_user
    else:
        listing = f"list {client.listener} in spec.mqtt.anonymousListeners"
        remedy = listing if settings.anonymous_user else "set spec.mqtt.anonymousUser"
        problem = f"the client has no credentials: log in as a StoreUser, or {remedy}"
        raise MqttError(Reason.NOT_AUTHORIZED, problem, "LOGIN_FAILED")
    client_id = connect.client_id or f"auto-{secrets.token_hex(9)}"
    if client.listener in settings.username_as_client_id_listeners:
        client_id = client.client_id = _name_as_client_id(connect.username, user, has_certificate=by_certificate)
    link.access = Session(broker, user.for_client(client_id))
    return ClientKey(host or default_host(broker.mqtt_state, user), user.name, user.device, client_id)


def has_lost_anonymous_access(link: Link, settings: MqttSettings) -> bool:
    """Return whether a client has logged in without credentials, and the settings no longer allow that login."""
    if not link.anonymous_user:
        return False
    return link.anonymous_user != settings.anonymous_user or not _is_anonymous_listener(link, settings)


def _is_anonymous_listener(link: Link, settings: MqttSettings) -> bool:
    return link.client.listener in (settings.anonymous_listeners or ())


def _name_as_client_id(stated: str, user: Principal, *, has_certificate: bool) -> str:
    name = (user.device or user.name) if has_certificate else stated
    if not 0 < len(name.encode()) <= MAX_CLIENT_ID_BYTES:
        problem = f"this port uses the user name as the client ID: state one of 1 to {MAX_CLIENT_ID_BYTES} bytes"
        raise MqttError(Reason.NOT_AUTHORIZED, problem, "LOGIN_FAILED")
    return name


def limit_expiry(settings: MqttSettings, seconds: int) -> int:
    """Return a client's requested session expiry in seconds, capped at the Store's maximum."""
    return min(seconds, int(settings.max_session_expiry.total_seconds()))


def _checked_will(link: Link, broker: Broker, key: ClientKey, publish: Publish, payload: bytes) -> pb.Message:
    will = stored_message(publish, key)
    will.body = payload
    link.access.check_publish(key.exchange, will.address)
    if problem := broker.size_problem(will.ByteSize()):
        raise MqttError(Reason.PACKET_TOO_LARGE, f"the will is refused: {problem}")
    return will


def open_session(
    link: Link,
    broker: Broker,
    sessions: Sessions,
    settings: MqttSettings,
    connect: Connect,
    key: ClientKey,
    connection: SessionConnection,
) -> bytes:
    """Create or resume the session of a connecting client, register its will, and return the CONNACK.

    The session is stored in `link.session`. Raises `MqttError` or `ServiceError`.
    """
    will = None
    delay = 0
    if connect.will:
        publish, payload = connect.will
        delay = publish.properties.get(P.WILL_DELAY, 0)
        try:
            will = _checked_will(link, broker, key, publish, payload)
        except (MqttError, PermissionDeniedError) as error:
            if not (settings.tolerates_refused or is_bridge_state(publish.topic)):
                raise
            link.client.refused(error.reason, f"the will is ignored: {MqttError.of(error)}")
    wanted = connect.properties.get(P.SESSION_EXPIRY, 0 if connect.clean or link.codec.version == 5 else FOREVER)
    expiry = limit_expiry(settings, wanted)
    present = sessions.prepare(key, clean=connect.clean)
    sessions.wills.replace(key, will, min(delay, expiry), connect.keep_alive)
    link.session = sessions.attach(key, connection, expiry)
    details = {"peer": link.client.peer, "protocol": VERSIONS[link.codec.version], "keep_alive": connect.keep_alive}
    sessions.presence.connected(key, details | {"session_present": present})
    properties: Properties = {
        P.RECEIVE_MAXIMUM: RECEIVE_MAXIMUM,
        P.TOPIC_ALIAS_MAXIMUM: TOPIC_ALIAS_MAXIMUM,
        P.MAXIMUM_PACKET_SIZE: broker.max_message_bytes,
    }
    if expiry != wanted:
        properties[P.SESSION_EXPIRY] = expiry
    if not connect.client_id:
        properties[P.ASSIGNED_CLIENT_ID] = key.client_id
    return link.codec.connack(present, properties)
