"""Restores the state of the whole process after each test, so that no test depends on those that ran before it.

Commands that tests call in-process configure logging, set environment variables and install signal handlers.
"""

import gc
import logging
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from operator import attrgetter, ne
from pathlib import Path

import pytest
import structlog

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
FORMATTERS = pytest.StashKey[dict[logging.Handler, logging.Formatter]]()
settings_of = attrgetter("level", "propagate", "disabled", "handlers", "filters")


class SavedLoggers:
    """The settings of all loggers. Few tests change any, and comparing them is much cheaper than copying them."""

    def __init__(self) -> None:
        self._registered: list[object] = []
        self._loggers: list[logging.Logger] = []
        self._settings: list[tuple] = []

    def save(self) -> None:
        registered = [logging.root, *logging.root.manager.loggerDict.values()]
        if registered != self._registered or self._have_changed():
            self._registered = registered
            self._loggers = [each for each in registered if isinstance(each, logging.Logger)]
            self._settings = [tuple(map(copy, settings_of(each))) for each in self._loggers]

    def restore(self) -> None:
        if not self._have_changed():
            return
        for logger, (level, *rest) in zip(self._loggers, self._settings, strict=True):
            logger.propagate, logger.disabled, logger.handlers, logger.filters = map(copy, rest)
            if logger.level != level:
                logger.setLevel(level)

    def _have_changed(self) -> bool:
        return any(map(ne, map(settings_of, self._loggers), self._settings, strict=False))


LOGGERS = SavedLoggers()


@contextmanager
def logging_restored() -> Iterator[None]:
    """Restore structlog and the loggers that exist now. A new logger keeps what its library has set on import."""
    manager = logging.root.manager
    LOGGERS.save()
    disabled_level, configuration = manager.disable, structlog.get_config()
    yield
    LOGGERS.restore()
    if manager.disable != disabled_level:
        logging.disable(disabled_level)
    structlog.configure(**configuration)


@contextmanager
def environment_restored() -> Iterator[None]:
    """Restore the environment variables and the working directory."""
    current = os.environb._data  # The public mapping converts each entry in Python.
    variables, directory = current.copy(), Path.cwd()
    yield
    os.chdir(directory)
    if current == variables:
        return
    for name in current.keys() - variables.keys():
        del os.environb[name]
    os.environb.update(variables.items() - current.items())


@contextmanager
def interpreter_restored() -> Iterator[None]:
    """Restore the signal handlers, the exception hook and the garbage collector's settings."""
    handlers = {number: signal.getsignal(number) for number in SIGNALS}
    hook, threshold, is_collecting = sys.excepthook, gc.get_threshold(), gc.isenabled()
    yield
    for number, handler in handlers.items():
        if signal.getsignal(number) is not handler:
            signal.signal(number, handler)
    sys.excepthook = hook
    gc.set_threshold(*threshold)
    (gc.enable if is_collecting else gc.disable)()


@pytest.fixture(autouse=True)
def _restore_process_state() -> Iterator[None]:
    """Undo a test's changes. Fixtures of a wider scope are set up before this one, so theirs stay."""
    with logging_restored(), environment_restored(), interpreter_restored():
        yield


def pytest_sessionstart(session: pytest.Session) -> None:
    plugin = session.config.pluginmanager.get_plugin("logging-plugin")
    handlers = (plugin.caplog_handler, plugin.report_handler) if plugin else ()
    session.config.stash[FORMATTERS] = {handler: handler.formatter for handler in handlers}


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Restore the format of `caplog.text` and of the logs in reports.

    At the start of each phase, pytest adds its handlers to every logger that does not propagate. PySpark has such a
    logger once a query has failed, and it makes any handler that it is given write JSON.
    """
    for handler, formatter in item.config.stash[FORMATTERS].items():
        handler.setFormatter(formatter)
