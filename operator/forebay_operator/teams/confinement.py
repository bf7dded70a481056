"""Restricts a queue, exchange, user or policy from another namespace to what the Store allows.

The limits for each namespace are an entry of the Store's `spec.grants`, called a grant.
"""

from collections.abc import Sequence
from contextlib import suppress

from forebay.api.manifests import read_object
from forebay.api.queue_settings import SETTINGS
from forebay.api.rules import Immutable
from forebay.api.v1alpha1 import DeadLetterAddress, StoreExchange, StorePolicy, StoreQueue, StoreQueueSpec, StoreUser
from forebay.api.v1alpha1.store_grant import Grant
from forebay.api.v1alpha1.storepolicy import MIN_PRIORITY
from forebay.api.v1alpha1.storeuser import STORE_WIDE_TAGS, Permission, TopicPermission
from forebay.protocols.store.topics import binding_key
from forebay_operator.body import Body, name_of
from forebay_operator.conditions.common import violations_text
from forebay_operator.errors import NotGrantedError, ReconcileError
from forebay_operator.team_names import is_foreign, team_login
from forebay_operator.teams.patterns import ALL, covers, describe, narrowed

TOPIC = "amq.topic"
"""The name of the built-in topic exchange, which all Kubernetes namespaces in a virtual host share.

Access to it is therefore granted by routing key, and not by the exchange's name.
"""
NOWHERE = "amq.suspended"
"""The name of an exchange that can never exist.

It replaces the dead-letter exchange of a queue whose namespace has lost access to the Store. With no exchange to send
them to, the queue keeps its dead letters, or moves them to `amq.set-aside` if its strategy is `AtMostOnce`.
"""
ACTIVE_FIELDS = frozenset(
    {
        "bindings",
        "mqttTopics",
        "exchangeBindings",
        "alternateExchange",
        "deadLetterKey",
        *(setting.field for setting in SETTINGS if setting.moves_messages),
    }
)
"""The spec fields that make the Store move or drop messages on its own, such as bindings.

They are removed to suspend a resource whose namespace may no longer use the Store.
"""


def confined(child: Body, grant: Grant) -> Body:
    """Restrict a resource from another namespace to what the Store allows that namespace (`grant`).

    The returned manifest spells out names that were left to defaults, and has no permissions beyond the grant. Raises
    `ReconcileError` if the resource is invalid or exceeds the grant.
    """
    reading = read_object(child, lenient=True)
    resource = reading.resource
    if isinstance(resource, StoreQueue):
        changes = _queue(resource, grant)
    elif isinstance(resource, StoreExchange):
        changes = _exchange(resource, grant)
    elif isinstance(resource, StoreUser):
        changes = _user(resource, grant)
    elif isinstance(resource, StorePolicy):
        changes = _policy(resource, grant)
        if is_foreign(child):  # A stored one has its prefix already.
            changes["policyName"] = f"{grant.namespace}.{resource.policy_name}"
    else:
        raise ReconcileError("Invalid", violations_text(reading.violations))
    # Fields that this version cannot check are left out.
    return child | {"spec": resource.spec.given() | changes}


def suspended(manifest: Body) -> Body:
    """Return the manifest of a queue, exchange or policy without the fields that move or drop messages.

    This "suspended" form is used after a namespace has lost its permission to use the Store. All messages are kept, and
    none are fetched or forwarded.
    """
    spec = {name: value for name, value in manifest["spec"].items() if name not in ACTIVE_FIELDS}
    if manifest["kind"] == "StorePolicy":
        spec["priority"] = MIN_PRIORITY  # The names that it matches may now belong to another team.
    return manifest | {"spec": spec | ({"deadLetter": {"exchange": NOWHERE}} if "deadLetter" in spec else {})}


def formerly_served(child: Body) -> Body | None:
    """Build a manifest that preserves a queue's data, if the queue's status shows that the Store once ran it.

    The status can be trusted, because only the operator writes it. The current spec may never have been approved, so
    only its immutable fields are kept, and the queue moves no messages. Return None for any other resource.
    """
    if child["kind"] != "StoreQueue" or "ready" not in child.get("status", {}):
        return None
    fields = {"deadLetter", *(rule.field for rule in StoreQueueSpec.transitions if isinstance(rule, Immutable))}
    spec = {name: value for name, value in child["spec"].items() if name in fields}
    return suspended(child | {"spec": {"queueName": name_of(child)} | spec})


def is_suspended(manifest: Body) -> bool:
    """Return whether a manifest in a Store's configuration has been stripped of the fields that move messages.

    In that configuration, an active queue from another namespace always has the field `bindings`, and an active
    exchange has `exchangeBindings`, even if the list is empty. A policy counts only if it also has the lowest priority.
    """
    if manifest["kind"] == "StorePolicy" and manifest["spec"].get("priority") != MIN_PRIORITY:
        return False
    return ACTIVE_FIELDS.isdisjoint(manifest["spec"])


def retained(manifest: Body, grant: Grant | None) -> Body:
    """Return the form in which a previously accepted queue, exchange or policy stays in a Store's configuration.

    If its namespace's `grant` still allows it, it keeps working. Otherwise it is suspended: it keeps its messages but
    moves none. It then stays suspended until its resource is accepted again.
    """
    if grant and not is_suspended(manifest):
        with suppress(ReconcileError):
            return confined(manifest, grant)
    return suspended(manifest)


def _queue(queue: StoreQueue, grant: Grant) -> Body:
    _check_destination(queue, grant)
    name = queue.spec.queue_name or queue.metadata.name
    _require("spec.queueName" if queue.spec.queue_name else "metadata.name", name, grant.names)
    for binding in queue.topic_bindings:
        _require("spec.bindings", binding, grant.names + grant.read)
    for binding in map(binding_key, queue.spec.mqtt_topics or ()):
        _require("spec.mqttTopics", binding, grant.names + grant.read)
    if queue.spec.dead_letter:
        _check_dead_letters(queue.spec.dead_letter, grant)
    return {"queueName": name, "bindings": list(queue.topic_bindings)}


def _check_dead_letters(target: DeadLetterAddress, grant: Grant) -> None:
    if target.exchange and target.exchange != TOPIC:
        _require("spec.deadLetter.exchange", target.exchange, grant.names + grant.write)
    else:
        # Without an address, the publisher's routing key would choose any queue.
        _require("spec.deadLetter.address", target.address or "", grant.names + grant.write)


def _policy(policy: StorePolicy, grant: Grant) -> Body:
    spec = policy.spec
    _require_host("spec.virtualHost", spec.virtual_host, grant)
    if spec.operator:
        raise NotGrantedError("spec.operator: is reserved for the Store's namespace; remove it")
    if spec.dead_letter:
        _check_dead_letters(spec.dead_letter, grant)
    # A routing key also applies to queues whose dead-letter exchange, from another source, is a shared one.
    targets = {
        "deadLetter.address": spec.dead_letter.address if spec.dead_letter else None,
        "deadLetterKey": spec.dead_letter_key,
        "alternateExchange": spec.alternate_exchange,
    }
    for field, name in targets.items():
        if name is not None:
            _require(f"spec.{field}", name, grant.names + grant.write)
    try:
        pattern = narrowed(spec.pattern or ".*", grant.names)
    except ValueError as error:
        raise NotGrantedError(f"spec.pattern: {error}") from error
    if not pattern:
        raise NotGrantedError("spec.pattern: the grant has no names; ask the Store's owner for some")
    return {"pattern": pattern}


def _exchange(exchange: StoreExchange, grant: Grant) -> Body:
    _check_destination(exchange, grant)
    name = exchange.spec.exchange_name or exchange.metadata.name
    _require("spec.exchangeName" if exchange.spec.exchange_name else "metadata.name", name, grant.names)
    if alternate := exchange.spec.alternate_exchange:
        _require("spec.alternateExchange", alternate, grant.names + grant.write)
    return {"exchangeName": name, "exchangeBindings": [item.given() for item in exchange.spec.exchange_bindings]}


def _check_destination(resource: StoreQueue | StoreExchange, grant: Grant) -> None:
    _require_host("spec.virtualHost", resource.spec.virtual_host, grant)
    for binding in resource.spec.exchange_bindings:
        field, name = (
            ("routingKey", binding.routing_key) if binding.exchange == TOPIC else ("exchange", binding.exchange)
        )
        _require(f"spec.exchangeBindings.{field}", name, grant.names + grant.read)


def _user(user: StoreUser, grant: Grant) -> Body:
    for field, value in (("certificateName", user.spec.certificate_name), ("devices", user.spec.devices)):
        if value:
            # It could claim the certificate of another client.
            raise NotGrantedError(f"spec.{field}: is reserved for the Store's namespace; remove it")
    if user.spec.tags and ALL not in grant.names:
        raise NotGrantedError("spec.tags: apply to a whole virtual host, which is not granted; remove them")
    if user.spec.rabbitmq_tags and any(tag in STORE_WIDE_TAGS for tag in user.spec.tags):
        raise NotGrantedError("spec.rabbitmqTags: extends these tags to all virtual hosts; remove it")
    return {
        "username": team_login(user.metadata.namespace, user.username),
        "permissions": [_permission(item, grant) for item in user.spec.permissions],
    }


def _permission(wanted: Permission, grant: Grant) -> Body:
    _require_host("spec.permissions.virtualHost", wanted.virtual_host, grant)
    if ALL in grant.names:
        return wanted.given()
    writable, readable = grant.names + grant.write, grant.names + grant.read
    topics = {topic.exchange: topic for topic in wanted.topics}
    keys = topics.pop(TOPIC, TopicPermission(exchange=TOPIC, write=".*", read=".*"))
    addresses = {
        "exchange": TOPIC,
        "write": _narrowed("topics.write", keys.write, writable),
        "read": _narrowed("topics.read", keys.read, readable),
    }
    return {
        "virtualHost": wanted.virtual_host,
        "configure": _narrowed("configure", wanted.configure, grant.names),
        "write": _narrowed("write", wanted.write, (*writable, TOPIC)),
        "read": _narrowed("read", wanted.read, (*readable, TOPIC)),
        "topics": [addresses, *(topic.given() for topic in topics.values())],
    } | ({"mqtt": [rule.given() for rule in wanted.mqtt]} if wanted.mqtt else {})


def _narrowed(field: str, expression: str, granted: Sequence[str]) -> str:
    try:
        return narrowed(expression, granted)
    except ValueError as error:
        raise NotGrantedError(f"spec.permissions.{field}: {error}") from error


def _require(field: str, name: str, granted: Sequence[str]) -> None:
    if not covers(granted, name):
        raise NotGrantedError(f"{field}: {name!r} is not granted; use {describe(granted)}")


def _require_host(field: str, host: str, grant: Grant) -> None:
    if host != grant.virtual_host:
        raise NotGrantedError(f"{field}: {host!r} is not granted; use {grant.virtual_host}")
