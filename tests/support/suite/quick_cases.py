"""A plugin for the marker `slow_except`, which keeps some cases of a parametrized test in the quick tier.

Unlike marks on parameters, it can select single combinations of several parameters.
"""

import pytest


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow_except(*ids): all cases are slow, except those with these IDs")


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(name: str):
    items = yield
    if isinstance(items, list) and items and (marker := items[0].get_closest_marker("slow_except")):
        ids = [item.callspec.id for item in items]
        if unknown := [each for each in marker.args if each not in ids]:
            pytest.fail(f"{name} has no cases {unknown}: choose from {ids}", pytrace=False)
        for item in items:
            if item.callspec.id not in marker.args:
                item.add_marker(pytest.mark.slow)
    return items
