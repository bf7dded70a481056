"""Selects tests by tier and by area.

Each test gets the marker of exactly one tier, so `-m quick`, `-m slow` and `-m long` select disjoint sets.
"""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from support.common.environment import TESTS

QUICK_TIER, SLOW_TIER, LONG_TIER = "quick", "slow", "long"
EXTENDED = "extended"
"""A test with this marker is in no tier, and runs only if the marker expression names it."""
MARKERS = (QUICK_TIER, SLOW_TIER, LONG_TIER, EXTENDED)
SLOW_MODULE = re.compile(r"^pytestmark = .*mark\.(slow|long)\b", re.MULTILINE)
AREA_PARTS = {
    "store": ("msgstore", "storequeue", "broker", "amqp", "mqtt", "rolling_upgrade"),
    "outfeed": ("feed_log", "peerfeed", "innfeed"),
    "conduit": ("conduitnode", "sample", "packed_subscription"),
    "operator": ("chart", "crds"),
    "spark": ("archive", "compaction"),
    "spill": ("spool", "packed"),
}
"""Further words that assign a test to an area."""


def is_quick_tier(config: pytest.Config) -> bool:
    return config.option.markexpr == QUICK_TIER


def tier_of(item: pytest.Item) -> str:
    """Return the marker that is closest to a test: that of its case, its function or its file.

    `long` and `extended` apply at any distance. `quick("id")` applies to the named cases, and makes the others slow.
    """
    marks = [mark for node in item.iter_parents() for mark in reversed(node.own_markers) if mark.name in MARKERS]
    if any(mark.name == EXTENDED for mark in marks):
        return EXTENDED
    if long := [mark for mark in marks if mark.name == LONG_TIER]:
        if not all(mark.args for mark in long):
            raise pytest.UsageError(f'{item.nodeid}: the marker has no reason: write e.g. `long("a further seed")`')
        return LONG_TIER
    if marks and marks[0].args:
        return QUICK_TIER if item.callspec.id in marks[0].args else SLOW_TIER
    return marks[0].name if marks else QUICK_TIER


def deselect(config: pytest.Config, items: list[pytest.Item], is_unwanted: Callable[[pytest.Item], bool]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if is_unwanted(item)])
    items[:] = [item for item in items if not is_unwanted(item)]


def areas() -> list[str]:
    """Return the names of the directories of unit and integration tests."""
    packages = [*TESTS.glob("unit/*/__init__.py"), *TESTS.glob("integration/*/__init__.py")]
    return sorted({package.parent.name for package in packages})


def mentions(text: str, area: str) -> bool:
    """Whether a text has the name of an area, or of one of its parts, as a word."""
    words = "|".join([area, *AREA_PARTS.get(area, ())])
    return re.search(rf"(?<![a-z])({words})s?(?![a-z])", text.lower()) is not None


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", help="run only the tests with this area in their path or name, such as router")


def pytest_configure(config: pytest.Config) -> None:
    area = config.option.area
    if area is not None and area not in areas():
        raise pytest.UsageError(f"AREA is {area!r}: use one of {', '.join(areas())}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare the quick tier the import of hundreds of files that have no quick test."""
    if not is_quick_tier(config) or not collection_path.match("test_*.py"):
        return None
    source = collection_path.read_text()
    return True if "mark.quick" not in source and SLOW_MODULE.search(source) else None


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(name: str):
    """Refuse a `quick` that names a case which the test lacks."""
    items = yield
    if isinstance(items, list) and items and (marker := items[0].get_closest_marker(QUICK_TIER)) and marker.args:
        ids = [item.callspec.id for item in items]
        if unknown := [each for each in marker.args if each not in ids]:
            pytest.fail(f"{name} has no cases {unknown}: choose from {ids}", pytrace=False)
    return items


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    tiers = {item: tier_of(item) for item in items}
    for node in {node for item in items for node in item.iter_parents()}:
        node.own_markers = [mark for mark in node.own_markers if mark.name not in MARKERS]
    for item, tier in tiers.items():
        item.add_marker(tier)
    if area := config.option.area:
        deselect(config, items, lambda item: not mentions(item.nodeid, area))
    if EXTENDED not in config.option.markexpr:
        deselect(config, items, lambda item: tiers[item] == EXTENDED)
