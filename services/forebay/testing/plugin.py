"""A pytest plugin with the fixture `forebay_store`.

Enable it with `pytest_plugins = ["forebay.testing.plugin"]` in the top-level conftest.py. It has no entry point,
because pytest would then load it, and rewrite all of Forebay's modules, in every test run of the environment.
"""

from collections.abc import Iterator

import pytest

from forebay.testing import TemporaryStore


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", "forebay_store(queues, spec): the arguments of the fixture's TemporaryStore")


@pytest.fixture
def forebay_store(request: pytest.FixtureRequest) -> Iterator[TemporaryStore]:
    """Run a new Store, with the queues of the closest `pytest.mark.forebay_store`, if any."""
    marker = request.node.get_closest_marker("forebay_store")
    with TemporaryStore(*marker.args, **marker.kwargs) if marker else TemporaryStore() as store:
        yield store
