"""Keeps two harmless errors of gRPC's poller out of a program's log.

All event loops of a process share that poller, and whichever wakes first hands each event to its loop. asyncio logs a
traceback if another loop was quicker, or if the event is for a cancelled call whose loop has since closed
(https://github.com/grpc/grpc/issues/25364). Neither affects a running call.
"""

import logging

POLLER = "PollerCompletionQueue"
"""The class that asyncio and uvloop both name when its callback fails."""


def hide_harmless_poller_errors() -> None:
    """Filter those errors from asyncio's logger. Repeated calls have no further effect."""
    logging.getLogger("asyncio").addFilter(_is_relevant)


def _is_relevant(record: logging.LogRecord) -> bool:
    if not record.exc_info or POLLER not in record.getMessage():
        return True
    error = record.exc_info[1]
    is_for_closed_loop = isinstance(error, RuntimeError) and str(error) == "Event loop is closed"
    return not (is_for_closed_loop or isinstance(error, BlockingIOError))
