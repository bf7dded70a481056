"""The versions and commits of the releases, from the table `tests/releases.txt`."""

from support.common.environment import TESTS

_LINES = (TESTS / "releases.txt").read_text().splitlines()
COMMITS = dict(line.split() for line in _LINES if line.strip() and not line.startswith("#"))
"""The commit of each released version, oldest first."""
*_, LAST_RELEASE = COMMITS


def releases_since(first: str) -> list[str]:
    """Return a released version and all later ones."""
    versions = list(COMMITS)
    return versions[versions.index(first) :]


def commit_of(revision: str) -> str:
    """Return the commit of a released version. Any other git revision is returned unchanged."""
    return COMMITS.get(revision, revision)
