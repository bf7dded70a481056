"""Validates declarations, and converts their `x-` arguments to the settings of queues and exchanges. No I/O."""

import json
from collections.abc import Callable, Collection
from typing import Any

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError, FieldViolation, InvalidArgumentError
from forebay.store.queueing.publishing.topology import MATCH_MODES, TYPES, Binding, ExchangeSpec
from forebay.store.queueing.spec import QueueSpec
from forebay.util.qualified_names import qualify, split

MAX_NAME_BYTES = 255
MAX_ARGUMENTS_LENGTH = 8192
MAX_BRACKETS = 64
"""Bounds the nesting of arguments."""
MAX_HASHES = 8
"""Bounds the time to match one pattern."""
DELAYED_TYPE = "x-delayed-message"
_OVERFLOWS = {
    "drop-head": "drop-head",
    "reject-publish": "reject-publish",
    "reject-publish-dlx": "reject-publish-dead-letter",
}
Check = Callable[[str, Any], Any]
"""Takes an argument's name and value, and returns the setting or raises `InvalidArgumentError`."""


def invalid(field: str, value: object, expected: str) -> InvalidArgumentError:
    """Return the error for an invalid value."""
    problem = f"is {value!r:.60}: use {expected}"
    return InvalidArgumentError(f"{field} {problem}", violations=[FieldViolation(field, problem)])


def integer(low: int, high: int) -> Check:
    """Return the check of an integer argument."""

    def check(name: str, value: Any) -> int:
        if type(value) is not int or not low <= value <= high:
            raise invalid(name, value, f"an integer from {low} to {high}")
        return value

    return check


def short_text(name: str, value: Any) -> str:
    """Check a name or a routing key."""
    if not isinstance(value, str) or value.encode(errors="replace")[:MAX_NAME_BYTES].decode(errors="ignore") != value:
        raise invalid(name, value, f"text of at most {MAX_NAME_BYTES} bytes")
    return value


def _choice(name: str, value: Any, choices: Collection[str]) -> str:
    if not isinstance(value, str) or value not in choices:
        raise invalid(name, value, f"one of {', '.join(choices)}")
    return value


def _flag(name: str, value: Any) -> bool:
    if not isinstance(value, bool):
        raise invalid(name, value, "true or false")
    return value


def _delivery_limit(name: str, value: Any) -> int:
    """Convert a number of redeliveries, or -1 for no limit, to a number of deliveries."""
    return int(integer(-1, 65_534)(name, value)) + 1


QUEUE_ARGUMENTS: dict[str, tuple[str, Check]] = {
    "x-message-ttl": ("ttl_ms", integer(0, MAX_DELAY_MS)),
    "x-expires": ("expires_ms", integer(1, MAX_DELAY_MS)),
    "x-max-length": ("max_length", integer(0, 2**63 - 1)),
    "x-max-length-bytes": ("max_bytes", integer(0, 2**63 - 1)),
    "x-overflow": ("overflow", lambda name, value: _OVERFLOWS[_choice(name, value, _OVERFLOWS)]),
    "x-max-priority": ("max_priority", integer(0, 255)),
    "x-dead-letter-exchange": ("dead_letter_exchange", short_text),
    "x-dead-letter-routing-key": ("dead_letter_key", short_text),
    "x-delivery-limit": ("delivery_limit", _delivery_limit),
    "x-single-active-consumer": ("single_active_consumer", _flag),
    "x-consumer-timeout": ("ack_timeout_ms", integer(1, MAX_DELAY_MS)),
    "x-requeue-delay": ("requeue_delay_ms", integer(0, MAX_DELAY_MS)),
    "x-queue-type": ("always_persistent", lambda name, value: _choice(name, value, ("classic", "quorum")) == "quorum"),
}
"""The `QueueSpec` attribute and the check of each argument. As in RabbitMQ, unknown ones have no effect."""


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


def dump(arguments: dict[str, Any]) -> str:
    """Return the one text of these arguments."""
    return json.dumps(arguments, sort_keys=True) if arguments else ""


def queue_settings(queue: pb.QueueDeclaration) -> dict[str, Any]:
    """Return the `QueueSpec` attributes that a declaration states."""
    stated = parse(queue.arguments)
    settings = {field: check(name, stated[name]) for name, (field, check) in QUEUE_ARGUMENTS.items() if name in stated}
    if "dead_letter_exchange" in settings:
        settings["dead_letter_exchange"] = qualify(split(queue.name)[0], settings["dead_letter_exchange"])
    elif "dead_letter_key" in settings:
        raise invalid("x-dead-letter-routing-key", settings["dead_letter_key"], "it with x-dead-letter-exchange")
    if settings.get("always_persistent") and (not queue.durable or queue.exclusive or queue.auto_delete):
        raise invalid("x-queue-type", "quorum", "it for a durable queue that is neither exclusive nor auto-delete")
    return settings


def declared_spec(queue: pb.QueueDeclaration, uid: str) -> QueueSpec:
    """Return the settings of a declared queue. `x-expires` is not among them, since it deletes the queue."""
    durable = queue.durable and not queue.exclusive
    settings = queue_settings(queue) | {"expires_ms": None}
    return QueueSpec(queue.name, uid, durable=durable, temporary=not durable, **settings)


def check_same_queue(new: pb.QueueDeclaration, old: pb.QueueDeclaration) -> None:
    """Raise `FailedPreconditionError` unless two declarations are equivalent."""

    def facts(queue: pb.QueueDeclaration) -> dict[str, Any]:
        stated = {"x-queue-type": "classic"} | parse(queue.arguments)
        flags = {"durable": queue.durable and not queue.exclusive, "auto_delete": queue.auto_delete}
        return flags | {name: stated.get(name) for name in QUEUE_ARGUMENTS}

    _check_same("queue", new.name, facts(new), facts(old))


def check_fits_resource(new: pb.QueueDeclaration, spec: QueueSpec) -> None:
    """Raise `FailedPreconditionError` if a declaration asks for something that a StoreQueue does not have."""
    settings = queue_settings(new)
    names = {
        name: field for name, (field, _) in QUEUE_ARGUMENTS.items() if field in settings and name != "x-queue-type"
    }
    wanted = {name: settings[field] for name, field in names.items()} | {"durable": new.durable or spec.durable}
    current = {name: getattr(spec, field) for name, field in names.items()} | {"durable": spec.durable}
    _check_same("StoreQueue", new.name, wanted, current)


def exchange_spec(exchange: pb.Exchange) -> ExchangeSpec:
    """Return the settings of a declared exchange."""
    stated = parse(exchange.arguments)
    delayed = _choice("exchange type", exchange.type, (*TYPES, DELAYED_TYPE)) == DELAYED_TYPE
    kind = _choice("x-delayed-type", stated.get("x-delayed-type"), TYPES) if delayed else exchange.type
    if (alternate := stated.get("alternate-exchange")) is not None:
        alternate = qualify(split(exchange.name)[0], short_text("alternate-exchange", alternate))
    flags = exchange.durable, exchange.auto_delete, exchange.internal
    return ExchangeSpec(exchange.name, kind, *flags, alternate, delayed)


def exchange_message(spec: ExchangeSpec) -> pb.Exchange:
    """Undo `exchange_spec`."""
    stated = {"x-delayed-type": spec.type} if spec.delayed else {}
    if spec.alternate is not None:
        stated["alternate-exchange"] = split(spec.alternate)[1]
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
    """Validate a binding."""
    if split(binding.destination)[0] != split(binding.exchange)[0]:
        raise invalid("destination", binding.destination, "one in the virtual host of the exchange")
    key, stated = short_text("routing_key", binding.routing_key), parse(binding.arguments)
    if key.split(".").count("#") > MAX_HASHES:
        raise invalid("routing_key", key, f"at most {MAX_HASHES} words that are #")
    return Binding(binding.exchange, binding.destination, key, binding.to_exchange, dump(stated))


def check_match_mode(binding: Binding) -> None:
    """Validate a binding of a headers exchange."""
    _choice("x-match", parse(binding.arguments).get("x-match", "all"), MATCH_MODES)


def describe(kind: str, name: str) -> str:
    """Name a queue or exchange in an error."""
    host, local = split(name)
    return f"{kind} '{local}' in vhost '{host}'"


def _check_same(kind: str, name: str, new: dict[str, Any], old: dict[str, Any]) -> None:
    for key, value in new.items():
        if value != old[key]:
            values = f"it has {json.dumps(old[key])}, not {json.dumps(value)}"
            problem = f"inequivalent arg '{key}' for {describe(kind, name)}: {values}; declare the same, or delete it"
            raise FailedPreconditionError(problem, reason="INEQUIVALENT")
