"""Builds the Go and Node.js programs of examples/clients, outside the checkout."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from support.common.environment import CACHE, CHECKOUT, FOREBAY
from support.common.prerequisites import missing

PROGRAMS = ("store", "router", "conduit", "outfeed", "announcer")
RECEIVERS = ("store", "router", "conduit")
BUILD_COMMANDS = {
    "Go": ("go generate", "go build -o bin/ ./..."),
    "Node": ("npm ci --offline --ignore-scripts --no-audit",),
}
ENVIRONMENT = os.environ | {
    "PATH": f"{FOREBAY.parent}:{os.environ['PATH']}:{CACHE}/clients/bin",
    "GOPROXY": "off",
    # Go compiles gRPC and its standard library first: omit optimization, debug data and tracing, and run GC less.
    # -trimpath lets the build cache serve any directory.
    "GOFLAGS": "-trimpath '-gcflags=all=-N -l -dwarf=false' -ldflags=-s -tags=grpcnotrace",
    "GOGC": "400",
    "GOMAXPROCS": "1",
    "CGO_ENABLED": "0",
}


def build_examples(language: str, scratch: Path) -> Path:
    """Return the directory of a language's programs. Go's executables are in its `bin`.

    Among them is `callers`, which lets a test drive the Store's publisher.
    """
    if not (CACHE / "clients").exists():
        missing("run tests/support/peers/scripts/install-clients.sh")
    shutil.copytree(CHECKOUT / "protos", scratch / "protos")
    directory = shutil.copytree(CHECKOUT / "examples/clients", scratch / "examples/clients") / language.lower()
    if any(directory.glob("publisher*")):  # The last release's examples are built too, and have none.
        shutil.copytree(Path(__file__).with_name("callers") / language.lower(), directory, dirs_exist_ok=True)
    for command in BUILD_COMMANDS[language]:
        result = subprocess.run(
            command.split(), cwd=directory, env=ENVIRONMENT, capture_output=True, text=True, check=False
        )
        assert result.returncode == 0, result.stderr
    return directory


def results(output: str) -> list[int]:
    """Return the number in each result that a program has printed: that of a message, or the size of a swarm."""
    return [int(number) for number in re.findall(r"(?im)(?:hello from \w+|^seeders:) (\d+)$", output)]


def has_failed_on_all_connections(program: str, output: str) -> bool:
    """Return whether the sender, and the receiver if there is one, have each reported a failure."""
    return "sender failed" in output and (program not in RECEIVERS or "receiver failed" in output)
