"""The examples that `forebay init` copies."""

import os
import shlex
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from forebay.cli.errors import InputError
from forebay.common.examples import examples_root


class Example(NamedTuple):
    """The example files that `forebay init` writes for one kind of service, and commands to try with them."""

    sources: dict[str, str]
    """Maps each directory of example files, below `examples`, to the output subdirectory that it is copied to."""
    commands: tuple[str, ...]
    """Commands to try against the running service."""
    default: bool = True
    """Whether `forebay init` writes this example when the user names none.

    The default examples use different ports, so they can run together.
    """


EXAMPLES = {
    "outfeed": Example(
        {"quickstart": "", "articles": "articles"}, ("forebay outfeed offer {dir}/articles", "forebay outfeed peers")
    ),
    "store": Example(
        {"store": ""},
        ("forebay store publish orders.eu.new --lines {dir}/orders.txt", "forebay store consume orders --idle 1s"),
    ),
    "announcer": Example(
        {"announcer": ""},
        ("forebay announcer announce 0123456789abcdef0123456789abcdef01234567", "forebay announcer swarms"),
    ),
    "router": Example({"router": ""}, ("{python} {dir}/chat.py alice east,west 127.0.0.1:7720",)),
    "conduit": Example(
        {"conduit": ""}, ("{python} {dir}/edge.py udp/127.0.0.1:7448 &", "forebay conduit sub '/edge/**' --limit 2")
    ),
    "shovel": Example(
        {"shovel": ""},
        (
            "forebay store publish sales.north --lines {dir}/sales.txt --address 127.0.0.1:7682",
            "forebay store consume ledger --idle 1s --address 127.0.0.1:7684",
            "forebay shovel status",
        ),
    ),
    "telemetry": Example(
        {"telemetry": ""},
        (
            "{python} {dir}/device.py oven-1 udp/127.0.0.1:7448",
            "{python} {dir}/report.py .forebay/volumes/lake/plant 200",
        ),
        default=False,
    ),
    "broker": Example(
        {"broker": ""},
        (
            "forebay store declare-queue hello",
            "forebay store publish hello --body 'one boat hook'",
            "forebay store consume hello --idle 1s",
        ),
        default=False,
    ),
    "amqp": Example(
        {"amqp": ""},
        (
            "{python} -m pip install celery",
            "{python} {dir}/hello.py",
            "{python} -m celery --workdir {dir} --app tasks worker &",
            "{python} {dir}/tasks.py",
        ),
        default=False,
    ),
    "mqtt": Example(
        {"mqtt": ""},
        (
            "mosquitto_pub -h 127.0.0.1 -t plant/oven-1/temperature -m 180.5 -q 1 --retain",
            "mosquitto_sub -h 127.0.0.1 -t 'plant/#' -v -C 1",
            "forebay store consume readings --idle 1s",
        ),
        default=False,
    ),
    "worker": Example(
        {"worker": ""},
        ("{python} {dir}/worker.py &", 'forebay store publish invoices --body \'{{"customer": "ada"}}\''),
        default=False,
    ),
}


def select(names: Sequence[str], directory: str) -> list[Example]:
    """Return the examples of the named services, or the default ones. Raises `InputError`."""
    if directory.lower() in EXAMPLES:
        raise InputError(
            f"the directory is missing: {directory!r} is a service",
            f"Add a directory as the last argument, or write ./{directory} for a directory of that name.",
        )
    for name in names:
        if name.lower() not in EXAMPLES:
            raise InputError(
                f"unknown service {name!r}", f"Choose from {', '.join(EXAMPLES)}; the directory comes last."
            )
    named = {name: EXAMPLES[name] for name in map(str.lower, names)}
    for name, example in named.items():
        if not example.default and len(named) > 1:
            raise InputError(
                f"{name} cannot be combined with other examples, because they share names and ports",
                f"Write it to its own directory: `forebay init {name} DIR`.",
            )
    return list(named.values()) or [example for example in EXAMPLES.values() if example.default]


def write_examples(examples: Sequence[Example], directory: Path) -> int:
    """Copy the examples and return the number of files. Raises `InputError`, before writing, if one exists."""
    files = {
        directory / target / path.name: path
        for example in examples
        for source, target in example.sources.items()
        for path in sorted((examples_root() / source).iterdir())
        if path.is_file()
    }
    # An example's own page links into the repository, and the directory may have a README already.
    files.pop(directory / "README.md", None)
    for file in files:
        taken = file.parent if file.parent.is_file() else file
        if os.path.lexists(taken):
            raise InputError(f"{taken} already exists", "Choose another directory or move that file away.")
    for file, original in files.items():
        file.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(original, file)
    return len(files)


def next_steps(examples: Sequence[Example], directory: Path) -> str:
    """Return instructions for running the examples."""
    commands = "\n".join(f"  {command}" for example in examples for command in example.commands)
    text = f"Start the services:\n  forebay up -f {{dir}}\n\nThen, in another terminal:\n{commands}"
    return text.format(dir=shlex.quote(str(directory)), python=shlex.quote(sys.executable))
