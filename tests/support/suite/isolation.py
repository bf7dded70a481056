"""Runs the tests in a network namespace with only loopback, where the system allows that."""

import os
import sys
from pathlib import Path

import pytest

from support.common.network_namespace import isolate_network, isolate_network_as_user

NEEDS_NETWORK = {"tests/package": "a package index", "tests/e2e": "a cluster"}
"""The directories whose tests reach other machines, and what they need there."""
NETWORK = pytest.StashKey[str]()


def network_need(config: pytest.Config) -> str | None:
    """Return why the selected tests need the network, or None if they do not."""
    selected = [Path(config.invocation_params.dir, each.partition("::")[0]).resolve() for each in config.args]
    for name, need in NEEDS_NETWORK.items():
        directory = (config.rootpath / name).resolve()
        if any(path.is_relative_to(directory) or directory.is_relative_to(path) for path in selected):
            return f"{name} needs {need}"
    return None


def isolate() -> str | None:
    """Enter the namespace, or return why that is impossible."""
    if sys.platform != "linux":
        return "only Linux has network namespaces"
    try:
        if os.geteuid() == 0:
            isolate_network()
        else:
            isolate_network_as_user()
    except OSError as error:
        return str(error)
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if hasattr(config, "workerinput"):
        return  # A worker inherits the namespace.
    reason = network_need(config) or isolate()
    config.stash[NETWORK] = f"not isolated ({reason})" if reason else "loopback only"


def pytest_report_header(config: pytest.Config) -> str:
    return f"network: {config.stash.get(NETWORK, 'that of the controller')}"
