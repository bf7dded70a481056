"""Install and find the Java libraries for `s3a:` URIs: hadoop-aws and the AWS SDK, which PySpark does not include.

`python -m forebay_spark.runtime.s3_libraries [DIRECTORY]` installs them from Maven Central with Spark's copy of Ivy.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from forebay_spark.errors import JobError
from forebay_spark.runtime.java import java_home

INSTALL_REMEDY = "run `forebay spark install-s3`, or build the Spark image with `make image-spark S3=true`"


def spark_jars() -> Path:
    """Return the directory of Spark's own libraries."""
    if home := os.environ.get("SPARK_HOME"):
        return Path(home) / "jars"
    import pyspark

    return Path(pyspark.__file__).parent / "jars"


def hadoop_version() -> str:
    """Return the version of Spark's Hadoop client, which hadoop-aws must match. Raises `JobError`."""
    return _spark_jar("hadoop-client-api").stem.removeprefix("hadoop-client-api-")


def cache_directory() -> Path:
    """Return the default directory into which the Java libraries for S3 are downloaded."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / "forebay" / f"hadoop-aws-{hadoop_version()}"


def is_installed(directory: Path) -> bool:
    """Return whether a directory has the libraries."""
    return (directory / _hadoop_aws()).is_file()


def extra_jars() -> list[Path]:
    """Return the JAR files for S3 that must be added to Spark's class path; none if Spark already has them.

    Raises `JobError` if they are not installed.
    """
    if is_installed(spark_jars()):
        return []
    if not is_installed(cache_directory()):
        raise JobError(f"s3a:// needs hadoop-aws {hadoop_version()}, which is not installed: {INSTALL_REMEDY}")
    return sorted(cache_directory().glob("*.jar"))


def install(directory: Path) -> None:
    """Download the libraries into a directory, unless it has them. Raises `JobError` or `OSError`."""
    if is_installed(directory):
        return
    directory.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".download-", dir=directory) as scratch:
        _download(Path(scratch))
        # hadoop-aws marks a complete installation, so it goes last.
        for jar in sorted(Path(scratch).glob("*.jar"), key=lambda jar: jar.name == _hadoop_aws()):
            shutil.move(jar, directory / jar.name)


def _download(directory: Path) -> None:
    home = java_home(os.environ) or os.environ.get("JAVA_HOME")
    settings = os.environ.get("FOREBAY_IVY_SETTINGS")
    command = [
        f"{home}/bin/java" if home else "java",
        *("-jar", str(_spark_jar("ivy")), "-error", "-cache", str(directory / "ivy")),
        *(("-settings", settings) if settings else ()),
        *("-dependency", "org.apache.hadoop", "hadoop-aws", hadoop_version(), "-confs", "default", "-types", "jar"),
        *("-retrieve", f"{directory}/[artifact]-[revision].[ext]"),
    ]
    if subprocess.run(command, stdout=sys.stderr, check=False).returncode or not is_installed(directory):
        raise JobError(
            f"cannot download hadoop-aws {hadoop_version()} from Maven Central: check the connection, or name an Ivy "
            "settings file for your mirror in FOREBAY_IVY_SETTINGS"
        )


def _hadoop_aws() -> str:
    return f"hadoop-aws-{hadoop_version()}.jar"


def _spark_jar(name: str) -> Path:
    if jar := next(spark_jars().glob(f"{name}-[0-9]*.jar"), None):
        return jar
    raise JobError(f"{spark_jars()} has no {name} library: point SPARK_HOME to a Spark build with Hadoop, or unset it")


if __name__ == "__main__":
    try:
        target = Path(sys.argv[1]).absolute() if sys.argv[1:] else cache_directory()
        install(target)
    except (JobError, OSError) as error:
        sys.exit(f"Error: {error}")
    sys.stdout.write(f"hadoop-aws {hadoop_version()} is installed in {target}\n")
