"""Checks that gRPC can work safely in the current process.

The checks raise an error where gRPC would hang, and log a warning at a fork whose child gRPC may crash.
"""

import os
import sys
import threading
from collections.abc import Sized

from forebay.common.errors import ClientError
from forebay.common.library_log import LibraryLogger

FORK_SUPPORT = "GRPC_ENABLE_FORK_SUPPORT"
_FORK_SUPPORT_AT_IMPORT = os.environ.get(FORK_SUPPORT, "")
"""The value of gRPC's fork support environment variable when this module was imported.

gRPC reads the variable once, at its first use, which can be earlier than a client's first call.
"""
_FALSE = ("0", "f", "false", "n", "no")
LOG_SECONDS = 1.0
"""Maximum seconds that a forking process waits for the warning about its fork to be logged.

If it forked again in the middle of logging, the new child would inherit a locked output stream.
"""

log = LibraryLogger(__name__)


def check_native_threads() -> None:
    """Raise `ClientError` if gevent or eventlet has replaced threads with greenlets.

    gRPC's poller needs a real thread. In a greenlet, it would block all other greenlets forever.
    """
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
    """Arrange for a warning to be logged the first time that the process forks while it has gRPC `channels`.

    gRPC's fork handlers restart its threads in the child process, which can crash the child
    (https://github.com/grpc/grpc/issues/43055). There is no warning if the program has turned those handlers off.

    Forebay cannot turn them off itself. The setting applies to the whole process, and without the handlers, a child
    that uses gRPC hangs.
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
