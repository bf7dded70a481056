import json
import logging
from io import StringIO
from unittest.mock import AsyncMock, Mock

import pytest
from kopf._cogs.clients import api
from kopf._cogs.clients.errors import APIForbiddenError
from kopf._core.reactor import running

from forebay.runtime import configure_logs
from forebay_operator.handlers import watch_settings
from forebay_operator.kopf_logging import RetryLogFilter, quieten_kopf


def record(message):
    return logging.LogRecord("kopf", logging.ERROR, "", 0, message, None, None)


@pytest.mark.parametrize(("attempt", "logged"), [(1, False), (2, False), (3, True), (4, False), (12, True), (24, True)])
def test_request_retries_are_logged_only_when_failures_persist(attempt, logged):
    line = record(f"Request attempt #{attempt} failed; will retry: GET https://k/pods -> TimeoutError()")
    assert RetryLogFilter().filter(line) is logged
    assert line.levelname == "WARNING"


@pytest.mark.parametrize(("attempt", "logged"), [(3, False), (12, True)])
def test_a_forbidden_request_is_logged_only_if_it_outlasts_the_namespace_probe(attempt, logged):
    error = APIForbiddenError({"message": "pods is forbidden"}, status=403, headers={})
    line = record(f"Request attempt #{attempt} failed; will retry: GET https://k/pods -> {error!r}")
    assert RetryLogFilter().filter(line) is logged


@pytest.mark.parametrize("message", ["Request attempt #9 failed; escalating: GET https://k -> x", "anything"])
def test_retry_log_filter_passes_other_records_unchanged(message):
    line = record(message)
    assert RetryLogFilter().filter(line)
    assert line.levelname == "ERROR"


@pytest.fixture
def lines():
    """Provide a function that returns the parsed log lines."""
    stream = StringIO()
    configure_logs("info", "json", stream)
    quieten_kopf()
    return lambda: [json.loads(line) for line in stream.getvalue().splitlines()]


def test_kopf_warning_about_os_signals_is_suppressed(lines):
    running.logger.warning("OS signals are ignored: not in the main thread.")
    assert lines() == []


async def test_repeated_kopf_request_failures_produce_one_warning(lines, monkeypatch):
    monkeypatch.setattr(api, "asyncio", AsyncMock())  # no pause between the attempts
    fake_context = Mock()
    fake_context.session.request = AsyncMock(side_effect=[*[TimeoutError] * 4, LookupError])
    with pytest.raises(LookupError):
        await api.request(
            "get", "https://k/pods", settings=watch_settings(), context=fake_context, logger=logging.getLogger("kopf")
        )
    assert [line["level"] for line in lines()] == ["warning"]
