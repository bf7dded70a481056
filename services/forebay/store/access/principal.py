"""The identity on whose behalf the broker acts."""

from enum import StrEnum

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.common.qualified_names import DEFAULT_HOST, split
from forebay.store.access.scope import Scope


class Permission(StrEnum):
    """A kind of access to a queue or exchange, as in RabbitMQ: configure, write or read."""

    CONFIGURE = "configure"
    WRITE = "write"
    READ = "read"


class Principal:
    """The identity and permissions of a client of the broker.

    This base class allows everything. Subclasses restrict it.
    """

    name = ""
    """The login name."""
    device = ""
    """The device name, if the caller is one of a user's devices; otherwise empty."""
    team = ""
    """The Kubernetes namespace that this caller belongs to, if the Store grants that namespace access.

    It is empty for a caller from the Store's own namespace.
    """
    restricted = False
    revision = 0
    """Number of times that a user's permissions were updated in place. It stays 0 for other kinds of principal."""

    @property
    def default_host(self) -> str:
        """The virtual host of a client that names none."""
        return DEFAULT_HOST

    def may(self, permission: Permission, resource: str) -> bool:
        """Return whether the caller has a permission on the queue or exchange with this qualified name."""
        return True

    def may_enter(self, host: str) -> bool:
        """Return whether the caller has access to a virtual host."""
        return not self.restricted

    def may_manage(self, tag: UserTag) -> bool:
        """Return whether the caller may use the management API routes for which RabbitMQ requires this tag."""
        return not self.restricted

    def may_list(self, host: str) -> bool:
        """Return whether the caller may list all queues, exchanges, consumers and policies of a virtual host."""
        return not self.restricted

    def may_monitor(self, host: str) -> bool:
        """Return whether the caller may see the totals and all connections of a virtual host."""
        return not self.restricted

    def may_administer(self, host: str) -> bool:
        """Return whether the caller may close the connections of other users in a virtual host."""
        return not self.restricted

    def has_full_access(self, host: str) -> bool:
        """Return whether the caller administers a virtual host, and may read and write all of its messages."""
        return not self.restricted

    @property
    def administers_store(self) -> bool:
        """Whether the caller administers all virtual hosts and users."""
        return not self.restricted

    @property
    def may_impersonate(self) -> bool:
        """Whether the caller may publish messages that name another user as their sender."""
        return not self.restricted

    def may_see(self, resource: str) -> bool:
        """Return whether listings show the caller the queue or exchange with this qualified name."""
        return self.may_list(split(resource)[0]) or any(self.may(permission, resource) for permission in Permission)

    def may_use_topic(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        """Return whether the caller may publish (write) or bind (read) with a routing key on a topic exchange."""
        return True

    def may_receive(self, exchange: str, routing_key: str) -> bool:
        """Return whether the caller may read a message directly from a topic exchange."""
        return self.may(Permission.READ, exchange) and self.may_use_topic(Permission.READ, exchange, routing_key)

    def has_filters(self, exchange: str) -> bool:
        """Return whether MQTT filters restrict the caller's topics on an exchange."""
        return False

    def readable_parts(self, exchange: str, pattern: str) -> list[Scope]:
        """Narrow the MQTT topic filter `pattern` to what the caller may read on an exchange.

        The result is a list of filters that together match every topic of `pattern` that the caller may read. A filter
        may also match forbidden topics, so each one comes with the restrictions that must still be checked.
        """
        return [Scope(pattern)]

    def for_client(self, client_id: str) -> Principal:
        """Return the principal that applies when the caller connects as the MQTT client with this ID."""
        return self

    def may_forward_to(self, exchange: str) -> bool:
        """Return whether the caller may set up forwarding to a topic exchange with any routing key.

        The routing keys of forwarded messages are not checked, so the caller must be allowed to publish to all topics.
        """
        return True


UNRESTRICTED = Principal()
