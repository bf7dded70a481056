"""A selector without a condition would match every message, so it cannot be created."""

import pytest

from forebay.client import Selector
from forebay.common.errors import ArgumentError


@pytest.mark.parametrize("fields", [{}, {"message_id": []}, {"position": []}, {"headers": {}}, {"error": ""}], ids=str)
def test_empty_selector_is_refused(fields):
    with pytest.raises(ArgumentError, match="is empty"):
        Selector(**fields)
