"""Sample configuration files of INN."""

from pathlib import Path

from support.common.environment import DATA


def sample_file(kind: str, name: str) -> Path:
    """Return a sample of a kind, `innfeed` or `newsfeeds`."""
    [path] = (DATA / "inputs" / kind).glob(f"{name}.*")
    return path
