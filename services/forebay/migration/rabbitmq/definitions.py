"""Reads RabbitMQ's definitions.json, as rabbitmqctl and the management API export it."""

import re
from functools import cached_property
from typing import Annotated, Any, Literal

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, ValidationError

from forebay.util.command_errors import InputError

REMEDY = "Export the file again with `rabbitmqctl export_definitions FILE`."
BUILT_IN_EXCHANGES = ("", "amq.direct", "amq.fanout", "amq.topic", "amq.headers", "amq.match")
RESERVED = "amq."
"""The prefix of the names that only a broker can give."""
_SECTION = re.compile(r'"(?:rabbit(?:mq)?_version|vhosts|users|queues|exchanges|bindings|policies)"\s*:')


def _as_table(value: object) -> object:
    """RabbitMQ writes some tables as lists of pairs."""
    if isinstance(value, list) and all(isinstance(each, list) and len(each) == 2 for each in value):
        return {str(key): each for key, each in value}
    return {} if value in (None, "undefined") else value


Table = Annotated[dict[str, Any], BeforeValidator(_as_table), Field(default_factory=dict)]


class Entry(BaseModel):
    """An object in a virtual host. The export of a single virtual host does not name it."""

    vhost: str = "/"


class VirtualHost(BaseModel):
    """An entry of `vhosts`."""

    name: str
    limits: Table
    metadata: Table
    default_queue_type: str | None = None

    @property
    def queue_type(self) -> object:
        """The type of the queues that are declared without one."""
        stated = (self.default_queue_type, self.metadata.get("default_queue_type"))
        return next((each for each in stated if each not in (None, "undefined")), "classic")


class User(BaseModel):
    """An entry of `users`."""

    name: str
    password: str | None = None
    password_hash: str | None = None
    hashing_algorithm: str | None = None
    tags: Any = None
    limits: Table


class Permission(Entry):
    """An entry of `permissions` or `topic_permissions`."""

    user: str
    exchange: str = ""
    configure: str = ""
    write: str = ""
    read: str = ""


class Declaration(Entry):
    """An entry of `queues` or `exchanges`."""

    name: str
    type: str = ""
    durable: bool = True
    auto_delete: bool = False
    internal: bool = False
    arguments: Table

    @property
    def is_permanent(self) -> bool:
        """Whether it stays although no application declares it again."""
        return self.durable and not self.auto_delete and self.arguments.get("x-expires") is None

    @property
    def routing_type(self) -> object:
        """The type by which an exchange routes."""
        return self.arguments.get("x-delayed-type") if self.type == "x-delayed-message" else self.type


class Binding(Entry):
    """An entry of `bindings`."""

    source: str
    destination: str
    destination_type: Literal["queue", "exchange"]
    routing_key: str = ""
    arguments: Table


class Policy(Entry):
    """An entry of `policies`, or an operator policy."""

    name: str
    pattern: str
    apply_to: str = Field("all", alias="apply-to")
    priority: int = 0
    definition: Table


class Parameter(Entry):
    """An entry of `parameters` or `global_parameters`. Its value may hold passwords."""

    name: str
    component: str = "global parameter"
    value: Any = None


class Definitions(BaseModel):
    """The whole file."""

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

    @property
    def is_version_4(self) -> bool:
        """Whether RabbitMQ 4.0 or later has written it."""
        return (self.rabbitmq_version or self.rabbit_version)[:2] not in ("", "0.", "2.", "3.")

    @cached_property
    def quorum_hosts(self) -> set[str]:
        """The virtual hosts whose default queue type is quorum."""
        return {each.name for each in self.vhosts if each.queue_type == "quorum"}

    def queue_arguments(self, queue: Declaration) -> dict[str, Any]:
        """Return the arguments that give a queue its settings and its type in the other broker."""
        arguments = whole_numbers(queue.arguments)
        stated = arguments.pop("x-queue-type", "undefined")
        may_be_quorum = queue.durable and not queue.auto_delete
        default = "quorum" if queue.vhost in self.quorum_hosts and may_be_quorum else "classic"
        kind = queue.type or default if stated == "undefined" else stated
        return arguments if (kind, default) == ("classic", "classic") else arguments | {"x-queue-type": kind}


def whole_numbers(table: dict[str, Any]) -> dict[str, Any]:
    """Return settings without nulls, and with an integer for a number such as 5.0."""
    return {
        name: int(value) if isinstance(value, float) and value.is_integer() else value
        for name, value in table.items()
        if value is not None
    }


def is_definitions(text: str) -> bool:
    """Return whether a text is meant to be an export, even if it is malformed."""
    return bool(_SECTION.search(text))


def read_definitions(text: str) -> Definitions:
    """Parse an export, and move its operator policies and limits out of the parameters. Raises `InputError`."""
    section: tuple[object, ...] = ()
    try:
        found = Definitions.model_validate_json(text)
        for index, each in enumerate(found.parameters):
            if each.component == "operator_policy":
                section, value = ("parameters", index, "value"), _as_table(each.value)
                value = value | {"vhost": each.vhost, "name": each.name} if isinstance(value, dict) else value
                found.operator_policies.append(Policy.model_validate(value))
            elif each.component == "vhost-limits":
                section = ("parameters", index, "value")
                found.vhosts.append(VirtualHost.model_validate({"name": each.vhost, "limits": each.value}))
    except ValidationError as error:
        first = error.errors()[0]
        # Without the value, which may be a password.
        field = ".".join(map(str, (*section, *first["loc"]))) or "the file"
        raise InputError(f"invalid RabbitMQ definitions: {field}: {first['msg']}", REMEDY) from None
    if found.model_fields_set <= set(found.model_extra or ()):
        raise InputError("the file has no RabbitMQ definitions, such as queues or users, at its top level", REMEDY)
    found.parameters = [each for each in found.parameters if each.component not in ("operator_policy", "vhost-limits")]
    return found
