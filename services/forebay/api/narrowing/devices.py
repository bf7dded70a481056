"""Revokes the rights of a ConduitNode's devices that a rejected or paused change would remove."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import Any

from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1.conduitnode import (
    MAX_DEVICE_NETWORKS,
    MAX_DEVICE_PATTERNS,
    MAX_DEVICE_RULES,
    Authentication,
    ConduitNode,
    DeviceRule,
)

Network = IPv4Network | IPv6Network


def with_stated_devices(node: ConduitNode, spec: Any) -> ConduitNode:
    """Return a ConduitNode without the device rights that a new, possibly invalid `spec` removes."""
    previous = node.spec.authentication
    if previous is None or not previous.devices or not isinstance(spec, Mapping):
        return node
    stated = _stated_rules(spec.get("authentication"), previous.devices)
    common = tuple(_common_rules(previous.devices, stated))
    if common == previous.devices:
        return node
    authentication = previous.model_copy(update={"devices": common or None})
    return node.model_copy(update={"spec": node.spec.model_copy(update={"authentication": authentication})})


def _stated_rules(authentication: Any, previous: Sequence[DeviceRule]) -> Sequence[DeviceRule]:
    """Return the device rules from the `authentication` section of a new, possibly invalid spec.

    An invalid field of a rule keeps its previous value, and the rule's valid fields take their new values. An invalid
    rule is left out if no previous rule has its name.
    """
    stated = authentication.get("devices") if isinstance(authentication, Mapping) else None
    if not isinstance(stated, list):
        return stated_field(Authentication, authentication, "devices", previous) or ()
    rules = []
    for rule in stated[:MAX_DEVICE_RULES]:
        try:
            rules.append(DeviceRule.model_validate(rule))
        except ValueError:
            name = rule.get("name") if isinstance(rule, Mapping) else None
            rules += [_with_valid_fields(old, rule) for old in previous if old.name == name]
    return rules


def _with_valid_fields(old: DeviceRule, stated: Any) -> DeviceRule:
    fields = {name: stated_field(DeviceRule, stated, name, getattr(old, name)) for name in DeviceRule.model_fields}
    return old.model_copy(update=fields)


def _common_rules(previous: Sequence[DeviceRule], stated: Sequence[DeviceRule]) -> Iterator[DeviceRule]:
    by_name = {rule.name: rule for rule in stated}
    kept: list[Network] = []
    for old in previous:
        new = by_name.get(old.name)
        if new is None or new.keys_from != old.keys_from:
            continue
        changes = {
            "publish": _common_patterns(old.publish, new.publish),
            "subscribe": _common_patterns(old.subscribe, new.subscribe),
        }
        if old.networks:
            # The first rule with an address applies, so an address that has lost its rule must not get a later one.
            earlier = {*_networks_before(previous, old), *_networks_before(stated, new)}.difference(kept)
            common = [network for network in old.networks if _is_within(network, new.networks or ())]
            changes["networks"] = _without(common, earlier)
            kept += map(_network, changes["networks"])
        if old.keys_from or changes["networks"]:
            yield old.model_copy(update=changes)


def _network(text: str) -> Network:
    return ip_network(text, strict=False)


def _is_within(text: str, networks: Sequence[str]) -> bool:
    return not any(_parts_outside(_network(text), list(map(_network, networks))))


def _networks_before(rules: Sequence[DeviceRule], rule: DeviceRule) -> list[Network]:
    return [_network(text) for earlier in rules[: rules.index(rule)] for text in earlier.networks or ()]


def _without(networks: Sequence[str], excluded: Collection[Network]) -> tuple[str, ...]:
    """Subtract the `excluded` IP networks from `networks`, and return the remaining address ranges.

    The result is cut to the maximum number of networks in one device rule.
    """
    found: list[str] = []
    for text in networks:
        whole = _network(text)
        parts = list(_parts_outside(whole, excluded))
        found += [text] if parts == [whole] else map(str, parts)
    return tuple(found[:MAX_DEVICE_NETWORKS])


def _parts_outside(network: Network, excluded: Collection[Network]) -> Iterator[Network]:
    overlapping = [other for other in excluded if other.version == network.version and other.overlaps(network)]
    if not overlapping:
        yield network
    elif all(other.prefixlen > network.prefixlen for other in overlapping):
        for half in network.subnets():
            yield from _parts_outside(half, overlapping)


def _common_patterns(previous: Sequence[str], stated: Sequence[str]) -> tuple[str, ...]:
    found = []
    for old in previous:
        is_kept = any(_covers(new, old) for new in stated)
        found += [old] if is_kept else [new for new in stated if _covers(old, new)]
    return tuple(dict.fromkeys(found))[:MAX_DEVICE_PATTERNS]


def _covers(wide: str, narrow: str) -> bool:
    """Return whether the URI pattern `wide` certainly matches every URI that `narrow` matches.

    Only whole path segments are compared, so the result can be False even if `wide` matches all those URIs.
    """
    outer, inner = wide.split("/"), narrow.split("/")
    if outer[-1] == "**" and len(inner) >= len(outer):
        outer, inner = outer[:-1], inner[: len(outer) - 1]
    if len(outer) != len(inner):
        return False
    return all(
        first == second or (first == "*" and "**" not in second) for first, second in zip(outer, inner, strict=True)
    )
