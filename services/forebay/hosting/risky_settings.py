"""Finds risky settings in manifests, by the rules of `forebay.api.warning_rules` and by comparing resources."""

import json
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from forebay.api import Manifests, Violation
from forebay.api.anonymous_listeners import anonymous_listeners
from forebay.api.conditions import AllOf
from forebay.api.device_keys import read_device_keys
from forebay.api.inheritance import apply_defaults
from forebay.api.quantities import format_size
from forebay.api.spill_usage import FILLING_PERCENT, VOLUME_FACTOR
from forebay.api.v1alpha1 import (
    Compaction,
    ConduitNode,
    Outfeed,
    Peerfeed,
    Resource,
    SecretReference,
    Shovel,
    Spill,
    Store,
    StoreQueue,
    TargetKind,
)
from forebay.api.warning_rules import DEFAULTS, EXPOSURES, WarningRule, warnings_of
from forebay.protocols.store.topics import intended_filter
lazy from forebay.hosting.access_warnings import access_warnings

MAX_SHOWN = 10


class Risk(NamedTuple):
    """A warning about one field of a resource."""

    resource: Resource
    violation: Violation

    def __str__(self) -> str:
        return f"{self.resource.kind}/{self.resource.metadata.name}: {self.violation}"


def unchosen_defaults(manifests: Manifests) -> list[Risk]:
    """Return warnings about manifest fields that were left at a risky default, in resource order.

    The warnings also cover problems in lists of device keys, and Compaction thresholds that are too large. It is not an
    error if a resource's parent, such as a Peerfeed's Outfeed, is absent from the manifests.
    """
    checker = _Checker(manifests)
    return [Risk(resource, violation) for resource in manifests.resources for violation in checker.check(resource)]


def cluster_risks(manifests: Manifests) -> list[Risk]:
    """Return the warnings for a cluster: those about risky defaults, open access and small volumes."""
    exposed = [Risk(item, violation) for item in manifests.resources for violation in warnings_of(item, EXPOSURES)]
    small = [Risk(spill, found) for spill in manifests.of(Spill) for found in warnings_of(spill, _small_volume(spill))]
    unused = [Risk(store, found) for store in manifests.of(Store) for found in warnings_of(store, _no_anonymous(store))]
    return [*exposed, *small, *unused, *_access_risks(manifests), *unchosen_defaults(manifests)]


def _access_risks(manifests: Manifests) -> Iterator[Risk]:
    for resource, rule in access_warnings(manifests):
        yield from (Risk(resource, violation) for violation in warnings_of(resource, [rule]))


def summarize(risks: Sequence[Risk], lister: str = "forebay validate") -> list[str]:
    """Format the first `MAX_SHOWN` warnings and a count of the rest, so that they do not bury a command's output."""
    lines = [str(risk) for risk in risks[:MAX_SHOWN]]
    if len(risks) > MAX_SHOWN:
        lines.append(f"{len(risks) - MAX_SHOWN:,} more; `{lister}` lists them all")
    return lines


class _Checker:
    """Checks a resource for risky defaults, taking the related resources in the manifests into account."""

    def __init__(self, manifests: Manifests) -> None:
        self._secrets = manifests.secrets
        self._spills = {spill.identity[1:]: spill for spill in manifests.of(Spill)}
        self._outfeeds = {outfeed.identity[1:]: outfeed for outfeed in manifests.of(Outfeed)}

    def check(self, resource: Resource) -> Iterator[Violation]:
        if isinstance(resource, Peerfeed) and resource.spec.target:
            namespace = resource.metadata.namespace
            outfeed = self._outfeeds.get((namespace, resource.spec.outfeed_ref.name))
            peer = apply_defaults(resource, outfeed)[0] if outfeed else resource
            yield from _declined_starttls(peer, self._outfeeds.get((namespace, resource.spec.target.name)))
        if isinstance(resource, StoreQueue):
            yield from warnings_of(resource, _topics_as_bindings(resource))
        if isinstance(resource, Shovel):
            yield from warnings_of(resource, _unchosen_durability(resource))
        if isinstance(resource, ConduitNode):
            read = partial(self._secret, resource.metadata.namespace)
            yield from read_device_keys(resource.spec, read).warnings
        if isinstance(resource, Compaction) and resource.spec.target_ref.kind is TargetKind.SPILL:
            spill = self._spills.get((resource.metadata.namespace, resource.spec.target_ref.name))
            yield from _unreachable_threshold(resource, spill)
        yield from warnings_of(resource, DEFAULTS)

    def _secret(self, namespace: str, reference: SecretReference) -> str | None:
        return self._secrets.get(f"{namespace}/{reference.name}", {}).get(reference.key)


def _topics_as_bindings(queue: StoreQueue) -> Iterator[WarningRule]:
    for binding in queue.spec.bindings:
        if topic := intended_filter(binding):
            problem = f"{binding!r} looks like an MQTT topic, but as a routing key it does not match that topic"
            yield WarningRule("StoreQueue", "bindings", AllOf(), problem, f"write `mqttTopics: [{json.dumps(topic)}]`")


def _unchosen_durability(shovel: Shovel) -> Iterator[WarningRule]:
    destination = shovel.spec.destination.conduit
    if destination and "durable" not in destination.model_fields_set:
        problem = f"is not set, so the Shovel waits until {destination.uri} has a durable subscription"
        remedy = "set it to true, or to false for a device or another plain subscriber"
        yield WarningRule("Shovel", "destination.conduit.durable", AllOf(), problem, remedy)


def _no_anonymous(store: Store) -> Iterator[WarningRule]:
    """Warn if `anonymousUser` applies nowhere, either in a cluster or on a host."""
    spec = store.spec
    if not (spec.mqtt.anonymous_user and spec.listeners.serve_mqtt) or spec.mqtt.anonymous_listeners is not None:
        return
    if not (anonymous_listeners(spec, in_cluster=True) and anonymous_listeners(spec, in_cluster=False)):
        problem = "is not set and every MQTT listener is exposed, so clients without credentials are refused"
        remedy = "list the listeners on which anyone may log in, or remove spec.mqtt.anonymousUser"
        yield WarningRule("Store", "mqtt.anonymousListeners", AllOf(), problem, remedy)


def _small_volume(spill: Spill) -> Iterator[WarningRule]:
    managed = spill.spec.managed
    if managed and managed.volume_size < VOLUME_FACTOR * managed.memory:
        sizes = f"is {format_size(managed.volume_size)}, less than {VOLUME_FACTOR} times the memory"
        problem = f"{sizes}, so the volume can fill, and backlogs can then not even be read"
        remedy = f"set it to {format_size(VOLUME_FACTOR * managed.memory)} or more, or lower spec.managed.memory"
        yield WarningRule("Spill", "managed.storage", AllOf(), problem, remedy)


def _declined_starttls(peer: Peerfeed, target: Outfeed | None) -> Iterator[Violation]:
    """Warn if a Peerfeed's password implies STARTTLS, which the Outfeed in its `target` does not offer."""
    listener = target.spec.listeners.nntp if target else None
    if not (target and listener and peer.spec.auth) or peer.spec.tls:
        return
    if (mode := listener.tls.mode if listener.tls else "none") != "starttls":
        problem = f"is not set, so spec.auth implies STARTTLS, which Outfeed {target.metadata.name} does not offer"
        yield Violation(("spec", "tls"), f"{problem}; set spec.tls.mode to {mode}")


def _unreachable_threshold(compaction: Compaction, spill: Spill | None) -> Iterator[Violation]:
    """Warn if a Compaction's size threshold is at least `FILLING_PERCENT` percent of its managed Spill's memory.

    Compaction then starts only when the Spill is filling up.
    """
    size = compaction.spec.threshold.size if compaction.spec.threshold else None
    if not (size and spill and spill.spec.managed):
        return
    memory = spill.spec.managed.memory
    if 100 * size >= FILLING_PERCENT * memory:
        problem = f"{format_size(size)} cannot be reached in the {format_size(memory)} of Spill {spill.metadata.name}"
        effect = f"so packing starts only when it is {FILLING_PERCENT}% full"
        yield Violation(("spec", "threshold", "size"), f"{problem}, {effect}: set it to about a tenth of that memory")
