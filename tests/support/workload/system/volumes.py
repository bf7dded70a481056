"""Measures the data directories of Stores."""

import os
from collections import Counter
from contextlib import suppress
from pathlib import Path

SLACK_BYTES = 4 << 20
"""An idle Store leaves up to 1 MiB of garbage in each of its two message stores, and 256 KiB in an index or the log."""


def used_bytes(volume: Path) -> Counter[str]:
    """Return the size of the files in each directory. The reserve is free space that the Store holds back."""
    sizes = Counter[str]()
    for directory, _, names in os.walk(volume):
        for name in set(names) - {"reserve"}:
            with suppress(FileNotFoundError):
                sizes[directory] += Path(directory, name).stat().st_size
    return sizes


def assert_freed(volume: Path, baseline: Counter[str]) -> None:
    growth = used_bytes(volume) - baseline
    assert growth.total() <= SLACK_BYTES, f"no message waits, but these bytes stay in use: {growth.most_common(3)}"


def current_log(volume: Path) -> Path:
    """Return the file of the write-ahead log that commits go to. A trim begins by replacing it."""
    return max(volume.glob("*/wal/*.wal"))
