"""The daemon that forks Spark's Python workers, after importing the modules that they need.

It replaces `pyspark.daemon` (through `spark.python.daemon.module`), which leaves the imports to every worker.
"""

import gc
import sys
from pathlib import Path


def is_redundant_archive(entry: str) -> bool:
    """Return whether a `sys.path` entry is a zip of PySpark inside an installed copy of PySpark.

    Spark puts these archives first on the path, and Python recompiles their modules on every start.
    """
    archive = Path(entry)
    return archive.suffix == ".zip" and archive.parts[-4:-1] == ("pyspark", "python", "lib")


if __name__ == "__main__":
    sys.path.sort(key=is_redundant_archive)

    import pyspark.worker  # noqa: F401 workers need it
    from pyspark.daemon import manager

    # Workers collect garbage after each task. Exclude these modules from the scan.
    gc.freeze()
    manager()
