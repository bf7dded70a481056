"""Locates the examples that are installed with Forebay."""

from pathlib import Path


def examples_root() -> Path:
    """Return the directory of Forebay's examples: in the installed package, or else in the source checkout."""
    package = Path(__file__).parents[1]
    return package / "examples" if (package / "examples").is_dir() else package.parents[1] / "examples"
