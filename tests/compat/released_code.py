"""The source of a release, for tests that run it."""

import fcntl
import subprocess
from pathlib import Path

import pytest

from compat.fixtures import RELEASES
from support.common.environment import CHECKOUT

older_release = pytest.mark.long("runs a release before the last")


def marks_for(commit: str) -> list[pytest.MarkDecorator]:
    """Return the marks of a case that runs the programs, the chart or the code of a release."""
    *_, last = RELEASES
    return [] if commit == last else [older_release]


def extract(commit: str, directory: Path, *paths: str) -> Path:
    """Extract these paths of a commit into a directory, and return that."""
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip("the checkout has no git history")
    directory.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


def extract_once(commit: str, parent: Path) -> Path:
    """Return the directory below `parent` with a commit's packages and test helpers. Processes may share `parent`."""
    directory = parent / commit
    with (parent / f"{commit}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            extract(commit, parent / f"{commit}.partial", "services", "spark", "tests/support").rename(directory)
    return directory
