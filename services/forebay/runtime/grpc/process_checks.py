"""Refuses to use gRPC in a process where it would hang, and warns of a fork that it may crash."""

import os
import sys
import threading
from collections.abc import Sized

from forebay.runtime.errors import ClientError
from forebay.util.library_log import LibraryLogger

FORK_SUPPORT = "GRPC_ENABLE_FORK_SUPPORT"
_FORK_SUPPORT_AT_IMPORT = os.environ.get(FORK_SUPPORT, "")
"""gRPC reads the variable once, when it is first used. That can be earlier than a client's first call."""
_FALSE = ("0", "f", "false", "n", "no")
LOG_SECONDS = 1.0
"""Time to wait for the warning, so that the next child does not inherit a locked stream."""

log = LibraryLogger(__name__)


def check_native_threads() -> None:
    """Raise `ClientError` if threads have been replaced with greenlets, which gRPC's poller would block for good."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    for name, patched in (
        ("gevent", gevent and gevent.is_module_patched("threading")),
        ("eventlet", eventlet and eventlet.is_monkey_patched("thread")),
    ):
        if patched:
            raise ClientError(
                f"Forebay's clients need native threads, and {name} has patched them in this process: "
                "use threads instead, e.g. gunicorn --worker-class gthread"
            )


def check_not_forked(pid: int) -> None:
    """Raise `ClientError` unless this is the process `pid`, in which a client made its first call."""
    if pid != os.getpid():
        raise ClientError(
            "this process was forked after a Forebay client made a call, and gRPC does not survive that: "
            "make the first call after the fork, or start processes with the spawn method"
        )


def warn_at_first_fork(channels: Sized) -> None:
    """Log the first fork during which there are `channels`, unless the program has turned gRPC's fork handlers off.

    They restart gRPC's threads in the child, which can abort it (https://github.com/grpc/grpc/issues/43055). Only the
    program can turn them off: they apply to the whole process, and a child that uses gRPC itself hangs without them.
    """
    has_warned = False

    def warn() -> None:
        nonlocal has_warned
        if channels and not has_warned:
            has_warned = True
            # A log handler may need a lock that this thread holds until a later fork hook releases it.
            logging_thread = threading.Thread(target=_log_fork)
            logging_thread.start()
            logging_thread.join(LOG_SECONDS)

    is_off = os.environ.get(FORK_SUPPORT, _FORK_SUPPORT_AT_IMPORT).strip().lower() in _FALSE
    if not is_off and hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_parent=warn)


def _log_fork() -> None:
    log.warning(
        "this process has forked after a Forebay client made a call, so gRPC may crash the child: start "
        "processes with the spawn method and without preexec_fn, or, if no forked child uses gRPC, start the "
        f"program with {FORK_SUPPORT}=false"
    )
