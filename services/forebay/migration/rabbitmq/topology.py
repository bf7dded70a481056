"""Converts RabbitMQ's exchanges, permanent queues and bindings to manifests, by default to StoreImports.

A StoreImport lists objects that a Store declares once, and that clients can then change or delete.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.queue_settings import BY_ARGUMENT, DELAYED_RETRY_KEYS, from_arguments
from forebay.api.v1alpha1 import ExchangeType, PolicyTarget
from forebay.migration.rabbitmq import protected
from forebay.migration.rabbitmq.definitions import BUILT_IN_EXCHANGES, RESERVED, Binding, Declaration, Definitions
from forebay.migration.rabbitmq.policies import QUORUM_DELIVERY_LIMIT, policy_matchers
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject

TEMPORARY = (
    "they are auto-delete, expiring or not durable: their applications, or a move of their messages, declare them"
)
MAX_SPEC_BYTES = 100_000
"""Maximum JSON size, in bytes, of the queues, exchanges or bindings in one StoreImport manifest.

The limit is needed because `kubectl apply` copies the manifest into an annotation, which can hold at most 256 KiB.
"""


class TopologyConverter:
    """Converts RabbitMQ's exchanges, queues and bindings to manifests.

    By default, they become entries of StoreImports, which a Store declares once and clients can then change or delete.
    With `protect`, each queue and exchange becomes a StoreQueue or StoreExchange resource instead, if that resource can
    express its settings. The policies must be converted first.
    """

    def __init__(self, definitions: Definitions, resources: Resources, *, protect: bool) -> None:
        self._definitions = definitions
        self._resources = resources
        self._protect = protect
        self._matchers = policy_matchers(resources) if protect else {}
        self._imported: set[Subject] = set()
        self._entries: dict[tuple[str, str], list[Manifest]] = defaultdict(list)
        """The queues, exchanges and bindings to write into StoreImport manifests, by kind and virtual host."""

    def convert(self) -> None:
        """Convert the exchanges, permanent queues and bindings, and add their manifests to the resources.

        An object that cannot be converted is skipped with a note.
        """
        for exchange in (*self._definitions.exchanges, *self._unlisted_exchanges()):
            if exchange.name not in BUILT_IN_EXCHANGES:
                self._add_exchange(exchange)
        temporary = set()
        for queue in self._definitions.queues:
            if queue.is_permanent:
                self._add_queue(queue)
            else:
                temporary.add(Subject("queue", queue.name, queue.vhost))
        for host, count in sorted(Counter(subject.vhost for subject in temporary).items()):
            self._resources.skip(f"temporary queues in {host} ({count:,})", TEMPORARY)
        for binding in self._definitions.bindings:
            if (
                binding.source
                and Subject(binding.destination_type, binding.destination, binding.vhost) not in temporary
            ):
                self._add_binding(binding)
        for (kind, host), entries in self._entries.items():
            for number, part in enumerate(_parts(entries), 1):
                subject = Subject(f"imported {kind}", f"{kind}s-{number}", host)
                self._resources.add(subject, "StoreImport", {"virtualHost": host, f"{kind}s": part})

    def _unlisted_exchanges(self) -> Iterator[Declaration]:
        """Yield the exchanges that appear in bindings but not in the export's list of exchanges.

        RabbitMQ omits internal exchanges from that list, so their types are guessed from their bindings. The default
        exchange and the `amq.` exchanges are left out.
        """
        listed = {(exchange.vhost, exchange.name) for exchange in self._definitions.exchanges}
        outgoing: dict[tuple[str, str], list[Binding]] = {}
        for binding in self._definitions.bindings:
            outgoing.setdefault((binding.vhost, binding.source), []).append(binding)
            if binding.destination_type == "exchange":
                outgoing.setdefault((binding.vhost, binding.destination), [])
        for (host, name), bindings in outgoing.items():
            if (host, name) not in listed and name and not name.startswith(RESERVED):
                kind = _likely_type(bindings)
                reason = f"the export omits it; its bindings suggest an internal {kind} exchange"
                self._resources.note(Subject("exchange", name, host), "type", f"{reason}: check that before you apply")
                yield Declaration(vhost=host, name=name, type=kind, internal=True, arguments={})

    def _add_exchange(self, exchange: Declaration) -> None:
        subject = Subject("exchange", exchange.name, exchange.vhost)
        if exchange.name.startswith(RESERVED):
            self._resources.skip(subject, "it belongs to RabbitMQ itself")
        elif exchange.routing_type not in tuple(ExchangeType):
            self._resources.skip(subject, f"the Store has no exchanges of the type {exchange.routing_type!r}")
        elif self._protect and protected.add_exchange(subject, exchange, self._resources):
            self._imported.add(subject)
        else:
            self._add(subject, _entry(exchange) | {"type": exchange.type, "internal": exchange.internal or None})

    def _add_queue(self, queue: Declaration) -> None:
        subject = Subject("queue", queue.name, queue.vhost)
        arguments = self._definitions.queue_arguments(queue)
        queue_type = str(arguments.get("x-queue-type", "classic"))
        version = self._definitions.version
        ignored = {name for name in arguments if version.ignores(name.removeprefix("x-"), queue_type)}
        queue.arguments = {name: value for name, value in arguments.items() if name not in ignored}
        try:
            from_arguments(queue.arguments)
        except ValueError as error:
            self._resources.skip(subject, str(error))
            return
        for name in sorted(ignored):
            self._resources.note(subject, name, f"dropped: it has no effect on this queue in RabbitMQ {version}")
        for name in sorted(queue.arguments.keys() - BY_ARGUMENT.keys() - {f"x-{key}" for key in DELAYED_RETRY_KEYS}):
            self._resources.note(subject, name, "has no effect in the Store")
        if self._protect and protected.add_queue(
            subject, queue, self._resources, quorum_limit=self._quorum_limit(queue)
        ):
            self._imported.add(subject)
            if queue.arguments.get("x-queue-type") == "quorum" and self._definitions.version.has_quorum_defaults:
                self._resources.note(
                    subject, "maxPriority", "set it before the first apply if publishers use priorities"
                )
        else:
            self._add(subject, _entry(queue))

    def _quorum_limit(self, queue: Declaration) -> int | None:
        """Return RabbitMQ's default delivery limit for a quorum queue, or None if it has none or a policy sets one."""
        matcher = self._matchers.get(queue.vhost)
        policies = matcher.find(queue.name, PolicyTarget.QUORUM_QUEUES) if matcher else []
        has_policy_limit = any(policy.spec.delivery_limit is not None for policy in policies)
        return QUORUM_DELIVERY_LIMIT if self._definitions.version.has_quorum_defaults and not has_policy_limit else None

    def _add_binding(self, binding: Binding) -> None:
        destination = Subject(binding.destination_type, binding.destination, binding.vhost)
        description = f"binding {binding.routing_key!r} from {binding.source} to {destination}"
        for end in (Subject("exchange", binding.source, binding.vhost), destination):
            if end not in self._imported and not (end.kind == "exchange" and end.name in BUILT_IN_EXCHANGES):
                self._resources.skip(description, f"{end} was not imported")
                return
        if not protected.add_binding(destination, binding, self._resources):
            entry = {
                "source": binding.source,
                "destination": binding.destination,
                "destinationType": binding.destination_type,
                "routingKey": binding.routing_key,
                "arguments": _arguments(binding),
            }
            if problem := self._append("binding", binding.vhost, entry):
                self._resources.skip(description, problem)

    def _add(self, subject: Subject, entry: Manifest) -> None:
        if subject in self._imported:
            self._resources.skip(subject, "only its first entry counts")
        elif problem := self._append(subject.kind, subject.vhost, entry):
            self._resources.skip(subject, problem)
        else:
            self._imported.add(subject)

    def _append(self, kind: str, host: str, entry: Manifest) -> str:
        """Add a queue, exchange or binding to the list for a StoreImport, if it is valid.

        Return the validation error, or "" if it was added.
        """
        entry = {field: value for field, value in entry.items() if value is not None}
        problem = self._resources.problem("StoreImport", {"virtualHost": host, f"{kind}s": [entry]})
        if not problem:
            self._entries[kind, host].append(entry)
        return problem


def _entry(declared: Declaration) -> Manifest:
    return {
        "name": declared.name,
        "durable": declared.durable,
        "autoDelete": declared.auto_delete or None,
        "arguments": _arguments(declared),
    }


def _arguments(declared: Declaration | Binding) -> str | None:
    return json.dumps(declared.arguments) if declared.arguments else None


def _likely_type(bindings: Sequence[Binding]) -> str:
    if any(binding.arguments for binding in bindings):
        return "headers"
    if any({"*", "#"} & set(binding.routing_key.split(".")) for binding in bindings):
        return "topic"
    return "direct" if any(binding.routing_key for binding in bindings) else "fanout"


def _parts(entries: list[Manifest]) -> list[list[Manifest]]:
    if len(entries) <= MAX_LIST_LENGTH and len(json.dumps(entries)) <= MAX_SPEC_BYTES:
        return [entries]
    half = len(entries) // 2
    return _parts(entries[:half]) + _parts(entries[half:])
