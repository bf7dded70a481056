"""The marker `slow_except`."""

import pytest


@pytest.mark.slow_except("a-1")
@pytest.mark.parametrize("number", [1, 2])
@pytest.mark.parametrize("letter", ["a", "b"])
def test_only_the_named_case_is_quick(request, letter, number):
    assert (request.node.get_closest_marker("slow") is None) == ((letter, number) == ("a", 1))
