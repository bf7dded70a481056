"""An executor process that shares no disk with the driver, or with the executor that replaces it."""

import os
import shlex
import shutil
from contextlib import suppress
from pathlib import Path

import psutil
import pyspark

from forebay_spark.runtime.java import java_home
from support.common.prerequisites import missing
from support.spark.jvm import SPARK_PROPERTIES

JAVA = """\
#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs none "$0" && exec "$@"' {disk} {java} "$@"
"""


class LocalCluster:
    """Settings for a driver whose executors each see an empty file system of their own at `disk`."""

    master = "local-cluster[1,1,1024]"

    def __init__(self, directory: Path) -> None:
        if os.geteuid():
            missing("a mount namespace for each executor needs root")
        self.disk = directory / "disk"
        self.disk.mkdir()
        home = directory / "spark"  # workers write their logs there
        home.mkdir()
        for name in ("bin", "jars"):  # as in a local session, workers import the installed PySpark
            (home / name).symlink_to(Path(pyspark.__file__).parent / name)
        real = f"{found}/bin/java" if (found := java_home(os.environ)) else shutil.which("java")
        java = directory / "java" / "bin" / "java"
        java.parent.mkdir(parents=True)
        java.write_text(JAVA.format(disk=shlex.quote(str(self.disk)), java=shlex.quote(real)))
        java.chmod(0o755)
        self.environment = {"SPARK_HOME": str(home), "SPARK_LOCAL_DIRS": str(self.disk), "SPARK_LOCAL_IP": "127.0.0.1"}
        self.conf = {
            **SPARK_PROPERTIES,
            "spark.executorEnv.JAVA_HOME": str(java.parents[1]),
            "spark.hadoop.hadoop.tmp.dir": str(self.disk),
        }


def executors_of(driver: int) -> list[psutil.Process]:
    """Return the executors. A child of one has the same command line until it has started its own program."""
    parents = {}
    for process in psutil.Process(driver).children(recursive=True):
        with suppress(psutil.Error):
            if any(word.endswith("ExecutorBackend") for word in process.cmdline()):
                parents[process] = process.ppid()
    pids = {process.pid for process in parents}
    return [process for process, parent in parents.items() if parent not in pids]


def kill_tree(pid: int) -> None:
    """Kill a driver with its JVM, executors and workers."""
    with suppress(psutil.NoSuchProcess):
        driver = psutil.Process(pid)
        for process in (driver, *driver.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                process.kill()
