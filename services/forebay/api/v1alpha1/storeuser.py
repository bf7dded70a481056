"""The StoreUser resource: an account of a Store, with its credentials and permissions."""

from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import AtMostOne, Distinct, Immutable, Rule, Transition
from forebay.api.v1alpha1.metadata import Resource, SecretReference, StoreReference
from forebay.api.v1alpha1.peer_settings import PasswordSource
from forebay.api.v1alpha1.storeexchange import AmqpName, VirtualHostName
from forebay.api.values import Flag, Integer, RegularExpression
from forebay.util.qualified_names import DEFAULT_HOST

Pattern = Annotated[str, RegularExpression()]

MAX_REVOKED = 10_000


class TopicPermission(Model):
    """Routing keys that a user may use on a topic exchange."""

    exchange: AmqpName
    """Name of the topic exchange."""
    write: Pattern = ""
    """Routing keys that the user may publish with. If empty, none."""
    read: Pattern = ""
    """Routing keys that the user may bind or subscribe with. If empty, none."""


class Permission(Model):
    """Permissions in one virtual host. A pattern matches anywhere in a name unless it is anchored with `^` and `$`."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("topics", "exchange"),)

    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host that the user may connect to."""
    configure: Pattern = ""
    """Queues and exchanges that the user may declare and delete. If empty, none."""
    write: Pattern = ""
    """Exchanges that the user may publish to, and destinations of its bindings. If empty, none."""
    read: Pattern = ""
    """Queues that the user may consume from and purge, and sources of its bindings. If empty, none."""
    topics: Annotated[Items[TopicPermission], Field(max_length=32)] = ()
    """Restrictions on routing keys. Topic exchanges that are not listed allow every key."""


class AuthoritySource(Model):
    """Source of a certificate authority."""

    secret_ref: SecretReference
    """Secret key that contains one or more PEM certificates."""


class Devices(Model):
    """MQTT clients that log in with the certificates of one authority."""

    ca_from: AuthoritySource
    """Source of the authority. The common name of a client's certificate is the device's name,
    for which `{device}` stands in topic patterns."""
    revoked: Annotated[Items[AmqpName], Field(max_length=MAX_REVOKED)] = ()
    """Names of the devices that may not connect. A change does not affect the other devices."""


class UserLimits(Model):
    """Limits of one user, in all virtual hosts together. The devices of a fleet share them."""

    max_connections: Annotated[int, Integer(0, 10_000_000, "connections")] | None = None
    """AMQP and MQTT connections."""
    max_channels: Annotated[int, Integer(0, 10_000_000, "channels")] | None = None
    """AMQP channels on all connections."""


class UserTag(StrEnum):
    """Further rights of a user within its virtual hosts."""

    MONITORING = "monitoring"
    ADMINISTRATOR = "administrator"


class StoreUserSpec(Model):
    """Desired state of a StoreUser."""

    rules: ClassVar[tuple[Rule, ...]] = (
        AtMostOne(("passwordFrom", "passwordHashFrom")),
        Distinct("permissions", "virtualHost"),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (Immutable("storeRef", "its permissions refer to that Store"),)

    store_ref: StoreReference
    """Store that the user logs in to."""
    username: AmqpName | None = None
    """Login name. Default: `metadata.name`."""
    password_from: PasswordSource | None = None
    """Source of the password. For a user without any credentials, the operator generates one."""
    password_hash_from: PasswordSource | None = None
    """Source of a salted password hash: the `password_hash` of a user in RabbitMQ's exported definitions."""
    second_password_from: PasswordSource | None = None
    """Source of a password that is also accepted, during a rotation."""
    certificate_name: AmqpName | None = None
    """Name in a client certificate that identifies the user, over AMQPS (mechanism `EXTERNAL`), MQTTS and gRPC."""
    devices: Devices | None = None
    """A fleet of MQTT clients that log in as this user, each with its own certificate."""
    loopback_only: Flag = False
    """Whether the user may only connect from a loopback address."""
    permissions: Annotated[Items[Permission], Field(max_length=100)] = ()
    """Permissions by virtual host. The user has no access to other virtual hosts."""
    tags: Annotated[Items[UserTag], Field(max_length=len(UserTag))] = ()
    """`monitoring` lists all objects and connections of the user's virtual hosts. `administrator` can also close those
    connections. Neither gives access to messages."""
    limits: UserLimits = UserLimits()
    """Limits on connections and channels. A change ends none of them."""

    @property
    def has_credentials(self) -> bool:
        """Whether the user names a way to log in."""
        return any((self.password_from, self.password_hash_from, self.certificate_name, self.devices))


class StoreUser(Resource):
    """A user of a Store."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StoreUser"] = "StoreUser"
    """Kind of the resource."""
    spec: StoreUserSpec
    """Desired state of the resource."""

    @property
    def username(self) -> str:
        """Login name."""
        return self.spec.username or self.metadata.name
