"""Selects tests by tier and by area."""

import re
from collections import defaultdict
from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest

from support.common.environment import TESTS

QUICK_TIER = "not slow and not external"
"""The marker expression of `make test`."""
LONG = "long"
"""CI runs a test with this marker only in its part `long`. The marker takes a reason, and implies `slow`."""
EXTENDED = "extended"
"""A test with this marker runs only if the marker expression names it."""
INTEGRATION = "tests/integration/"
"""A test below this path gets the marker `slow`, unless it has the marker `quick`."""
EXTERNAL_FIXTURES = {"apiserver", "inn_sender", "make_inn", "need_helm", "s3_server", "small_disk", "tiny_disk"}
"""A test that uses one of these gets the marker `external`."""
SLOW_MODULE = re.compile(r"^pytestmark = (\[.*)?pytest\.mark\.(slow|external|inn|long\(.*\))(,.*\]|\])?$", re.MULTILINE)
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


def is_long_part(config: pytest.Config) -> bool:
    return config.option.markexpr == LONG


def is_long(item: pytest.Item) -> bool:
    return item.get_closest_marker(LONG) is not None


def is_extended(item: pytest.Item) -> bool:
    return item.get_closest_marker(EXTENDED) is not None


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


def may_have_quick_tests(name: str, source: str) -> bool:
    if SLOW_MODULE.search(source):
        return False
    return not name.startswith(INTEGRATION) or "mark.quick" in source


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", help="run only the tests with this area in their path or name, such as router")
    parser.addoption("--by-path", action="store_true", help="import only the files with the area in their path")
    parser.addoption("--every", type=int, metavar="N", help="run only the first and every Nth test of each file")


def pytest_configure(config: pytest.Config) -> None:
    area = config.option.area
    if area is not None and area not in areas():
        raise pytest.UsageError(f"AREA is {area!r}: use one of {', '.join(areas())}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Skip importing a module that has none of the selected tests."""
    if not is_quick_tier(config) or not collection_path.match("test_*.py"):
        return None
    name = collection_path.relative_to(config.rootpath).as_posix()
    if config.option.by_path and config.option.area and not mentions(name, config.option.area):
        return True
    return None if may_have_quick_tests(name, collection_path.read_text()) else True


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers(LONG):
        if not any([*marker.args, marker.kwargs.get("reason")]):
            pytest.fail('the marker has no reason: write e.g. `pytest.mark.long("a further seed")`', pytrace=False)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if EXTERNAL_FIXTURES.intersection(item.fixturenames) or item.get_closest_marker("inn"):
            item.add_marker(pytest.mark.external)
        if is_long(item) or (item.nodeid.startswith(INTEGRATION) and not item.get_closest_marker("quick")):
            item.add_marker(pytest.mark.slow)
    if area := config.option.area:
        deselect(config, items, lambda item: not mentions(item.nodeid, area))
    if EXTENDED not in config.option.markexpr:
        deselect(config, items, is_extended)
    if step := config.option.every:
        numbers = defaultdict(count)
        omitted = {item for item in items if next(numbers[item.path]) % step}
        deselect(config, items, omitted.__contains__)
