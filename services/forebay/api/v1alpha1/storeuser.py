"""The StoreUser resource: an account of a Store, with its credentials and permissions."""

from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import AtLeastOne, AtMostOne, Distinct, Immutable, Rule, Transition
from forebay.api.v1alpha1.metadata import Resource, SecretReference, StoreReference
from forebay.api.v1alpha1.peer_settings import PasswordSource
from forebay.api.v1alpha1.storeexchange import CONTROLS, AmqpName, VirtualHostName
from forebay.api.values import Flag, Integer, RegularExpression, SchemaText
from forebay.common.qualified_names import DEFAULT_HOST

Pattern = Annotated[str, RegularExpression()]

MAX_PERMISSIONS = 100
MAX_TOPIC_PERMISSIONS = 32
MAX_REVOKED = 10_000
MAX_MQTT_RULES = 20_000
MAX_FILTERS = 250

_LEVEL = rf"([+]|([^/+#{{{CONTROLS}]|[{{](username|clientId)[}}])*)"
MQTT_FILTER = SchemaText(
    rf"^({_LEVEL}/)*({_LEVEL}|#)$",
    "an MQTT filter, with + and a final # as whole levels, and no placeholder but {username} and {clientId}",
    255,
)
MqttFilters = Annotated[Items[Annotated[str, MQTT_FILTER]], Field(max_length=MAX_FILTERS)]
LoginName = Annotated[str, SchemaText(rf"^[^{CONTROLS}]+$", "a name without control characters", 255)]


class MqttRule(Model):
    """An access rule that lists the MQTT topic filters that a client may use.

    In a filter, `{username}` stands for the login or device name, and `{clientId}` for the client ID.
    """

    usernames: Annotated[Items[LoginName], Field(max_length=MAX_MQTT_RULES)] | None = None
    """Login or device names to which the rule applies. Such a rule is checked before the rules without names.

    Default: all names.
    """
    publish: MqttFilters = ()
    """Topics that the client may publish to."""
    subscribe: MqttFilters = ()
    """Topics that the client may receive.

    It may subscribe with a wider filter, but gets only messages on these topics.
    """
    deny: MqttFilters = ()
    """Topics that are denied although `publish` or `subscribe` matches them."""


class TopicPermission(Model):
    """Routing keys that a user may use on a topic exchange."""

    exchange: AmqpName
    """Name of the topic exchange."""
    write: Pattern = ""
    """Regular expression for the routing keys that the user may publish with. If empty, none."""
    read: Pattern = ""
    """Regular expression for the routing keys that the user may bind or subscribe with. If empty, none."""


class Permission(Model):
    """Permissions in one virtual host. A pattern matches anywhere in a name unless it is anchored with `^` and `$`."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("topics", "exchange"),)

    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host that the user may connect to."""
    configure: Pattern = ""
    """Regular expression for the queues and exchanges that the user may declare and delete. If empty, none."""
    write: Pattern = ""
    """Regular expression for the exchanges that the user may publish to. If empty, none are allowed.

    To create a binding, the user also needs this expression to match the binding's destination.
    """
    read: Pattern = ""
    """Regular expression for the queues that the user may consume from and purge.

    It must also match the source exchange of each binding that the user creates. If empty, none.
    """
    topics: Annotated[Items[TopicPermission], Field(max_length=MAX_TOPIC_PERMISSIONS)] = ()
    """Restrictions on routing keys. Topic exchanges that are not listed allow every key."""
    mqtt: Annotated[Items[MqttRule], Field(max_length=MAX_MQTT_RULES)] = ()
    """Access rules that list the MQTT topic filters that the user may use.

    If there are any rules, the user may write to and read from `amq.topic` with these topics only. The rules apply to
    every protocol, not only to MQTT.
    """


class AuthoritySource(Model):
    """Source of a certificate authority."""

    secret_ref: SecretReference
    """Secret key that contains one or more PEM certificates."""


class PasswordFileSource(Model):
    """Source of a password file."""

    secret_ref: SecretReference
    """Secret key that contains a file written by `mosquitto_passwd`."""


class Devices(Model):
    """MQTT clients that log in with their own passwords, or with the certificates of one authority."""

    rules: ClassVar[tuple[Rule, ...]] = (AtLeastOne(("caFrom", "passwordsFrom")),)

    passwords_from: Annotated[Items[PasswordFileSource], Field(max_length=64)] | None = None
    """Password files with the devices' logins. Each user name in them is one device.

    Changing a line affects only the device on that line.
    """
    ca_from: AuthoritySource | None = None
    """Source of the CA that issues the devices' certificates. The common name of a certificate is the device's name.

    In topic patterns, `{device}` stands for that name.
    """
    revoked: Annotated[Items[AmqpName], Field(max_length=MAX_REVOKED)] = ()
    """Names of the devices that may not connect. A change does not affect the other devices."""


class UserLimits(Model):
    """Connection and channel limits of one user, across all virtual hosts.

    All MQTT devices that log in as this user share the limits.
    """

    max_connections: Annotated[int, Integer(0, 10_000_000, "connections")] | None = None
    """Maximum number of gRPC, AMQP and MQTT connections together."""
    max_channels: Annotated[int, Integer(0, 10_000_000, "channels")] | None = None
    """Maximum number of AMQP channels on all connections together."""


class UserTag(StrEnum):
    """A tag that gives a Store's user administrative rights, like a user tag in RabbitMQ."""

    MONITORING = "monitoring"
    ADMINISTRATOR = "administrator"
    IMPERSONATOR = "impersonator"
    MANAGEMENT = "management"
    POLICYMAKER = "policymaker"


IMPLIED_TAGS = {
    UserTag.ADMINISTRATOR: (UserTag.MONITORING, UserTag.POLICYMAKER, UserTag.MANAGEMENT),
    UserTag.MONITORING: (UserTag.MANAGEMENT,),
    UserTag.POLICYMAKER: (UserTag.MANAGEMENT,),
}
STORE_WIDE_TAGS = UserTag.MONITORING, UserTag.ADMINISTRATOR
"""User tags that, with `rabbitmqTags`, grant access beyond the user's own virtual hosts."""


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
    """Source of a second valid password, so that clients can use the old or the new one during a rotation."""
    certificate_name: AmqpName | None = None
    """Name in a client certificate that identifies the user, over AMQPS (mechanism `EXTERNAL`), MQTTS and gRPC."""
    devices: Devices | None = None
    """A fleet of MQTT clients that log in as this user, each with its own password or certificate."""
    loopback_only: Flag = False
    """Whether the user may only connect from a loopback address."""
    permissions: Annotated[Items[Permission], Field(max_length=MAX_PERMISSIONS)] = ()
    """Permissions by virtual host. The user has no access to other virtual hosts."""
    tags: Annotated[Items[UserTag], Field(max_length=len(UserTag))] = ()
    """Administrative rights. With `management` or `policymaker`, the user can list all objects of its virtual hosts.

    With `monitoring`, it can also list the connections to those virtual hosts. With `administrator`, it can also close
    them. These tags give no access to messages. With `impersonator`, the user may publish messages that name another
    user as their sender. Shovels and replay jobs do that.
    """
    rabbitmq_tags: Flag = False
    """Whether tags apply as in RabbitMQ.

    The management API then requires a tag, and `monitoring` and `administrator` cover all virtual hosts.
    """
    limits: UserLimits = default_of(UserLimits)
    """Limits on connections and channels. Lowering a limit does not close open connections or channels."""

    @property
    def has_credentials(self) -> bool:
        """Whether the spec sets `passwordFrom`, `passwordHashFrom`, `certificateName` or `devices`."""
        return any((self.password_from, self.password_hash_from, self.certificate_name, self.devices))


class StoreUser(Resource):
    """An account for the gRPC, AMQP and MQTT clients of a Store, with its permissions."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StoreUser"] = "StoreUser"
    """Kind of the resource."""
    spec: StoreUserSpec
    """Desired state of the resource."""

    @property
    def username(self) -> str:
        """Login name."""
        return self.spec.username or self.metadata.name
