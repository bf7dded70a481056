"""Names the interpreter of the benchmarks, whose version and build affect every figure."""

import platform
import sys
import sysconfig
from pathlib import Path


def describe() -> str:
    """Return the implementation, version, build and path of this interpreter."""
    is_optimized = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
    build = f"built {'with' if is_optimized else 'without'} --enable-optimizations"
    return f"{platform.python_implementation()} {platform.python_version()}, {build}, {Path(sys.executable).resolve()}"


if __name__ == "__main__":
    print(f"interpreter: {describe()}")
