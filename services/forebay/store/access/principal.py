"""The identity on whose behalf the broker acts."""

from enum import StrEnum

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.store.access.scope import Scope
from forebay.util.qualified_names import DEFAULT_HOST, split


class Permission(StrEnum):
    """A kind of access to a queue or exchange."""

    CONFIGURE = "configure"
    WRITE = "write"
    READ = "read"


class Principal:
    """A caller that may do everything. Subclasses restrict it."""

    name = ""
    """The login name."""
    device = ""
    """Its name within a fleet."""
    team = ""
    """The namespace whose grant admits it; empty in the Store's own namespace."""
    restricted = False
    revision = 0
    """Counts the changes of its permissions."""

    @property
    def default_host(self) -> str:
        """The virtual host of a client that names none."""
        return DEFAULT_HOST

    def may(self, permission: Permission, resource: str) -> bool:
        """Return whether it has a permission on the queue or exchange with this qualified name."""
        return True

    def may_enter(self, host: str) -> bool:
        """Return whether it has access to a virtual host."""
        return not self.restricted

    def may_manage(self, tag: UserTag) -> bool:
        """Return whether it may use the routes of the management API for which RabbitMQ requires a tag."""
        return not self.restricted

    def may_list(self, host: str) -> bool:
        """Return whether it may list all queues, exchanges, consumers and policies of a virtual host."""
        return not self.restricted

    def may_monitor(self, host: str) -> bool:
        """Return whether it may see the totals and all connections of a virtual host."""
        return not self.restricted

    def may_administer(self, host: str) -> bool:
        """Return whether it may close the connections of other users in a virtual host."""
        return not self.restricted

    def has_full_access(self, host: str) -> bool:
        """Return whether it administers a virtual host, and may read and write all of its messages."""
        return not self.restricted

    @property
    def administers_store(self) -> bool:
        """Whether it administers all virtual hosts and users."""
        return not self.restricted

    @property
    def may_impersonate(self) -> bool:
        """Whether its messages may name another sender."""
        return not self.restricted

    def may_see(self, resource: str) -> bool:
        """Return whether listings show it the queue or exchange with this qualified name."""
        return self.may_list(split(resource)[0]) or any(self.may(each, resource) for each in Permission)

    def may_use_topic(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        """Return whether it may publish (write) or bind (read) with a routing key on a topic exchange."""
        return True

    def may_receive(self, exchange: str, routing_key: str) -> bool:
        """Return whether it may read a message directly from a topic exchange."""
        return self.may(Permission.READ, exchange) and self.may_use_topic(Permission.READ, exchange, routing_key)

    def has_filters(self, exchange: str) -> bool:
        """Return whether MQTT filters define its topics on an exchange."""
        return False

    def readable_parts(self, exchange: str, pattern: str) -> list[Scope]:
        """Return the parts of an MQTT filter that cover at least the topics that it may receive."""
        return [Scope(pattern)]

    def for_client(self, client_id: str) -> "Principal":
        """Return its permissions as the MQTT client with this ID."""
        return self

    def may_forward_to(self, exchange: str) -> bool:
        """Return whether messages may reach a topic exchange on its behalf with routing keys that nobody checks."""
        return True


UNRESTRICTED = Principal()
