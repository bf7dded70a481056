"""Explains an environment in which another version of `forebay-client` has replaced a part of `forebay`.

Both packages own the clients' files, so the one that was installed last wins. This module is not one of those files,
and imports only the version from them.
"""

import sys
from functools import cache
from types import TracebackType

import forebay

VERSION = "0.10.0"
PROBLEM = (
    f"Warning: installing or removing forebay-client has changed files of forebay {VERSION}, so this command may fail. "
    "To repair them, run `pip uninstall forebay-client`, and install forebay again with `--force-reinstall`."
)


def is_mixed_installation() -> bool:
    """Return whether the clients' files have another version."""
    return getattr(forebay, "__version__", None) != VERSION


@cache
def report_mixed_installation() -> None:
    """Warn once of a mixed installation. It is no error, because some mixtures work."""
    if is_mixed_installation():
        sys.stderr.write(f"{PROBLEM}\n")
        sys.excepthook = _report_without_traceback


def _report_without_traceback(kind: type[BaseException], error: BaseException, _trace: TracebackType | None) -> None:
    sys.stderr.write(f"Error: {kind.__name__}: {error}; see the warning about forebay-client\n")
