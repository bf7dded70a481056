"""Settings that let Spark start quickly, and survive on a busy machine."""

import shlex
import sys
from pathlib import Path

from forebay_spark.runtime.session import JVM_OPTIONS

JAVA_OPTIONS = (
    f"{JVM_OPTIONS} -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -XX:ReservedCodeCacheSize=240m"
)
"""A short-lived JVM spends much of its time loading classes.

Without the optimizing compiler, the cache for compiled code would have 48 MB instead of the usual 240 MB.
"""
SPARK_PROPERTIES = {
    "spark.driver.defaultJavaOptions": JAVA_OPTIONS,
    "spark.executor.defaultJavaOptions": JAVA_OPTIONS,
    "spark.python.authenticate.socketTimeout": "120s",
}
PYTHON_WRAPPER = """\
#!/bin/sh
case "$2" in *streaming_source_runner) exec nice -n -10 {python} "$@" ;; esac
exec {python} "$@"
"""


def write_python_wrapper(directory: Path, python: Path | str = sys.executable) -> Path:
    """Return an interpreter that gives priority to streaming sources, if the user may do that.

    Spark gives their process ten seconds to start, and has no setting for this limit.
    """
    wrapper = directory / "python"
    wrapper.write_text(PYTHON_WRAPPER.format(python=shlex.quote(str(python))))
    wrapper.chmod(0o755)
    return wrapper
