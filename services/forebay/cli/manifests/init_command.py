"""`forebay init`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.manifests.examples import next_steps, select, write_examples


def init(
    words: Annotated[
        list[str],
        typer.Argument(
            metavar="[SERVICE]... DIR",
            help="Any of outfeed, store, announcer, router and conduit (default: all), then the directory to write to.",
        ),
    ],
) -> None:
    """Write commented example manifests and sample input, ready for `forebay up`. No file is overwritten."""
    *names, directory = words
    examples = select(names, directory)
    count = write_examples(examples, Path(directory))
    print(f"Wrote {count} files to {directory}.\n\n{next_steps(examples, Path(directory))}")
