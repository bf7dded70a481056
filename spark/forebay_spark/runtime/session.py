"""Create a job's Spark session, under spark-submit, on a given master or in local mode."""

import atexit
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from importlib import import_module
from importlib.resources import as_file, files
from pathlib import Path
from typing import TYPE_CHECKING, Any

from forebay.common.network.proxy import no_proxy_variables
from forebay.common.object_storage.access import endpoint_from_environment
from forebay_spark.errors import OptionError, SparkFailedError
from forebay_spark.runtime.arrow_functions import hide_pandas_warning
from forebay_spark.runtime.connect import is_client_only
from forebay_spark.runtime.java import java_home
from forebay_spark.runtime.s3_libraries import extra_jars, spark_jars

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

Settings = dict[str, bool | float | int | str | None]

JOB_ALTERNATIVES = (
    "run it with spark-submit or as a Compaction, "
    "or install forebay[spark] in another environment, and run it there without SPARK_REMOTE"
)
DAEMON: Settings = {"spark.python.daemon.module": "forebay_spark.daemon"}
COMMON: Settings = {
    **DAEMON,
    "spark.sql.execution.arrow.pyspark.enabled": "true",
    "spark.sql.session.timeZone": "UTC",
    # List files on the driver: an executor reports a directory that it cannot see as empty.
    "spark.sql.sources.parallelPartitionDiscovery.threshold": 2**31 - 1,
    # A cluster's defaults must not turn unreadable files into missing rows.
    "spark.sql.files.ignoreMissingFiles": "false",
    "spark.sql.files.ignoreCorruptFiles": "false",
}
LOCAL: Settings = {
    # The driver's ports are unauthenticated, so bind them to loopback.
    "spark.driver.bindAddress": "127.0.0.1",
    "spark.driver.host": "127.0.0.1",
    "spark.ui.enabled": "false",
}
JVM_OPTIONS = (
    # Python does most of the work on the same cores, so the optimizing JIT and parallel GC would only slow it down.
    "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC "
    # Otherwise, loading Spark's classes causes several full collections.
    "-XX:MetaspaceSize=256m "
    # Without that JIT, Arrow's checks of each access take a fifth of the time for a computed column.
    "-Darrow.enable_unsafe_memory_access=true -Darrow.enable_null_check_for_get=false"
)
SUBMIT_VARIABLE = "PYSPARK_GATEWAY_PORT"
"""The environment variable that spark-submit sets once it has started the JVM with its own settings."""
CONNECTED_VARIABLE = "SPARK_CONNECT_MODE_ENABLED"
"""The environment variable that PySpark sets once the process has a Spark Connect session, as in a notebook."""
MASTER_VARIABLES = ("MASTER", "PYSPARK_SUBMIT_ARGS", "SPARK_CONF_DIR", "SPARK_HOME")
"""The environment variables that can determine the Spark master when the program does not set one."""
JAVA_WRAPPER = """#!/bin/sh
for word do
  shift
  case $word in
    --add-modules=jdk.incubator.vector | --add-opens=java.base/sun.security.action=*) ;;
    *) set -- "$@" "$word" ;;
  esac
done
exec {java} "$@"
"""


@contextmanager
def spark_session(
    job: str,
    cores: int | None = None,
    *,
    master: str | None = None,
    conf: Mapping[str, str] | None = None,
    s3: bool = False,
) -> Iterator[SparkSession]:
    """Open a Spark session for a `with` block, and convert Spark's exceptions to `SparkFailedError`.

    Settings in `conf` override Forebay's own. The following arguments apply only if the job was not started by
    spark-submit:

    - `master` is the Spark master. Without it, Spark runs locally.
    - `cores` is the number of cores for a local run. None means all.
    - `s3` adds the Java libraries for `s3a:` URIs.

    Raises `JavaMissingError`, `OptionError`, or `JobError` if the S3 libraries are not installed.
    """
    from forebay_spark.runtime.spark_errors import SPARK_FAILURES, root_cause

    if master and SUBMIT_VARIABLE in os.environ:
        raise OptionError(f"--master {master} comes too late: pass it to spark-submit, before the name of the program")
    if is_client_only() or (master or "").startswith("sc://") or _is_remote(conf or {}):
        raise OptionError(f"the job {job} cannot run through Spark Connect: {JOB_ALTERNATIVES}")
    hide_pandas_warning()
    try:
        session = _start_session(job, master or f"local[{cores or '*'}]", conf or {}, s3=s3)
        try:
            yield session
        finally:
            with suppress(ConnectionError):  # a dead JVM must not hide the error of the job
                session.stop()
    except SPARK_FAILURES as error:
        raise SparkFailedError(root_cause(error)) from error


def _start_session(job: str, master: str, conf: Mapping[str, str], *, s3: bool) -> SparkSession:
    from pyspark.sql import SparkSession

    builder = SparkSession.builder.appName(f"forebay {job}").config(map=COMMON)
    # Hadoop's S3 client follows the proxy variables, and has no setting to ignore them.
    direct = no_proxy_variables(endpoint_from_environment(os.environ))
    os.environ.update(direct)
    builder = builder.config(map={f"spark.executorEnv.{name}": hosts for name, hosts in direct.items()})
    with as_file(files("forebay_spark").joinpath("log4j2.properties")) as logging:
        if SUBMIT_VARIABLE not in os.environ:
            _prepare_environment(master)
            options: Settings = {
                **(LOCAL if _is_local(master) else {}),
                **(_s3_class_path(master) if s3 else {}),
                "spark.ui.showConsoleProgress": "false",
                "spark.driver.extraJavaOptions": f"{JVM_OPTIONS} -Dlog4j2.configurationFile={logging.as_uri()}",
            }
            builder = builder.master(master).config(map=options)
        session = _get_or_create(builder.config(map=dict(conf)))
    if direct and SUBMIT_VARIABLE in os.environ:
        # This JVM was started with the former variables. The property takes precedence over them.
        jvm: Any = session.sparkContext._jvm
        jvm.System.getProperties().putIfAbsent("http.nonProxyHosts", direct["no_proxy"].replace(",", "|"))
    return session


def start_own_session(builder: SparkSession.Builder) -> SparkSession:
    """Start a Spark session for a user's own program, rather than for one of Forebay's jobs.

    Forebay adds no setting that could change the program's results. Raises `JavaMissingError` or `OptionError`.
    """
    hide_pandas_warning()
    options = builder._options
    if is_client_only():
        # Spark Connect's own builder can get its server from a channel builder, which is not among the options.
        is_connect_builder = type(builder).__module__.startswith("pyspark.sql.connect.")
        if not (is_connect_builder or _is_remote(options) or CONNECTED_VARIABLE in os.environ):
            raise OptionError(
                'pyspark-client cannot start Spark: connect to a server with builder.remote("sc://HOST:15002") '
                "in place of builder.master(...), or install forebay[spark] in another environment"
            )
        return builder.getOrCreate()
    if not _is_remote(options) and not os.environ.keys() & {SUBMIT_VARIABLE, CONNECTED_VARIABLE}:
        master = options.get("spark.master", "" if os.environ.keys() & MASTER_VARIABLES else "local")
        _prepare_environment(master)
        if _is_local(master) and os.environ["PYSPARK_PYTHON"] == sys.executable:
            builder = builder.config(map=DAEMON | options)
    return _get_or_create(builder)


def _is_remote(options: Mapping[str, object]) -> bool:
    return "spark.remote" in options or "SPARK_REMOTE" in os.environ


def _get_or_create(builder: SparkSession.Builder) -> SparkSession:
    """Get or create the session, starting Java without a fork.

    gRPC's fork handlers can crash: https://github.com/grpc/grpc/issues/43055.
    """
    gateway: Any = import_module("pyspark.java_gateway")
    gateway.Popen = _spawn_ignoring_interrupts
    try:
        return builder.getOrCreate()
    finally:
        gateway.Popen = subprocess.Popen


def _spawn_ignoring_interrupts(command: list[str], **options: Any) -> subprocess.Popen[bytes]:
    """Start a process like `subprocess.Popen`, but without PySpark's `preexec_fn`, which would force a fork.

    PySpark uses that function to make the process ignore Ctrl-C. A shell wrapper does this instead.
    """
    if options.pop("preexec_fn", None):
        command = ["bash", "-c", 'trap "" INT; exec "$@"', "bash", *command]
    return subprocess.Popen(command, **options)


def _is_local(master: str) -> bool:
    """Return whether the executors run on this machine, as with `local[2]` and `local-cluster[2,1,1024]`."""
    return master.startswith("local")


def _s3_class_path(master: str) -> Settings:
    if not (jars := [str(jar) for jar in extra_jars()]):
        return {}
    class_path = os.pathsep.join(jars)
    # `spark.jars` copies the files to every executor, which local ones do not need.
    executors = {"spark.executor.extraClassPath": class_path} if _is_local(master) else {"spark.jars": ",".join(jars)}
    return {"spark.driver.extraClassPath": class_path, **executors}


def _prepare_environment(master: str) -> None:
    home = java_home(os.environ)
    if home:
        os.environ["JAVA_HOME"] = str(_java_without_vector_module(Path(home)))
    if _is_local(master):
        # Otherwise workers use the first `python3` on the PATH.
        os.environ.setdefault("PYSPARK_PYTHON", sys.executable)
        # The launcher of `local-cluster` executors cannot detect this in a pip installation.
        os.environ.setdefault("SPARK_SCALA_VERSION", "2.13")
        if "SPARK_HOME" not in os.environ and spark_jars().is_dir():
            os.environ["SPARK_HOME"] = str(_home_without_archives(spark_jars().parent))


def _java_without_vector_module(bundled: Path) -> Path:
    """Return a temporary `JAVA_HOME` whose `java` command is a wrapper around the bundled runtime.

    Spark asks for Java's vector module, which the bundled runtime lacks, so the wrapper removes that option. Only
    Spark's linear algebra would use the module. The wrapper also removes an option for a package that Java no longer
    has, which would cause a warning.
    """
    home = Path(tempfile.mkdtemp(prefix="forebay-java-"))
    atexit.register(shutil.rmtree, home, ignore_errors=True)
    for entry in bundled.iterdir():
        if entry.name != "bin":
            (home / entry.name).symlink_to(entry)
    java = home / "bin" / "java"
    java.parent.mkdir()
    java.write_text(JAVA_WRAPPER.format(java=shlex.quote(str(bundled / "bin" / "java"))))
    java.chmod(0o700)
    return home


def _home_without_archives(package: Path) -> Path:
    """Return a temporary Spark home that links to the installed PySpark, but omits its zip archives.

    Spark puts a zipped copy of PySpark first on the path of the Python processes that plan a data source. Those
    processes are not forked from Forebay's daemon, so each would spend a second compiling that copy.
    """
    home = Path(tempfile.mkdtemp(prefix="forebay-spark-"))
    atexit.register(shutil.rmtree, home, ignore_errors=True)  # the JVM outlives its sessions
    for entry in package.iterdir():
        if entry.name != "python":
            (home / entry.name).symlink_to(entry)
    return home
