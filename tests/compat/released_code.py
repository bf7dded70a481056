"""The source of a release, for tests that run it."""

import fcntl
import subprocess
from pathlib import Path

import pytest

from support.common.environment import CHECKOUT
from support.common.releases import commit_of


def extract(release: str, directory: Path, *paths: str) -> Path:
    """Extract these paths of a released version, or of any commit, into a directory, and return that."""
    commit = commit_of(release)
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip("the checkout has no git history")
    directory.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


def extract_once(release: str, parent: Path) -> Path:
    """Return the directory below `parent` with a release's packages and test helpers. Processes may share `parent`."""
    directory = parent / release
    with (parent / f"{release}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            extract(release, parent / f"{release}.partial", "services", "spark", "tests/support").rename(directory)
    return directory
