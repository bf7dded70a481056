"""Warns if `forebay-client` of a different version has overwritten files of the `forebay` package.

Both packages install the same client modules, so the package that was installed last overwrites them. This module
belongs only to `forebay`. It imports nothing from the shared files except their version.
"""

import sys
from functools import cache
from types import TracebackType

import forebay

VERSION = "0.13.0"
PROBLEM = (
    f"Warning: installing or removing forebay-client has changed files of forebay {VERSION}, so this command may fail. "
    "To repair them, run `pip uninstall forebay-client`, and install forebay again with `--force-reinstall`."
)


def is_mixed_installation() -> bool:
    """Return whether installing or removing `forebay-client` has changed the files that it shares with `forebay`.

    This is detected by comparing their version with that of `forebay`.
    """
    return getattr(forebay, "__version__", None) != VERSION


@cache
def report_mixed_installation() -> None:
    """Print a warning, once, if installing or removing `forebay-client` has changed the files of `forebay`.

    This is not an error, because some combinations of versions work. After the warning, an uncaught exception is
    reported without its traceback.
    """
    if is_mixed_installation():
        sys.stderr.write(f"{PROBLEM}\n")
        sys.excepthook = _report_without_traceback


def _report_without_traceback(kind: type[BaseException], error: BaseException, _trace: TracebackType | None) -> None:
    sys.stderr.write(f"Error: {kind.__name__}: {error}; see the warning about forebay-client\n")
