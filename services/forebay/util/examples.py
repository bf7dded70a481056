"""Locates the examples that are installed with Forebay."""

from pathlib import Path


def examples_root() -> Path:
    """Return the wheel's copy of the examples or, in an editable install, those of the checkout."""
    package = Path(__file__).parents[1]
    return package / "examples" if (package / "examples").is_dir() else package.parents[1] / "examples"
