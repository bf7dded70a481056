"""Runs an aiohttp application without filling the log when clients send malformed requests.

By default, aiohttp logs a traceback for each request that it cannot parse. See
https://github.com/aio-libs/aiohttp/issues/3287.
"""

import logging
from collections.abc import Callable
from functools import partial
from typing import Any, cast

from aiohttp import web
from aiohttp.http import HttpProcessingError, RawRequestMessage

from forebay.runtime.monitoring.throttled_log import ThrottledLog

CLIENT_ERRORS = (HttpProcessingError, web.RequestPayloadError, ConnectionResetError, UnicodeEncodeError)
"""Exceptions that a malformed HTTP request can cause in aiohttp.

`ConnectionResetError` results from a truncated request body. `UnicodeEncodeError` results when a response quotes a
request header that is not UTF-8.
"""


class HttpRunner(web.AppRunner):
    """An aiohttp application runner that logs little.

    It writes no access log, and reports a malformed request with at most one rate-limited line.
    """

    def __init__(self, application: web.Application, listener: str, shutdown_timeout: float) -> None:
        """Create a runner for an aiohttp application. `listener` is the server's name in log entries."""
        super().__init__(application, access_log=None, logger=_ServerLog(listener), shutdown_timeout=shutdown_timeout)

    async def setup(self) -> None:
        """Set up the aiohttp server.

        It is patched to answer requests whose URL has an invalid host, which aiohttp would otherwise leave unanswered.
        """
        await super().setup()
        server = cast("web.Server", self.server)
        server.request_factory = partial(_create_request, server.request_factory)


class _ServerLog(logging.Logger):
    """A logger for aiohttp that omits the text of a malformed request, which may include a secret."""

    def __init__(self, listener: str) -> None:
        super().__init__("aiohttp.server")
        self.parent = logging.getLogger(self.name)
        self._listener = listener
        self._malformed = ThrottledLog("malformed HTTP request")
        self._total = 0

    def handle(self, record: logging.LogRecord) -> None:
        error = record.exc_info[1] if record.exc_info else None
        if isinstance(error, CLIENT_ERRORS):
            self._total += 1
            self._malformed.warn(listener=self._listener, problem=type(error).__name__, total=self._total)
        else:
            super().handle(record)


def _create_request(create: Callable[..., web.BaseRequest], message: RawRequestMessage, *rest: Any) -> web.BaseRequest:
    try:
        return create(message, *rest)
    except ValueError:
        # The target is a URL with an invalid host. aiohttp would leave the connection open without an answer.
        return create(message._replace(url=message.url.relative()), *rest)
