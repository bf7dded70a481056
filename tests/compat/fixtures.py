"""Where the fixtures of each release are, and how they are packed."""

import json
import tarfile
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from io import BytesIO
from pathlib import Path

import pytest

from support.common.archives import extract_all
from support.common.environment import DATA
from support.common.releases import COMMITS
from support.suite.cases import long_except

RELEASED_DATA = DATA / "released"
RELEASES = {version: RELEASED_DATA / version for version in COMMITS}
"""The directory of each release's fixtures, oldest first."""


def by_tier(cases: Iterable[str | tuple[str, ...]], slow: Collection[str] = ()) -> list:
    """Return test parameters that are, or begin with, a release. Only the first and last releases are quick.

    `slow` names the variants that are slow for those too.
    """
    _, *between, _ = RELEASES

    def marks(case):
        parts = {case} if isinstance(case, str) else set(case)
        return [pytest.mark.slow] if parts & {*between, *slow} else []

    return [pytest.param(case, marks=marks(case)) for case in cases]


def first_and_last(releases: Sequence[str]) -> pytest.MarkDecorator:
    """Parametrize a costly test by release, with the marker `long` on all but the first and the last.

    Other tests must read the same fixture of every release.
    """
    cases = long_except([releases[0], releases[-1]], releases, "a further release")
    return pytest.mark.parametrize("release", cases, indirect=True)


def pack(file: Path, directories: Mapping[str, Path], **facts) -> None:
    """Write a fixture that has these directories under their keys, and the time and other facts in `facts.json`."""
    content = json.dumps({"time": time.time(), **facts}).encode()
    member = tarfile.TarInfo("facts.json")
    member.size = len(content)
    with tarfile.open(file, "x:xz") as archive:
        archive.addfile(member, BytesIO(content))
        for name, directory in directories.items():
            archive.add(directory, name)


def extract(release: str, name: str, directory: Path) -> dict:
    """Like `unpack`, for a fixture of a release."""
    return unpack(RELEASES[release] / f"{name}.tar.xz", directory)


def unpack(file: Path, directory: Path) -> dict:
    """Unpack a fixture, and return the facts that were recorded with it."""
    with tarfile.open(file) as archive:
        extract_all(archive, directory)
    return json.loads((directory / "facts.json").read_text())
