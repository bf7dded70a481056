"""Keeps a program from receiving messages a second time when `multiprocessing` imports its main module again.

A fork server or a spawned process runs the main module's top level to find the program's functions. Without a main
guard, that would start a hidden second receiver. The calls of a Store or a conduit that only send or query are still
allowed there, since programs with a guard make them too.
"""

import ast
import inspect
import sys
from types import FrameType


def check_may_receive(receiver: str) -> None:
    """Raise `RuntimeError` if `multiprocessing` is importing the main module. `receiver` is, e.g., "a consumer"."""
    if _is_importing():
        raise RuntimeError(
            f"{receiver} cannot start while multiprocessing imports the main module again: "
            'start it under `if __name__ == "__main__":`'
        )


def ends_main_import(caller: FrameType) -> bool:
    """Return whether `multiprocessing` is importing the main module, and the caller's call is its last statement.

    Only such a call may return at once. After any other, the code that was meant for the program's end would run.
    """
    if not _is_importing() or caller.f_code.co_name != "<module>" or caller.f_globals["__name__"] != "__mp_main__":
        return False
    last = ast.parse(inspect.getsource(caller)).body[-1]
    call = inspect.getframeinfo(caller).positions
    return isinstance(last, ast.Expr) and call is not None and call[::2] == (last.lineno, last.col_offset)


def _is_importing() -> bool:
    # `multiprocessing` uses this attribute for its own check of the main guard.
    process = sys.modules.get("multiprocessing.process")
    return process is not None and getattr(process.current_process(), "_inheriting", False)
