"""Computes who may use an Outfeed's NNTP listener while a configuration change is rejected or paused.

Only the access that both the old and the new settings allow remains.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from forebay.api.v1alpha1 import NntpListener, Outfeed, OutfeedSpec
from forebay.common.networks import LOOPBACK_NETWORKS, parse_network


def with_stated_listener_rules(previous: Outfeed, spec: Any) -> Outfeed:
    """Return the running Outfeed with its NNTP listener restricted as a new but invalid `spec` asks.

    No new network or user is admitted, because the invalid part of the spec may have been meant to restrict them. In
    the new spec:

    - An invalid network admits nobody, and an invalid user keeps its previous password.
    - A missing field changes nothing, and valid TLS settings apply.
    - If a list of networks or users admits nobody, or there is clearly no listener, the listener is removed.
    """
    listener = previous.spec.listeners.nntp
    stated = _field(_field(spec, "listeners"), "nntp")
    if listener is None:
        return previous
    names = [_field(user, "username") for user in _items(stated, "users")]
    users = {user.username: user for user in listener.users or () if user.username in names}
    users |= {
        user.username: user for user in _valid_items(stated, "users") if user.username in users or not listener.users
    }
    lists = {"allow": _common_networks(listener.allow, _valid_items(stated, "allow")), "users": tuple(users.values())}
    rules = {name: items for name, items in lists.items() if _field(stated, name) is not None}
    if rules and not (listener.allow or listener.users):
        # Such a listener admits only loopback, and either list would admit other addresses.
        wanted = _valid_items(stated, "allow") if "allow" in rules else LOOPBACK_NETWORKS
        rules["allow"] = _common_networks(LOOPBACK_NETWORKS, wanted)
    tls = _validated("tls", _field(stated, "tls")) or listener.tls
    is_removed = not all(rules.values()) or (stated is None and _is_spelled_correctly(spec, previous.spec))
    restricted = None if is_removed else listener.model_copy(update={**rules, "tls": tls})
    listeners = previous.spec.listeners.model_copy(update={"nntp": restricted})
    return previous.model_copy(update={"spec": previous.spec.model_copy(update={"listeners": listeners})})


def _common_networks(previous: Sequence[str] | None, stated: Sequence[str]) -> tuple[str, ...]:
    """Return the IP networks that both lists allow. Where two networks overlap, that is the smaller one.

    A missing or empty `previous` list allows every network.
    """
    if not previous or tuple(previous) == tuple(stated):
        return tuple(stated)
    networks = {text: parse_network(text) for text in (*previous, *stated)}
    pairs = [(new, old) for new in stated for old in previous if networks[new].overlaps(networks[old])]
    return tuple(dict.fromkeys(max(pair, key=lambda text: networks[text].prefixlen) for pair in pairs))


def _is_spelled_correctly(spec: Any, valid: OutfeedSpec) -> bool:
    """Return whether a spec's listeners are valid, and it has no unknown top-level field.

    Only then is a missing NNTP listener certain to be intended, and not misspelled or misplaced.
    """
    try:
        type(valid.listeners).model_validate(_field(spec, "listeners") or {})
    except ValueError:
        return False
    return isinstance(spec, Mapping) and spec.keys() <= {field.alias for field in OutfeedSpec.model_fields.values()}


def _field(parent: Any, name: str) -> Any:
    return parent.get(name) if isinstance(parent, Mapping) else None


def _items(parent: Any, name: str) -> list[Any]:
    value = _field(parent, name)
    return list(value) if isinstance(value, list | tuple) else [value]


def _valid_items(listener: Any, name: str) -> list[Any]:
    return [valid for item in _items(listener, name) for valid in _validated(name, [item]) or ()]


def _validated(name: str, value: Any) -> Any:
    """Return the parsed value of one field of a listener, or None if it is invalid."""
    with suppress(ValueError):
        return getattr(NntpListener.model_validate({name: value}), name)
    return None
