"""Builds options for a peer whose Peerfeed is invalid: articles accumulate in its backlog, and nothing is sent."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

from pydantic.alias_generators import to_camel

from forebay.api import apply_defaults
from forebay.api.v1alpha1 import Outfeed, Peerfeed
from forebay.lifecycle.catalog import CatalogEntry
from forebay.lifecycle.children import parent_name, read_child
from forebay.outfeed.errors import PatternError
from forebay.outfeed.incoming.rules import PeerRules
from forebay.outfeed.peering.peer_options import PeerOptions, options, rules

NO_HOST = "unknown.invalid"
SELECTION_FIELDS = frozenset(map(to_camel, PeerRules.__annotations__))
"""The spec fields that decide which articles a peer receives."""


def misconfigured_options(
    outfeed: Outfeed, entry: CatalogEntry, spec: Mapping[str, Any], problem: str
) -> PeerOptions | None:
    """Return options for a peer whose Peerfeed resource is invalid, so that it queues but does not send.

    The options come from the first of these that is usable: `spec`, the spec in the catalog `entry`, or only the
    article selection fields of `spec`. If none is, the peer receives no articles. Return None if `spec` does not name
    this Outfeed and `entry` has no spec.
    """
    ours = parent_name(spec, outfeed.identity) == outfeed.metadata.name
    if not ours and entry.spec is None:
        return None
    for candidate in _candidates(spec, entry):
        if peerfeed := _completed(outfeed, entry.name, candidate):
            return _paused_options(peerfeed, problem)
    # Guessing could later send the peer groups that it must not see.
    bare = read_child(outfeed.identity, "Peerfeed", entry.name, {"hosts": [NO_HOST]})
    problem += "; it receives no articles because its selection fields are invalid"
    return _paused_options(bare, problem, groups=("!*",)) if isinstance(bare, Peerfeed) else None


def _candidates(spec: Mapping[str, Any], entry: CatalogEntry) -> Iterator[Mapping[str, Any]]:
    yield spec
    if entry.spec is not None:
        yield entry.spec
    yield {"hosts": [NO_HOST], **{name: value for name, value in spec.items() if name in SELECTION_FIELDS}}


def _completed(outfeed: Outfeed, name: str, spec: Mapping[str, Any]) -> Peerfeed | None:
    given = read_child(outfeed.identity, "Peerfeed", name, spec)
    if isinstance(given, Peerfeed):
        peerfeed, violations = apply_defaults(given, outfeed)
        with suppress(PatternError):
            rules(peerfeed.spec, 0)
            return None if violations else peerfeed
    return None


def _paused_options(peerfeed: Peerfeed, problem: str, **changes: object) -> PeerOptions:
    spec = peerfeed.spec.model_copy(update={"hours": None, **changes})
    target = (NO_HOST, spec.port) if spec.target else None
    return replace(options(peerfeed.model_copy(update={"spec": spec}), target), problem=problem)
