"""Runs a Spark job, and exits as soon as standard input is closed.

`forebay up` starts jobs this way, so that they do not keep running if it is killed.
"""

import os
import sys
from threading import Thread

from forebay_spark.__main__ import FAILED, main


def exit_with_parent() -> None:
    """Block until standard input is closed, and then exit the process immediately.

    This is safe because jobs tolerate being killed. Spark's JVM then exits too.
    """
    while os.read(sys.stdin.fileno(), 1):
        pass
    os._exit(FAILED)


if __name__ == "__main__":
    Thread(target=exit_with_parent, daemon=True).start()
    sys.exit(main(sys.argv[1:]))
