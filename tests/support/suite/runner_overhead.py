"""A plugin that reduces the work of pytest and xdist for each test, which exceeds that of most unit tests.

It uses internals of both, so it is worth keeping only while it saves a twentieth of `make test`. To measure that,
remove it from `pytest_plugins` in support/plugin.py.
"""

import marshal
from collections.abc import Callable
from functools import cache

import pytest

BATCH = "batch"


class EventBatcher:
    """Sends the six events of a passing test as one. xdist would encode each in Python, and wake the controller."""

    def __init__(self, send: Callable[..., None]) -> None:
        self._send = send
        self._events: list[tuple[str, dict]] = []

    def send(self, name: str, **fields) -> None:
        self._events.append((name, fields))
        if name in ("logstart", "logfinish") or (name == "testreport" and fields["data"]["outcome"] == "passed"):
            return
        events, self._events = self._events, []
        self._send(BATCH, events=marshal.dumps(events))


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node) -> None:
    process = node.process_from_remote

    def unpack(event) -> None:
        is_batch = isinstance(event, tuple) and event[0] == BATCH
        for each in marshal.loads(event[1]["events"]) if is_batch else [event]:  # noqa: S302 - from our own worker
            process(each)

    node.process_from_remote = unpack


def pytest_collection_finish(session: pytest.Session) -> None:
    # From now on, no conftest file can change the hooks of a path.
    session.gethookproxy = cache(session.gethookproxy)
    config = session.config
    # A verbose run names each test when it starts.
    if hasattr(config, "workerinput") and config.get_verbosity() <= 0:
        (worker,) = (each for each in config.pluginmanager.get_plugins() if hasattr(each, "sendevent"))
        worker.sendevent = EventBatcher(worker.sendevent).send
        # Nobody sees the progress that a worker prints.
        if reporter := config.pluginmanager.get_plugin("terminalreporter"):
            config.hook.pytest_runtest_logstart._remove_plugin(reporter)
            config.hook.pytest_runtest_logreport._remove_plugin(reporter)
