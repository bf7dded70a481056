"""Keeps a program from receiving messages a second time when `multiprocessing` imports its main module again.

A fork server or a spawned process runs the main module's top level to find the program's functions. Without a main
guard, that would start a hidden second receiver. Calls that only send or query are still allowed there, since programs
with a guard make them too.
"""

import sys

from forebay.client.errors import ClientError
from forebay.common.library_log import LibraryLogger

_REMEDY = 'start it under `if __name__ == "__main__":`'

log = LibraryLogger(__name__)


def skips_worker() -> bool:
    """Return whether a worker must end without starting, and log a warning if so.

    An error would break the handler's process pool, and so fail healthy jobs. After a return, the import completes.
    """
    if is_importing := _is_importing():
        log.warning(f"a worker is not started while multiprocessing imports the main module again: {_REMEDY}")
    return is_importing


def check_may_receive(receiver: str) -> None:
    """Raise `ClientError` if `multiprocessing` is importing the main module. `receiver` is, e.g., "a consumer"."""
    if _is_importing():
        raise ClientError(f"{receiver} cannot start while multiprocessing imports the main module again: {_REMEDY}")


def _is_importing() -> bool:
    # `multiprocessing` uses this attribute for its own check of the main guard.
    process = sys.modules.get("multiprocessing.process")
    return process is not None and getattr(process.current_process(), "_inheriting", False)
