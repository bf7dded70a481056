"""Runs a job until its standard input closes, so that it does not outlive a `forebay up` that was killed."""

import os
import sys
from threading import Thread

from forebay_spark.__main__ import FAILED, main


def exit_with_parent() -> None:
    """Wait for the end of standard input, and exit at once. Jobs tolerate that, and the JVM follows."""
    while os.read(sys.stdin.fileno(), 1):
        pass
    os._exit(FAILED)


if __name__ == "__main__":
    Thread(target=exit_with_parent, daemon=True).start()
    sys.exit(main(sys.argv[1:]))
