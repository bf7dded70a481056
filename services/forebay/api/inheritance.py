"""Applies an Outfeed's `defaults` and named patterns to its Peerfeeds."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pydantic import ValidationError

from forebay.api.model import Model
from forebay.api.rules import find_problems
from forebay.api.v1alpha1 import Outfeed, Peerfeed, PeerfeedSpec
from forebay.api.violations import Violation, suggestion, violations

_PATTERN_REFERENCE = re.compile(r"([!@]?)\$([A-Za-z][A-Za-z0-9_]*)")
_PREFIXES = ("!", "@")


def apply_defaults(peerfeed: Peerfeed, outfeed: Outfeed) -> tuple[Peerfeed, list[Violation]]:
    """Return the Peerfeed with the Outfeed's defaults and named patterns filled in, and any violations.

    If there are violations, the Peerfeed is returned unchanged.
    """
    spec = peerfeed.spec
    if outfeed.spec.defaults:
        try:
            spec = PeerfeedSpec.model_validate(
                merge_defaults(outfeed.spec.defaults.given(), spec.given()), by_name=False
            )
        except ValidationError as error:
            return peerfeed, [Violation(("spec", *path), text) for path, text in violations(error, PeerfeedSpec)]
    patterns = {named.name: named.groups for named in outfeed.spec.patterns}
    fields = {"groups": "groups", "requiredGroups": "required_groups"}
    problems: list[Violation] = []
    expanded: dict[str, Any] = {}
    for field, attribute in fields.items():
        items: Sequence[str] = getattr(spec, attribute)
        problems += check_pattern_names(field, items, patterns)
        expanded[attribute] = tuple(expand_patterns(items, patterns))
    problems += rule_violations(spec)
    if problems:
        return peerfeed, problems
    return peerfeed.model_copy(update={"spec": spec.model_copy(update=expanded)}), []


def rule_violations(value: Model, path: tuple[str, ...] = ("spec",)) -> Iterator[Violation]:
    """Yield the rule violations of an object and its nested objects, taking default values into account."""
    for field, problem in find_problems(value.rules, value):
        yield Violation((*path, *field.split(".")), problem)
    for name, field_info in type(value).model_fields.items():
        inner = getattr(value, name)
        if isinstance(inner, Model):
            yield from rule_violations(inner, (*path, field_info.alias or name))


def merge_defaults(defaults: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return `given` merged recursively over `defaults`. Lists are replaced as a whole."""
    result = dict(defaults)
    for name, value in given.items():
        default = result.get(name)
        result[name] = (
            merge_defaults(default, value) if isinstance(default, Mapping) and isinstance(value, Mapping) else value
        )
    return result


def check_pattern_names(field: str, items: Sequence[str], patterns: Mapping[str, Sequence[str]]) -> Iterator[Violation]:
    """Yield a violation for each invalid `$NAME` reference to one of an Outfeed's newsgroup pattern lists.

    The list must exist. The reference may have the prefix `!` or `@` only if no pattern in the list has one.
    """
    for position, item in enumerate(items):
        match = _PATTERN_REFERENCE.fullmatch(item)
        if match is None:
            continue
        prefix, name = match.groups()
        path = "spec", field, position
        if name not in patterns:
            remedy = suggestion(name, list(patterns)) if patterns else "add it to spec.patterns of the Outfeed"
            yield Violation(path, f"the Outfeed has no pattern list named {name}; {remedy}")
        elif prefix and any(pattern.startswith(_PREFIXES) for pattern in patterns[name]):
            yield Violation(
                path, f"pattern list {name} already contains ! or @ patterns; remove the prefix from ${name}"
            )


def expand_patterns(items: Sequence[str], patterns: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield the items, with each `$NAME` replaced by the newsgroup patterns of that named list.

    A prefix such as `!` before `$NAME` is put before each of those patterns.
    """
    for item in items:
        match = _PATTERN_REFERENCE.fullmatch(item)
        if match is None or match[2] not in patterns:
            yield item
        else:
            yield from (match[1] + pattern for pattern in patterns[match[2]])
