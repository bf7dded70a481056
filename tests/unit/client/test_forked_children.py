"""A process that a handler of `run_worker` forks gets the program's earlier handler of SIGTERM."""

import os
import signal
from types import SimpleNamespace

import pytest

from forebay.client.worker_program import _stopped_by_signals


@pytest.fixture
def hooks(monkeypatch):
    """The functions that Python would call around a fork. A real one is not safe in a process that has used gRPC."""
    hooks = SimpleNamespace()
    monkeypatch.setattr(os, "register_at_fork", vars(hooks).update)
    return hooks


def is_blocked():
    return signal.SIGTERM in signal.pthread_sigmask(signal.SIG_BLOCK, [])


@pytest.mark.parametrize(("side", "gets_signal"), [("after_in_child", "program"), ("after_in_parent", "worker")])
def test_sigterm_during_a_fork_is_handled_after_it(hooks, side, gets_signal):
    received = []
    signal.signal(signal.SIGTERM, lambda *_: received.append("program"))
    with _stopped_by_signals(SimpleNamespace(stop=lambda: received.append("worker"))):
        hooks.before()
        signal.raise_signal(signal.SIGTERM)
        assert received == []
        getattr(hooks, side)()
        assert (received, is_blocked()) == ([gets_signal], False)


def test_fork_leaves_a_handler_alone_that_the_program_has_installed_since(hooks):
    with _stopped_by_signals(SimpleNamespace()):
        signal.signal(signal.SIGTERM, print)
        hooks.before()
        assert not is_blocked()
        hooks.after_in_child()
        assert signal.getsignal(signal.SIGTERM) is print
