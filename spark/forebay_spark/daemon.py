"""The daemon that forks Spark's Python workers, after importing the modules that they need.

It replaces `pyspark.daemon` (through `spark.python.daemon.module`), which leaves the imports to every worker.
"""

import gc
import sys
from collections.abc import Callable
from pathlib import Path


def is_redundant_archive(entry: str) -> bool:
    """Return whether a `sys.path` entry is a zip of PySpark inside an installed copy of PySpark.

    Spark puts these archives first on the path, and Python recompiles their modules on every start.
    """
    archive = Path(entry)
    return archive.suffix == ".zip" and archive.parts[-4:-1] == ("pyspark", "python", "lib")


def freezing_imports(run_task: Callable[..., int]) -> Callable[..., int]:
    """Wrap `run_task` so that it calls `gc.freeze` after any task that has imported new modules.

    The garbage collection that follows each task then skips those modules. This matters for pyarrow and pandas. The
    daemon cannot import them before it forks its workers, because they start threads.
    """
    modules = len(sys.modules)

    def run(*arguments: object) -> int:
        nonlocal modules
        status = run_task(*arguments)
        if len(sys.modules) > modules:
            modules = len(sys.modules)
            gc.collect()
            gc.freeze()
        return status

    return run


if __name__ == "__main__":
    sys.path.sort(key=is_redundant_archive)

    import pyspark.worker  # noqa: F401 workers need it
    from pyspark import daemon

    gc.freeze()
    daemon.worker = freezing_imports(daemon.worker)
    daemon.manager()
