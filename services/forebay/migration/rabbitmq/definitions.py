"""Reads RabbitMQ's definitions.json, as rabbitmqctl and the management API export it."""

import re
from functools import cached_property
from typing import Annotated, Any, Literal

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, ValidationError

from forebay.common.command_errors import InputError
from forebay.migration.rabbitmq.versions import ASSUMED, Version

REMEDY = "Export the file again with `rabbitmqctl export_definitions FILE`."
BUILT_IN_EXCHANGES = ("", "amq.direct", "amq.fanout", "amq.topic", "amq.headers", "amq.match")
RESERVED = "amq."
"""The name prefix that AMQP reserves for the queues and exchanges that the broker itself names."""
_SECTION = re.compile(r'"(?:rabbit(?:mq)?_version|vhosts|users|queues|exchanges|bindings|policies)"\s*:')


def _as_table(value: object) -> object:
    """Convert a list of [key, value] pairs to a dict, because RabbitMQ exports some AMQP tables that way.

    A missing value becomes an empty dict. Any other value is returned unchanged.
    """
    if isinstance(value, list) and all(isinstance(pair, list) and len(pair) == 2 for pair in value):
        return {str(key): item for key, item in value}
    return {} if value in (None, "undefined") else value


Table = Annotated[dict[str, Any], BeforeValidator(_as_table), Field(default_factory=dict)]


class Entry(BaseModel):
    """Base class of the objects in RabbitMQ's definitions.json that belong to a virtual host.

    `vhost` has a default, because the export of a single virtual host omits that field.
    """

    vhost: str = "/"


class VirtualHost(BaseModel):
    """A virtual host, as listed under `vhosts` in RabbitMQ's definitions.json."""

    name: str
    limits: Table
    metadata: Table
    default_queue_type: str | None = None

    @property
    def queue_type(self) -> object:
        """The virtual host's default queue type, which applies to queues that are declared without a type."""
        stated = (self.default_queue_type, self.metadata.get("default_queue_type"))
        return next((kind for kind in stated if kind not in (None, "undefined")), "classic")


class User(BaseModel):
    """A user, as listed under `users` in RabbitMQ's definitions.json."""

    name: str
    password: str | None = None
    password_hash: str | None = None
    hashing_algorithm: str | None = None
    tags: Any = None
    limits: Table


class Permission(Entry):
    """A user's permissions, as listed under `permissions` or `topic_permissions` in RabbitMQ's definitions.json."""

    user: str
    exchange: str = ""
    configure: str = ""
    write: str = ""
    read: str = ""


class Declaration(Entry):
    """A queue or an exchange, as listed under `queues` or `exchanges` in RabbitMQ's definitions.json."""

    name: str
    type: str = ""
    durable: bool = True
    auto_delete: bool = False
    internal: bool = False
    arguments: Table

    @property
    def is_permanent(self) -> bool:
        """Whether the queue or exchange is durable, is not auto-delete, and has no `x-expires` argument.

        Unless a policy makes it expire, it then continues to exist even if no application declares it again.
        """
        return self.durable and not self.auto_delete and self.arguments.get("x-expires") is None

    @property
    def routing_type(self) -> object:
        """The exchange type that decides how this exchange routes messages.

        For an `x-delayed-message` exchange, that is the type in its `x-delayed-type` argument.
        """
        return self.arguments.get("x-delayed-type") if self.type == "x-delayed-message" else self.type


class Binding(Entry):
    """A binding, as listed under `bindings` in RabbitMQ's definitions.json."""

    source: str
    destination: str
    destination_type: Literal["queue", "exchange"]
    routing_key: str = ""
    arguments: Table


class Policy(Entry):
    """A policy or an operator policy in RabbitMQ's definitions.json."""

    name: str
    pattern: str
    apply_to: str = Field("all", alias="apply-to")
    priority: int = 0
    definition: Table


class Parameter(Entry):
    """A runtime parameter, as listed under `parameters` or `global_parameters` in RabbitMQ's definitions.json.

    Its value may contain passwords.
    """

    name: str
    component: str = "global parameter"
    value: Any = None


class Definitions(BaseModel):
    """The contents of a RabbitMQ definitions file."""

    model_config = ConfigDict(extra="allow")

    rabbit_version: str = ""
    rabbitmq_version: str = ""
    vhosts: list[VirtualHost] = []
    users: list[User] = []
    permissions: list[Permission] = []
    topic_permissions: list[Permission] = []
    queues: list[Declaration] = []
    exchanges: list[Declaration] = []
    bindings: list[Binding] = []
    policies: list[Policy] = []
    operator_policies: list[Policy] = []
    parameters: list[Parameter] = []
    global_parameters: list[Parameter] = []
    _listed_hosts: set[str] = set()

    def lacks_host(self, name: str) -> bool:
        """Return whether the file has a list of virtual hosts, and this one is not in it."""
        return bool(self._listed_hosts) and name not in self._listed_hosts

    @cached_property
    def stated_version(self) -> Version | None:
        """The version of the RabbitMQ that wrote the file, or None if the file states none."""
        return Version.parse(self.rabbitmq_version) or Version.parse(self.rabbit_version)

    @property
    def version(self) -> Version:
        """The version of RabbitMQ whose rules apply to the file."""
        return self.stated_version or ASSUMED

    @cached_property
    def quorum_hosts(self) -> set[str]:
        """The virtual hosts whose default queue type is quorum."""
        return {host.name for host in self.vhosts if host.queue_type == "quorum"}

    def queue_arguments(self, queue: Declaration) -> dict[str, Any]:
        """Return the arguments with which to declare a RabbitMQ queue in the target broker.

        `x-queue-type` is added where necessary, so that the queue has the same type as in RabbitMQ.
        """
        arguments = whole_numbers(queue.arguments)
        stated = arguments.pop("x-queue-type", "undefined")
        may_be_quorum = queue.durable and not queue.auto_delete
        default = "quorum" if queue.vhost in self.quorum_hosts and may_be_quorum else "classic"
        kind = queue.type or default if stated == "undefined" else stated
        return arguments if (kind, default) == ("classic", "classic") else arguments | {"x-queue-type": kind}


def whole_numbers(table: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of a JSON table without its null values, and with floats such as 5.0 converted to integers."""
    return {
        name: int(value) if isinstance(value, float) and value.is_integer() else value
        for name, value in table.items()
        if value is not None
    }


def is_definitions(text: str) -> bool:
    """Return whether a text looks like a RabbitMQ definitions file, even if it is malformed."""
    return bool(_SECTION.search(text))


def read_definitions(text: str) -> Definitions:
    """Parse the text of RabbitMQ's definitions.json.

    The file lists operator policies and virtual host limits under `parameters`. In the result, they are moved to
    `operator_policies` and `vhosts`. Raises `InputError`.
    """
    section: tuple[object, ...] = ()
    try:
        found = Definitions.model_validate_json(text)
        found._listed_hosts = {host.name for host in found.vhosts}
        for index, parameter in enumerate(found.parameters):
            if parameter.component == "operator_policy":
                section, value = ("parameters", index, "value"), _as_table(parameter.value)
                value = value | {"vhost": parameter.vhost, "name": parameter.name} if isinstance(value, dict) else value
                found.operator_policies.append(Policy.model_validate(value))
            elif parameter.component == "vhost-limits":
                section = ("parameters", index, "value")
                found.vhosts.append(VirtualHost.model_validate({"name": parameter.vhost, "limits": parameter.value}))
    except ValidationError as error:
        first = error.errors()[0]
        # Without the value, which may be a password.
        field = ".".join(map(str, (*section, *first["loc"]))) or "the file"
        raise InputError(f"invalid RabbitMQ definitions: {field}: {first['msg']}", REMEDY) from None
    if found.model_fields_set <= set(found.model_extra or ()):
        raise InputError("the file has no RabbitMQ definitions, such as queues or users, at its top level", REMEDY)
    found.parameters = [p for p in found.parameters if p.component not in ("operator_policy", "vhost-limits")]
    return found
