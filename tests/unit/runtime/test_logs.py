import io
import json
import logging

import pytest
import structlog
from structlog.contextvars import bound_contextvars

from forebay.common.errors import SettingsError
from forebay.runtime import Secret, configure_logs
from forebay.runtime.monitoring.logs import log_debug, process_level
from forebay.runtime.monitoring.throttled_log import ThrottledLog


@pytest.fixture
def stream():
    return io.StringIO()


@pytest.fixture
def logged(stream):
    """Return a function that returns the log entries so far."""
    configure_logs("info", "json", stream)
    return lambda: [json.loads(line) for line in stream.getvalue().splitlines()]


def test_log_entry_is_one_json_object_with_time_level_and_logger(logged):
    structlog.stdlib.get_logger("forebay.x").info("ready", port=1)
    [entry] = logged()
    assert entry.pop("time").endswith("Z")
    assert entry == {"event": "ready", "level": "info", "logger": "forebay.x", "port": 1}


def test_standard_library_log_records_use_the_same_json_format(logged):
    logging.getLogger("redis").warning("lost %s", "connection", extra={"attempt": 2})
    [entry] = logged()
    assert (entry["event"], entry["level"], entry["logger"]) == ("lost connection", "warning", "redis")
    assert entry["attempt"] == 2


def test_bound_context_variables_appear_in_every_log_entry(logged):
    with bound_contextvars(request_id="abc"):
        structlog.stdlib.get_logger("a").info("ours")
        logging.getLogger("b").info("theirs")
    assert [entry["request_id"] for entry in logged()] == ["abc", "abc"]


def test_entries_below_the_log_level_are_dropped(logged):
    structlog.stdlib.get_logger("a").debug("detail")
    logging.getLogger("b").debug("detail")
    assert logged() == []


@pytest.mark.parametrize(
    "values",
    [
        pytest.param({"value": Secret("hunter2")}, id="secret"),
        pytest.param({"password": "hunter2"}, id="by-name"),
        pytest.param({"Authorization": "Bearer hunter2"}, id="by-name-whatever-case"),
        pytest.param({"url": "redis://user:hunter2@host:6379/0"}, id="url"),
        pytest.param({"text": "cannot reach rediss://:hunter2@host now"}, id="url-inside-text"),
        pytest.param({"spec": {"auth": {"password": "hunter2"}}}, id="nested"),
        pytest.param({"all": [Secret("hunter2"), ("redis://:hunter2@h",)]}, id="in-lists"),
    ],
)
def test_secrets_in_log_fields_are_redacted(logged, values):
    structlog.stdlib.get_logger("a").info("configured", **values)
    text = json.dumps(logged())
    assert "hunter2" not in text
    assert "***" in text


def test_secrets_in_logged_tracebacks_are_redacted(logged):
    try:
        raise ConnectionError("redis://user:hunter2@host refused")
    except ConnectionError:
        structlog.stdlib.get_logger("a").exception("spill away")
    [entry] = logged()
    assert "redis://***@host refused" in entry["exception"]
    assert "hunter2" not in json.dumps(entry)


def test_non_serializable_log_value_is_written_as_text(logged):
    structlog.stdlib.get_logger("a").info("x", where=object)
    assert logged()[0]["where"] == "<class 'object'>"


def test_console_log_format_is_plain_text_and_redacted(stream):
    configure_logs("info", "console", stream)
    structlog.stdlib.get_logger("a").info("hello", password="hunter2")
    assert "hello" in stream.getvalue()
    assert "hunter2" not in stream.getvalue()
    assert not stream.getvalue().startswith("{")


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("", ["forebay.x warning", "forebay_operator.x warning", "library warning"]),
        ("error", []),
        ("DEBUG", ["forebay.x debug", "forebay_operator.x debug", "library info"]),
    ],
)
def test_variable_sets_the_level_but_never_that_of_libraries_to_debug(monkeypatch, stream, value, expected):
    monkeypatch.setenv("FOREBAY_LOG_LEVEL", value)
    configure_logs("warning", "json", stream)
    lowest = {}
    for name in ("forebay.x", "forebay_operator.x", "library"):
        for level in ("debug", "info", "warning"):
            getattr(logging.getLogger(name), level)("something")
    for entry in map(json.loads, stream.getvalue().splitlines()):
        lowest.setdefault(entry["logger"], f"{entry['logger']} {entry['level']}")
    assert list(lowest.values()) == expected


def test_unknown_level_is_refused_with_the_choices(monkeypatch):
    monkeypatch.setenv("FOREBAY_LOG_LEVEL", "verbose")
    with pytest.raises(SettingsError, match="FOREBAY_LOG_LEVEL is 'verbose': use one of debug, info, warning, error"):
        configure_logs()


def test_services_of_a_process_share_the_most_detailed_level(logged):
    process_level.state("quiet", "error")
    process_level.state("examined", "debug")
    log_debug("shown")
    process_level.state("examined", None)
    structlog.stdlib.get_logger("forebay.x").warning("hidden")
    process_level.state("quiet", None)
    log_debug("hidden")
    structlog.stdlib.get_logger("forebay.x").info("shown again")
    assert [entry["event"] for entry in logged()] == ["shown", "shown again"]


def test_debug_level_shows_the_warnings_beyond_a_rate_limit(logged):
    throttled = ThrottledLog("call refused", lambda: 0.0)
    process_level.state("examined", "debug")
    for _ in range(2):
        throttled.warn(password="hunter2")
    process_level.state("examined", None)
    assert [(entry["level"], entry["password"] == "hunter2") for entry in logged()] == [
        ("warning", False),
        ("debug", False),
    ]
