"""Local path handling that makes the driver and Spark resolve a path to the same file."""

import re
from pathlib import Path

from forebay_spark.errors import OptionError

_URI = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:(/|$)")  # `Path` reduces "s3a://b" to "s3a:/b"
_GLOB_CHARACTER = re.compile(r"[\\*?\[\]{}]")


def parse_local_path(text: str) -> Path:
    """Parse a path. Raises `OptionError` for a URI, which would otherwise be treated as a relative directory."""
    if _URI.match(text):
        scheme = text.partition(":")[0]
        raise OptionError(f"{scheme}:// URIs are not supported: specify a path on a mounted file system")
    return Path(text)


def spark_path(path: Path) -> str:
    """Qualify a path, so that Spark does not resolve it against `fs.defaultFS`."""
    return f"file://{path.absolute()}"


def spark_pattern(path: Path) -> str:
    """Return `spark_path` with glob characters escaped, because Spark's readers expand them."""
    return _GLOB_CHARACTER.sub(r"\\\g<0>", spark_path(path))
