"""A pytest plugin with the fixtures `forebay_services` and `forebay_store`.

Enable it with `pytest_plugins = ["forebay.testing.plugin"]` in the top-level conftest.py. It has no entry point,
because pytest would then load it, and rewrite all of Forebay's modules, in every test run of the environment.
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
    """Run a new Store, with the queues of the closest `pytest.mark.forebay_store`, if any."""
    marker = request.node.get_closest_marker("forebay_store")
    with TemporaryStore(*marker.args, **marker.kwargs) if marker else TemporaryStore() as store:
        yield store


@pytest.fixture
def forebay_services(request: pytest.FixtureRequest) -> Iterator[TemporaryServices]:
    """Run the manifests of the closest `pytest.mark.forebay_services`, or else one service of each kind.

    A relative path begins at the directory of the test's file.
    """
    marker = request.node.get_closest_marker("forebay_services")
    manifests = marker.args if marker else ()
    located = [each if isinstance(each, Mapping) else request.path.parent / each for each in manifests]
    with TemporaryServices(*located, **marker.kwargs if marker else {}) as services:
        yield services
