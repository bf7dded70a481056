"""A pytest plugin with the fixtures `forebay_services` and `forebay_store`.

Enable it with `pytest_plugins = ["forebay.testing.plugin"]` in the top-level conftest.py. It is deliberately not
registered as an entry point. If it were, every pytest run in the environment would load it, and would apply assertion
rewriting to all of Forebay's modules.
"""

from collections.abc import Iterator, Mapping

import pytest

from forebay.testing import TemporaryServices, TemporaryStore


def pytest_configure(config: pytest.Config) -> None:
    """Register the markers."""
    config.addinivalue_line("markers", "forebay_services(*manifests): the arguments of the fixture's TemporaryServices")
    config.addinivalue_line("markers", "forebay_store(queues, spec): the arguments of the fixture's TemporaryStore")


@pytest.fixture
def forebay_store(request: pytest.FixtureRequest) -> Iterator[TemporaryStore]:
    """A pytest fixture that runs a temporary Store for one test.

    To configure its queues, mark the test with `pytest.mark.forebay_store`. If several such marks apply, the one
    closest to the test is used.
    """
    marker = request.node.get_closest_marker("forebay_store")
    with TemporaryStore(*marker.args, **marker.kwargs) if marker else TemporaryStore() as store:
        yield store


@pytest.fixture
def forebay_services(request: pytest.FixtureRequest) -> Iterator[TemporaryServices]:
    """A pytest fixture that runs temporary Forebay services for one test.

    It runs the manifests given in the `pytest.mark.forebay_services` that is closest to the test. Relative paths are
    resolved from the directory of the test's file. Without manifests, it runs one service of each kind except Shovel.
    """
    marker = request.node.get_closest_marker("forebay_services")
    manifests = marker.args if marker else ()
    located = [item if isinstance(item, Mapping) else request.path.parent / item for item in manifests]
    with TemporaryServices(*located, **marker.kwargs if marker else {}) as services:
        yield services
