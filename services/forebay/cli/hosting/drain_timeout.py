"""Exits the process when a service does not shut down in time."""

import os
import sys
from collections.abc import Coroutine
from typing import Any

from forebay.cli.errors import report_error
from forebay.common.errors import DrainTimeoutError


async def exit_on_drain_timeout(work: Coroutine[Any, Any, None]) -> None:
    """Run services, and exit the process immediately if one does not drain in time.

    Otherwise a hung thread, such as one blocked on an unresponsive disk, would keep the interpreter from exiting.
    """
    try:
        await work
    except DrainTimeoutError as error:
        status = report_error(error)
        sys.stdout.flush()
        os._exit(status)
