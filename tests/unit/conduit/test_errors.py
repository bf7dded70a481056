"""Translation of node errors into service errors."""

import pytest

from forebay.common import errors as runtime
from forebay.conduit.errors import NodeEndedError, translate_errors
from forebay.protocols.conduit import errors as core


@pytest.mark.parametrize(
    ("error", "kind", "reason"),
    [
        pytest.param(core.InvalidUriError("a", "no"), runtime.InvalidArgumentError, "INVALID_URI", id="uri"),
        pytest.param(
            core.SampleTooLargeError(9, 8, "mtu"), runtime.InvalidArgumentError, "SAMPLE_TOO_LARGE", id="sample"
        ),
        pytest.param(core.SettingError("no"), runtime.InvalidArgumentError, "INVALID_ARGUMENT", id="setting"),
        pytest.param(core.UnknownPeerError("no"), runtime.NotFoundError, "NOT_FOUND", id="peer"),
        pytest.param(core.UnknownDeclarationError("no"), runtime.NotFoundError, "NOT_FOUND", id="declaration"),
        pytest.param(core.UnknownPublisherError("no"), runtime.NotFoundError, "NOT_FOUND", id="publisher"),
        pytest.param(core.NotAgreedError("Query", "queries"), runtime.UnimplementedError, "NOT_AGREED", id="extras"),
        pytest.param(core.TooManyQueriesError(3), runtime.ResourceExhaustedError, "TOO_MANY_QUERIES", id="queries"),
        pytest.param(core.WindowFullError(0, 0, 1), runtime.ResourceExhaustedError, "WINDOW_FULL", id="window"),
        pytest.param(NodeEndedError("no"), runtime.UnavailableError, "UNAVAILABLE", id="end"),
    ],
)
def test_core_error_is_translated_to_the_matching_service_error(error, kind, reason):
    with pytest.raises(kind) as raised, translate_errors("field"):
        raise error
    assert raised.value.reason == reason
    assert {violation.field for violation in raised.value.violations} <= {"field"}


def test_unrelated_exception_is_not_translated():
    with pytest.raises(KeyError), translate_errors("field"):
        raise KeyError
