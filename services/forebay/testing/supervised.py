"""Runs the `forebay` command until its standard input closes, so that it cannot outlive a test run that was killed."""

import os
import threading

from forebay.cli.main import app
from forebay.common.termination import exit_now


def _exit_at_end_of_input() -> None:
    os.read(0, 1)
    exit_now(1)  # It also stops an embedded Valkey.


if __name__ == "__main__":
    threading.Thread(target=_exit_at_end_of_input, daemon=True).start()
    app()
