"""Maps the login names and client IDs of another MQTT broker to the Store's session keys.

An import uses this so that each client finds its imported session when it connects to the Store.
"""

from contextlib import suppress

from forebay.store.access.authenticator import Authenticator
from forebay.store.mqtt.connections.default_hosts import default_host
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import is_valid_text
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import MAX_CLIENT_ID_BYTES


class Logins:
    """Finds the Store user and MQTT session for a login name that is imported from another broker.

    It follows the same rules as CONNECT, but checks no credentials.
    """

    def __init__(self, context: Context, authenticator: Authenticator) -> None:
        self._context = context
        self._authenticator = authenticator

    def key_of(self, host: str, login: str, client_id: str) -> ClientKey:
        """Return the key that identifies the MQTT session of an imported client.

        Raises `MqttError` or `ServiceError` if that client could not connect to the virtual host `host`.
        """
        if not (0 < len(client_id.encode()) <= MAX_CLIENT_ID_BYTES and is_valid_text(client_id)):
            expected = f"1 to {MAX_CLIENT_ID_BYTES} bytes without control characters"
            raise MqttError(Reason.INVALID_CLIENT_ID, f"the client ID {client_id!r:.80} is invalid: use {expected}")
        stated, name = self._split(login)
        username, device = self._identify(name)
        user = self._authenticator.principal(username, device)
        if not user.may_enter(host) or (stated or default_host(self._context.table, user)) != host:
            problem = f"the clients of the user {username!r} do not use the virtual host {host!r}"
            raise MqttError(Reason.NOT_AUTHORIZED, f"{problem}: name theirs, or change the user's permissions")
        return ClientKey(host, username, device, client_id)

    def may_receive(self, key: ClientKey, address: str) -> bool:
        """Return whether a client's current permissions let it receive messages with the routing key `address`."""
        client = self._authenticator.principal(key.user, key.device).for_client(key.client_id)
        return client.may_receive(key.exchange, address)

    def heeded(self, login: str) -> str:
        """Return `login`, or "" if the Store would ignore that name and log the client in anonymously.

        A client with an ignored name uses the same sessions as a client that sends no login name.
        """
        settings = self._context.settings
        if settings.ignore_unknown_logins:
            with suppress(MqttError):
                if self._identify(self._split(login)[1]) == (settings.anonymous_user, ""):
                    return ""
        return login

    def _split(self, login: str) -> tuple[str, str]:
        """Split a login into its stated virtual host (empty for none) and its name."""
        stated, separator, name = login.partition(":")
        return (stated, name) if separator and stated in self._authenticator.users.hosts else ("", login)

    def _identify(self, name: str) -> tuple[str, str]:
        """Return the user and device that a login name belongs to. Raises `MqttError` if there is none."""
        users = self._authenticator.users
        settings = self._context.settings
        if name in users.by_device:
            return users.by_device[name].name, name
        if self._authenticator.has_password(name):
            return name, ""
        if user := users.by_certificate.get(name):
            return user.name, ""
        fleets = {owner.name for owner in users.by_authority.values()} if name else set()
        if len(fleets) > 1:
            problem = f"{name!r:.140} can be a device of any user with spec.devices.caFrom"
            raise MqttError(Reason.NOT_AUTHORIZED, f"{problem}: load the sessions while there is only one")
        if fleets:
            return fleets.pop(), name
        if settings.anonymous_user and (settings.ignore_unknown_logins or not name):
            return settings.anonymous_user, ""
        if name:
            raise MqttError(Reason.NOT_AUTHORIZED, f"no user or device has the name {name!r:.140}: add its login")
        raise MqttError(Reason.NOT_AUTHORIZED, "the client has no user name: set spec.mqtt.anonymousUser")
