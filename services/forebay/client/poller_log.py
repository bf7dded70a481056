"""Keeps two harmless errors of gRPC's poller out of a program's log.

All event loops of a process share one gRPC poller. The first loop to wake up passes each event to the loop that it
belongs to. asyncio logs a traceback in two cases (https://github.com/grpc/grpc/issues/25364):

- A loop wakes up, but another loop has already taken the event.
- The event belongs to a cancelled call whose loop has since closed.

Neither case affects a running call.
"""

import logging

POLLER = "PollerCompletionQueue"
"""Name of gRPC's poller class, which appears in the log record when its callback fails, in asyncio and in uvloop."""


def hide_harmless_poller_errors() -> None:
    """Keep asyncio from logging the harmless errors of gRPC's poller. Repeated calls have no further effect."""
    logging.getLogger("asyncio").addFilter(_is_relevant)


def _is_relevant(record: logging.LogRecord) -> bool:
    if not record.exc_info or POLLER not in record.getMessage():
        return True
    error = record.exc_info[1]
    is_for_closed_loop = isinstance(error, RuntimeError) and str(error) == "Event loop is closed"
    return not (is_for_closed_loop or isinstance(error, BlockingIOError))
