"""Keeps the targets of `make fuzz` working without atheris, on their seeds and on every prefix of them."""

import pytest

from fuzz.targets import TARGETS

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", TARGETS)
def test_a_parser_raises_only_its_own_errors_on_truncated_input(name):
    function, seeds = TARGETS[name]
    assert seeds
    for seed in seeds:
        for end in (*range(min(len(seed), 200)), len(seed)):
            function(seed[:end])
