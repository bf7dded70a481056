"""Finds the settings of manifests that can lose or stop messages, and that their author has not chosen.

They keep their released behavior, because programs can rely on it. A manifest chooses by stating the field, or by
listing it in the annotation `IGNORE_WARNINGS`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from forebay.api import Manifests, Violation
from forebay.api.inheritance import apply_defaults
from forebay.api.v1alpha1 import (
    Compaction,
    Outfeed,
    Peerfeed,
    PolicyTarget,
    Resource,
    Shovel,
    Store,
    StorePolicy,
    StoreQueue,
)
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.runtime.errors import FieldError
from forebay.store.policies.matching import Policy, PolicyMatcher
from forebay.util.qualified_names import DEFAULT_HOST, split

if TYPE_CHECKING:
    from forebay.api.v1alpha1.shovel import StoreDestination

IGNORE_WARNINGS = "forebay.dev/ignore-warnings"
"""Its value is a comma-separated list of fields, such as `spec.overflow`."""
MAX_SHOWN = 10


class Risk(NamedTuple):
    """A warning about one field of a resource."""

    resource: Resource
    violation: Violation

    def __str__(self) -> str:
        return f"{self.resource.kind}/{self.resource.metadata.name}: {self.violation}"


def unchosen_defaults(manifests: Manifests) -> list[Risk]:
    """Return the warnings in the order of the resources, whose parents may be missing."""
    checker = _Checker(manifests)
    return [
        Risk(resource, violation)
        for resource in manifests.resources
        for violation in checker.check(resource)
        if violation.field not in _ignored_fields(resource)
    ]


def summarize(risks: Sequence[Risk]) -> list[str]:
    """Return the first warnings, for a command whose own output they must not bury."""
    lines = [str(risk) for risk in risks[:MAX_SHOWN]]
    if len(risks) > MAX_SHOWN:
        lines.append(f"{len(risks) - MAX_SHOWN:,} more; `forebay validate` lists them all")
    return lines


def _ignored_fields(resource: Resource) -> list[str]:
    return [field.strip() for field in resource.metadata.annotations.get(IGNORE_WARNINGS, "").split(",")]


def _warning(field: str, problem: str, remedy: str) -> Violation:
    return Violation(("spec", *field.split(".")), f"{problem}; {remedy}")


def _how_to_ignore(field: str) -> str:
    return f"add the annotation `{IGNORE_WARNINGS}: spec.{field}`"


class _Checker:
    """Gives each resource's checks the related resources that they need."""

    def __init__(self, manifests: Manifests) -> None:
        self._stores = {store.identity[1:]: store for store in manifests.of(Store)}
        self._peers: defaultdict[tuple[str, str], list[Peerfeed]] = defaultdict(list)
        for peer in manifests.of(Peerfeed):
            self._peers[peer.metadata.namespace, peer.spec.outfeed_ref.name].append(peer)
        policies: defaultdict[tuple[str, str, str], list[Policy]] = defaultdict(list)
        for policy in manifests.of(StorePolicy):
            with suppress(FieldError):  # The Store does not apply it either.
                policies[*_store_of(policy), policy.spec.virtual_host].append(Policy.of(policy))
        self._matchers = {host: PolicyMatcher(each) for host, each in policies.items()}

    def _policies_of(self, queue: StoreQueue) -> list[Policy]:
        host, name = split(queue.qualified_name)
        matcher = self._matchers.get((*_store_of(queue), host))
        kind = PolicyTarget.QUORUM_QUEUES if queue.spec.always_persistent else PolicyTarget.CLASSIC_QUEUES
        return matcher.find(name, kind) if matcher else []

    def check(self, resource: Resource) -> Iterator[Violation]:
        match resource:
            case Store():
                yield from _lone_primary(resource)
                yield from _mqtt_limits(resource)
                yield from _empty_start(resource)
            case StoreQueue():
                if not any(each.spec.overflow or each.spec.dead_letter for each in self._policies_of(resource)):
                    yield from _silent_limit(resource, "to DropHead")
                yield from _transient_messages(resource, self._stores.get(_store_of(resource)))
            case StorePolicy():
                # A stated DropHead could override the RejectPublish of another policy, or of a quorum queue.
                yield from _silent_limit(resource, _how_to_ignore("overflow"))
            case Outfeed():
                yield from _unlimited_backlog(resource, self._peers[resource.identity[1:]])
                yield from _empty_start(resource)
            case Shovel():
                yield from _other_virtual_host(resource)
            case Compaction():
                yield from _archive_format(resource)
            case ScheduledBackup():
                yield from _shared_location(resource)


def _store_of(resource: StoreQueue | StorePolicy) -> tuple[str, str]:
    reference = resource.spec.store_ref
    return reference.namespace or resource.metadata.namespace, reference.name


def _lone_primary(store: Store) -> Iterator[Violation]:
    spec = store.spec
    if spec.mirrors and "min_in_sync_replicas" not in spec.model_fields_set:
        problem = "is not set, so a primary that has lost its mirrors confirms alone"
        safe = "set it to 2" if spec.mirrors > 1 else "set it and spec.mirrors to 2"
        yield _warning("minInSyncReplicas", problem, f"{safe}, or set it to 1 to keep publishing on one volume")


def _mqtt_limits(store: Store) -> Iterator[Violation]:
    if not store.spec.listeners.serve_mqtt:
        return
    stated = store.spec.mqtt.model_fields_set
    if "backlog_overflow" not in stated:
        problem = "is not set, so abandoned sessions can hold up publishers"
        yield _warning("mqtt.backlogOverflow", problem, "set it to TrimOffline, or to BlockPublishers to drop nothing")
    if stated.isdisjoint(("keep_refused_messages", "drop_refused_messages")):
        problem = "is not set, so one forbidden message can silence an MQTT 3 device"
        yield _warning("mqtt.keepRefusedMessages", problem, "set it to true, or to false to disconnect such a device")


def _empty_start(service: Store | Outfeed) -> Iterator[Violation]:
    source = service.spec.restore_from
    if source and source.allow_empty and not source.backup:
        field = "restoreFrom.allowEmpty"
        problem = f"is true, so a mistyped location starts the {service.kind} without its data"
        yield _warning(field, problem, f"remove it once the first backup exists, or {_how_to_ignore(field)}")


def _silent_limit(resource: StoreQueue | StorePolicy, alternative: str) -> Iterator[Violation]:
    spec = resource.spec
    has_limit = spec.max_length is not None or spec.max_length_bytes is not None
    if has_limit and not spec.dead_letter and "overflow" not in spec.given():
        problem = "is not set, so a full queue drops confirmed messages"
        yield _warning("overflow", problem, f"set it to RejectPublish, or {alternative} to drop the oldest")


def _transient_messages(queue: StoreQueue, store: Store | None) -> Iterator[Violation]:
    """Only AMQP clients publish transient messages by default. A Store that is not in the files may serve them."""
    serves_amqp = store is None or store.spec.listeners.amqp or store.spec.listeners.amqps
    if serves_amqp and queue.spec.durable and "always_persistent" not in queue.spec.model_fields_set:
        problem = "is not set, so a restart loses AMQP messages without delivery mode 2, which is what pika sends"
        yield _warning("alwaysPersistent", problem, "set it to true, or to false to let publishers decide")


def _unlimited_backlog(outfeed: Outfeed, peers: Sequence[Peerfeed]) -> Iterator[Violation]:
    if len(peers) < 2 or "when_full" in outfeed.spec.storage.model_fields_set:
        return
    for peer in peers:
        backlog = apply_defaults(peer, outfeed)[0].spec.backlog
        if backlog.enabled and not (backlog.max_article_bytes or backlog.max_bytes or backlog.max_age):
            problem = f"is not set, so the unlimited backlog of {peer.metadata.name} can stop the feed to all peers"
            yield _warning("storage.whenFull", problem, "set it to drop-oldest, or to refuse to drop nothing")
            return


def _other_virtual_host(shovel: Shovel) -> Iterator[Violation]:
    host = shovel.spec.source.virtual_host
    if host == DEFAULT_HOST:
        return
    destinations: dict[str, StoreDestination | None] = {
        "destination.store": shovel.spec.destination.store,
        "deadLetter": shovel.spec.dead_letter,
    }
    for field, destination in destinations.items():
        if destination and not (destination.exchange or destination.queue):
            problem = f"is not set, so messages from the virtual host {host} are published in /"
            yield _warning(f"{field}.exchange", problem, f"set it to amq.topic to stay in {host}, or to /::amq.topic")


def _archive_format(compaction: Compaction) -> Iterator[Violation]:
    archive = compaction.spec.archive
    if archive and archive.table_format is None:
        problem = "is not set, so a new archive is plain Parquet, whose queries can fail or see rows twice during a run"
        yield _warning("archive.format", problem, "set it to delta, or to parquet for an existing Parquet archive")


def _shared_location(backup: ScheduledBackup) -> Iterator[Violation]:
    if "exclusive" not in backup.spec.model_fields_set and not backup.spec.is_exclusive:
        problem = "is not set, so a copy in a recovery drill can add to these backups and delete them"
        yield _warning("exclusive", problem, "set it to true, or to false to accept every copy of the service")
