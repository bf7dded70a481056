"""Families of bindings for a headers exchange, in which each message matches only the binding with its own number."""

from collections.abc import Callable
from typing import NamedTuple


class Shape(NamedTuple):
    arguments: Callable[[int], dict[str, str]]
    headers: Callable[[int], dict[str, str]]


def _all_of(headers: Callable[[int], dict[str, str]]) -> Shape:
    return Shape(lambda number: {"x-match": "all", **headers(number)}, headers)


def _tenant(number: int) -> dict[str, str]:
    return {"tenant": f"t{number}"}


SHAPES = {
    "all": _all_of(_tenant),
    "any": Shape(lambda number: {"x-match": "any", "group": f"g{number}", **_tenant(number)}, _tenant),
    "all-common": _all_of(lambda number: {"app": "shop", "zone": "eu", **_tenant(number)}),
    "any-common": Shape(lambda number: {"x-match": "any", "audience": "everyone", **_tenant(number)}, _tenant),
    "grid": _all_of(lambda number: {"kind": f"k{number % 100}", "region": f"r{number // 100}"}),
    "names": _all_of(lambda number: {f"topic-{number}": "yes"}),
}
