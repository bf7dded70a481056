"""Validates declarations, and converts their `x-` arguments to the settings of queues and exchanges. No I/O."""

import json
from collections.abc import Collection
from typing import Any

from forebay.api.queue_settings import BY_ARGUMENT, SETTINGS, Settings, complete, from_arguments
from forebay.api.setting_values import ArgumentError, Count, Name, SettingValue
from forebay.api.v1alpha1.storeexchange import HashProperty
from forebay.api.v1alpha1.storeimport import MAX_ARGUMENTS_LENGTH
from forebay.common.errors import FailedPreconditionError, InvalidArgumentError, invalid_field
from forebay.common.qualified_names import describe as describe
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_ATTEMPTS
from forebay.store.queueing.delivery.ordering_keys import find_conflict
from forebay.store.queueing.publishing.consistent_hash import MAX_WEIGHT_DIGITS, weight_of
from forebay.store.queueing.publishing.exchange_types import CONSISTENT_HASH, MATCH_MODES, TYPES
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec
from forebay.store.queueing.spec import QueueSpec, default_overflow

MAX_BRACKETS = 64
"""Maximum number of arrays and objects in the JSON arguments of a declaration, which bounds their nesting."""
REDECLARE = "; declare the same, or delete it"
"""The advice appended to the error for redeclaring a queue or exchange with different settings."""
MAX_HASHES = 8
"""Maximum number of `#` words in a binding key, which bounds the time to match it."""
MAX_SHOWN, MAX_SHOWN_LENGTH = 10, 64
"""Maximum number of unknown arguments named in a warning, and the maximum length of each name."""
DELAYED_TYPE = "x-delayed-message"
NOT_COMPARED = "x-consumer-timeout"
"""The argument that is ignored when a queue is declared again. As in RabbitMQ, the queue keeps its own value."""
HIGH_PRIORITY = "x-forebay-high-priority"
QUORUM_HIGH_PRIORITY = 5
"""The lowest priority that a quorum queue of RabbitMQ 4 treats as high."""


def invalid(field: str, value: object, expected: str) -> InvalidArgumentError:
    """Return the error for an invalid value."""
    return _refusal(ArgumentError(field, value, expected))


def _refusal(error: ArgumentError) -> InvalidArgumentError:
    return invalid_field(error.name, error.problem)


def checked(name: str, value: Any, kind: SettingValue) -> Any:
    """Validate the argument `name` of a declaration, and return its value converted to the type `kind`.

    Raises `InvalidArgumentError`.
    """
    try:
        return kind.from_argument(name, value)
    except ArgumentError as error:
        raise _refusal(error) from None


def short_text(name: str, value: Any) -> str:
    """Validate the argument `name` of a declaration as a name or routing key, and return its value."""
    return str(checked(name, value, Name()))


def _choice(name: str, value: Any, choices: Collection[str]) -> str:
    if not isinstance(value, str) or value not in choices:
        raise invalid(name, value, f"one of {', '.join(choices)}")
    return value


def parse(text: str) -> dict[str, Any]:
    """Parse the arguments of a declaration."""
    within_limits = len(text) <= MAX_ARGUMENTS_LENGTH and text.count("[") + text.count("{") <= MAX_BRACKETS
    try:
        if within_limits and isinstance(arguments := json.loads(text or "{}"), dict):
            return arguments
    except ValueError:
        pass
    expected = f"a JSON object of at most {MAX_ARGUMENTS_LENGTH} characters and {MAX_BRACKETS} arrays and objects"
    raise invalid("arguments", text, expected)


def describe_ignored(queue: pb.QueueDeclaration) -> str:
    """Return a warning about the arguments of a queue that have no effect; empty if it has none."""
    ignored = sorted(parse(queue.arguments).keys() - BY_ARGUMENT.keys() - {HIGH_PRIORITY})
    if not ignored:
        return ""
    shown = ", ".join(_with_equivalent(name) for name in ignored[:MAX_SHOWN])
    return f"the Store does not know {shown}: correct or remove each of these arguments"


def _with_equivalent(name: str) -> str:
    """Return the quoted name of an unknown queue argument, for use in a warning.

    If the name is really a StoreQueue field or a policy key, the result also names the equivalent queue argument.
    """
    meant = [
        argument for argument, known in BY_ARGUMENT.items() if name in (known.field.partition(".")[0], known.policy_key)
    ]
    return f"{name!r} (use {' and '.join(meant)})" if meant else repr(name[:MAX_SHOWN_LENGTH])


def dump(arguments: dict[str, Any]) -> str:
    """Serialize arguments as canonical JSON; empty if there are none."""
    return json.dumps(arguments, sort_keys=True) if arguments else ""


def queue_settings(queue: pb.QueueDeclaration) -> Settings:
    """Return the `QueueSpec` attributes that a declaration sets."""
    return effective_settings(queue.name, _stated_settings(queue))


def effective_settings(queue: str, stated: Settings) -> Settings:
    """Return a queue's `QueueSpec` attributes: the explicit settings `stated`, plus the defaults that they imply.

    The name of the dead-letter exchange is qualified with the queue's virtual host.
    """
    settings = complete(stated)
    if "dead_letter_exchange" in settings:
        settings["dead_letter_exchange"] = qualify(split(queue)[0], settings["dead_letter_exchange"])
    return settings


def _stated_settings(queue: pb.QueueDeclaration) -> Settings:
    try:
        settings = from_arguments(parse(queue.arguments))
    except ArgumentError as error:
        raise _refusal(error) from None
    if queue.max_attempts:
        if "x-delivery-limit" in parse(queue.arguments):
            raise invalid_field("max_attempts", "cannot be combined with the argument x-delivery-limit: omit one")
        settings["delivery_limit"] = checked("max_attempts", queue.max_attempts, Count(1, MAX_ATTEMPTS))
    if settings.get("always_persistent") and (not queue.durable or queue.exclusive or queue.auto_delete):
        raise invalid("x-queue-type", "quorum", "it for a durable queue that is neither exclusive nor auto-delete")
    return settings


def declared_spec(queue: pb.QueueDeclaration, uid: str) -> QueueSpec:
    """Return the settings of a declared queue, without its policies."""
    durable = queue.durable and not queue.exclusive
    stated = _stated_settings(queue)
    settings = effective_settings(queue.name, stated)
    settings["delete_after_ms"] = settings.pop("expires_ms", None)
    given = parse(queue.arguments)
    settings["lifts_delivery_limit"] = given.get("x-delivery-limit") == -1
    if (high := given.get(HIGH_PRIORITY)) is not None:
        settings |= {"high_priority": checked(HIGH_PRIORITY, high, Count(1, 255)), "max_priority": 1}
    if queue.rules == pb.QUEUE_RULES_FOREBAY:
        settings = {"has_forebay_rules": True, "overflow": default_overflow(stated, rabbitmq=False)} | settings
    settings["auto_delete"] = queue.auto_delete
    return QueueSpec(queue.name, uid, durable=durable, temporary=not durable, declared=True, stated=stated, **settings)


def asks_for_rabbitmq_rules(queue: pb.QueueDeclaration) -> bool:
    """Return whether a new queue gets RabbitMQ's rules whichever protocol declares it."""
    return queue.auto_delete or not queue.durable or bool({"x-expires", "x-queue-type"} & parse(queue.arguments).keys())


def check_ordering_key(queue: pb.QueueDeclaration) -> None:
    """Raise `InvalidArgumentError` if the other arguments of a new queue rule out its ordering key."""
    if conflict := find_conflict(declared_spec(queue, "")):
        raise invalid_field("x-ordering-key", f"cannot be combined with x-max-priority, because {conflict}")


def add_defaults(queue: pb.QueueDeclaration, *, quorum: bool, priorities: bool) -> None:
    """Add the Store's default queue type and priorities to a queue declaration's arguments.

    They are written into the declaration because they cannot change later. With `quorum`, a queue that states no type
    becomes a quorum queue if its flags allow that. With `priorities`, a quorum queue without `x-max-priority` gets two
    priorities, normal and high.
    """
    stated = parse(queue.arguments)
    added: dict[str, Any] = {}
    if quorum and "x-queue-type" not in stated and queue.durable and not (queue.exclusive or queue.auto_delete):
        added["x-queue-type"] = "quorum"
    if priorities and (stated | added).get("x-queue-type") == "quorum" and "x-max-priority" not in stated:
        added[HIGH_PRIORITY] = QUORUM_HIGH_PRIORITY
    if added:
        queue.arguments = dump(added | stated)


def check_same_queue(new: pb.QueueDeclaration, old: pb.QueueDeclaration) -> None:
    """Raise `FailedPreconditionError` unless two declarations are equivalent."""

    def facts(queue: pb.QueueDeclaration) -> dict[str, Any]:
        stated = {"x-queue-type": "classic"} | parse(queue.arguments)
        flags = {"durable": queue.durable and not queue.exclusive, "auto_delete": queue.auto_delete}
        return flags | {name: stated.get(name) for name in BY_ARGUMENT if name != NOT_COMPARED}

    _check_same("queue", new.name, facts(new), facts(old))


def check_fits_resource(new: pb.QueueDeclaration, spec: QueueSpec) -> None:
    """Raise `FailedPreconditionError` if a client's queue declaration conflicts with a StoreQueue.

    That is so if it asks for a setting that the StoreQueue does not have. The queue type and the consumer timeout are
    not compared, and a request for at-most-once dead-lettering is always satisfied.
    """
    current = {setting.attribute: getattr(spec, setting.attribute) for setting in SETTINGS}
    if spec.dead_letter_exchange is not None:
        current["dead_letter_exchange"] = split(spec.dead_letter_exchange)[1]
    current["dead_letter_strategy"] = "at-least-once" if spec.retains_dead_letters else "at-most-once"
    stated = _stated_settings(new)
    stated.pop(BY_ARGUMENT[NOT_COMPARED].attribute, None)
    if stated.get("dead_letter_strategy") == "at-most-once":  # Both strategies satisfy at-most-once.
        del stated["dead_letter_strategy"]
    # An application may repeat the resource's own value, whatever a policy makes of it. If the resource has no
    # `overflow`, `drop-head` is accepted too: it is RabbitMQ's default, and so says no more than a limit alone.
    own = {"overflow": QueueSpec.overflow} | spec.stated
    differing = {name: value for name, value in stated.items() if name not in own or own[name] != value}
    wanted = current | complete(current | differing)
    wanted["durable"] = new.durable or spec.durable
    wanted["always_persistent"] = spec.always_persistent  # Every durable StoreQueue can provide either type.
    _check_same("StoreQueue", new.name, _as_arguments(wanted), _as_arguments(current))


def _as_arguments(settings: Settings) -> dict[str, Any]:
    return {item.argument or item.field: item.value.to_argument(settings[item.attribute]) for item in SETTINGS}


def exchange_spec(exchange: pb.Exchange) -> ExchangeSpec:
    """Return the settings of a declared exchange."""
    stated = parse(exchange.arguments)
    delayed = _choice("exchange type", exchange.type, (*TYPES, DELAYED_TYPE)) == DELAYED_TYPE
    kind = _choice("x-delayed-type", stated.get("x-delayed-type"), TYPES) if delayed else exchange.type
    if (alternate := stated.get("alternate-exchange")) is not None:
        alternate = qualify(split(exchange.name)[0], short_text("alternate-exchange", alternate))
    flags = exchange.durable, exchange.auto_delete, exchange.internal
    hashed = _hashed(stated) if kind == CONSISTENT_HASH else (None, None)
    return ExchangeSpec(exchange.name, kind, *flags, alternate, delayed, *hashed)


def _hashed(stated: dict[str, Any]) -> tuple[str | None, str | None]:
    """Read the arguments `hash-header` and `hash-property` of a consistent-hash exchange.

    They name the part of a message that the exchange hashes. Return both values; at most one is not None.
    """
    header = stated.get("hash-header")
    name = stated.get("hash-property")
    if name is None:
        return None if header is None else short_text("hash-header", header), None
    if header is not None:
        raise invalid("hash-property", name, "either it or hash-header")
    return None, _choice("hash-property", name, tuple(HashProperty))


def exchange_message(spec: ExchangeSpec) -> pb.Exchange:
    """Convert the settings of an exchange to its protobuf message, the inverse of `exchange_spec`."""
    stated = {"x-delayed-type": spec.type} if spec.delayed else {}
    if spec.alternate is not None:
        stated["alternate-exchange"] = split(spec.alternate)[1]
    if spec.hash_header is not None:
        stated["hash-header"] = spec.hash_header
    if spec.hash_property:
        stated["hash-property"] = spec.hash_property
    return pb.Exchange(
        name=spec.name,
        type=DELAYED_TYPE if spec.delayed else spec.type,
        durable=spec.durable,
        auto_delete=spec.auto_delete,
        internal=spec.internal,
        arguments=dump(stated),
    )


def check_same_exchange(new: ExchangeSpec, old: ExchangeSpec) -> None:
    """Raise `FailedPreconditionError` unless two exchanges are equivalent."""
    if new != old:
        wanted, current = ({name: getattr(spec, name) for name in spec.__slots__} for spec in (new, old))
        _check_same("exchange", new.name, wanted, current)


def binding_of(binding: pb.Binding) -> Binding:
    """Validate a protobuf binding, and convert it to the `Binding` that routing uses."""
    if split(binding.destination)[0] != split(binding.exchange)[0]:
        raise invalid("destination", binding.destination, "one in the virtual host of the exchange")
    key, stated = short_text("routing_key", binding.routing_key), parse(binding.arguments)
    if key.split(".").count("#") > MAX_HASHES:
        raise invalid("routing_key", key, f"at most {MAX_HASHES} words that are #")
    return Binding(binding.exchange, binding.destination, key, binding.to_exchange, dump(stated))


def check_binding(binding: Binding, source: ExchangeSpec) -> None:
    """Validate a binding for the type of its exchange."""
    if source.type == "headers":
        _choice("x-match", parse(binding.arguments).get("x-match", "all"), MATCH_MODES)
    elif source.type == CONSISTENT_HASH and not weight_of(binding.key):
        raise invalid("routing_key", binding.key, f"a weight: a positive integer of at most {MAX_WEIGHT_DIGITS} digits")


def _check_same(kind: str, name: str, new: dict[str, Any], old: dict[str, Any]) -> None:
    for key, value in new.items():
        if value != old[key]:
            values = f"it has {json.dumps(old[key])}, not {json.dumps(value)}"
            problem = f"inequivalent arg '{key}' for {describe(kind, name)}: {values}"
            raise FailedPreconditionError(problem + REDECLARE, reason="INEQUIVALENT")
