"""Runs other programs."""

import json
import subprocess
from typing import Any


class TourError(Exception):
    """The tour cannot go on. The message says why."""


def run(command: str) -> None:
    """Show a shell command, and run it."""
    print(f"$ {command}", flush=True)
    if subprocess.run(["bash", "-o", "pipefail", "-c", command], check=False).returncode:
        raise TourError(f"this command failed: {command}")


def run_and_read(command: str) -> str:
    """Like `run`, but also return all that the command has printed."""
    print(f"$ {command}", flush=True)
    result = subprocess.run(
        ["bash", "-c", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    print(result.stdout, end="", flush=True)
    if result.returncode:
        raise TourError(f"this command failed: {command}")
    return result.stdout


def output(*words: str, stdin: str = "") -> str:
    """Run a program without showing it, and return its output."""
    result = subprocess.run(words, input=stdin or None, capture_output=True, text=True, check=False)
    if result.returncode:
        raise TourError(f"`{' '.join(words)}` failed: {result.stderr.strip()}")
    return result.stdout


def get(*words: str) -> list[dict[str, Any]]:
    """Return the objects that `kubectl get` finds."""
    found = json.loads(output("kubectl", "get", *words, "--ignore-not-found", "-o", "json") or '{"items": []}')
    return found.get("items", [found])
