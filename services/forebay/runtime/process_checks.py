"""Refuses to use gRPC in a process where it would hang."""

import os
import sys

from forebay.runtime.errors import ClientError


def check_native_threads() -> None:
    """Raise `ClientError` if gevent has replaced threads with greenlets, which gRPC's poller would block for good."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        raise ClientError(
            "Forebay's clients need native threads, and gevent has patched them in this process: "
            "use threads instead, e.g. gunicorn --worker-class gthread"
        )


def check_not_forked(pid: int) -> None:
    """Raise `ClientError` unless this is the process `pid`, in which a client made its first call."""
    if pid != os.getpid():
        raise ClientError(
            "this process was forked after a Forebay client made a call, and gRPC does not survive that: "
            "make the first call after the fork, or start processes with the spawn method"
        )
