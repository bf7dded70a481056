import pytest

from forebay.api import ManifestError
from forebay.cli.errors import IncompleteError, InputError, describe_error, report_error
from forebay.common.errors import (
    FieldViolation,
    InvalidArgumentError,
    ResourceExhaustedError,
    SettingsError,
    UnavailableError,
)


@pytest.mark.parametrize(
    ("error", "status", "words"),
    [
        pytest.param(InputError("no such directory", "Name another."), 2, ["no such directory"], id="input"),
        pytest.param(IncompleteError("3 were rejected"), 1, ["3 were rejected"], id="undone"),
        pytest.param(ManifestError(["a.yaml:3: wrong"]), 1, ["a.yaml:3: wrong"], id="manifest"),
        pytest.param(ManifestError(["a.yaml:3: one", "a.yaml:9: two"]), 1, ["one", "two"], id="manifests"),
        pytest.param(UnavailableError("connection refused"), 3, ["connection refused"], id="away"),
        pytest.param(
            InvalidArgumentError("bad", violations=[FieldViolation("interval", "too short")]),
            1,
            ["bad", "interval: too short"],
            id="fields",
        ),
        pytest.param(SettingsError("the data directory is in use"), 1, ["the data directory is in use"], id="settings"),
        pytest.param(FileNotFoundError(2, "No such file", "x.article"), 1, ["x.article: No such file"], id="file"),
        pytest.param(OSError("no more"), 1, ["no more"], id="system"),
        pytest.param(UnicodeEncodeError("utf-8", "o.\udcff", 2, 3, ""), 2, ["not valid UTF-8", "0xff"], id="argument"),
        pytest.param(UnicodeEncodeError("ascii", "é", 0, 1, ""), 1, ["unexpected"], id="other-encoding"),
    ],
)
def test_each_error_type_maps_to_an_exit_status_and_message(error, status, words):
    failure = describe_error(error)
    assert failure.status == status
    assert all(word in failure.message for word in words)


def test_error_remedy_includes_the_retry_after_delay():
    assert describe_error(ResourceExhaustedError("full", retry_after=5)).remedy == "Try again in 5 s."


def test_unexpected_error_is_printed_without_a_traceback(capsys, monkeypatch):
    monkeypatch.delenv("FOREBAY_TRACEBACK", raising=False)
    assert report_error(KeyError("x")) == 1
    printed = capsys.readouterr().err
    assert printed.startswith("Error: unexpected KeyError: 'x'")
    assert "FOREBAY_TRACEBACK=1" in printed


def test_forebay_traceback_variable_reraises_unexpected_errors(monkeypatch):
    monkeypatch.setenv("FOREBAY_TRACEBACK", "1")
    with pytest.raises(KeyError):
        report_error(KeyError("x"))


def test_unexpected_error_in_a_mixed_installation_is_not_called_a_bug(capsys, monkeypatch):
    monkeypatch.delenv("FOREBAY_TRACEBACK", raising=False)
    monkeypatch.delattr("forebay.__version__")
    assert report_error(AttributeError("x")) == 1
    assert "forebay-client" in capsys.readouterr().err
