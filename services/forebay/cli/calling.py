"""Runs a command's asynchronous call to a service in an event loop."""

from collections.abc import Coroutine
from typing import Any

import uvloop

from forebay.runtime import configure_logs


def run_call(command: Coroutine[Any, Any, None]) -> None:
    """Run a client command to completion, logging only warnings and errors."""
    configure_logs("warning")
    uvloop.run(command)
