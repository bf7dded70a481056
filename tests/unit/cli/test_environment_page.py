"""The manual's list of environment variables."""

import re

from support.common.environment import CHECKOUT

VARIABLE = re.compile(r"FOREBAY_[A-Z0-9_]+")
REFERENCE = CHECKOUT / "docs" / "reference"


def test_page_lists_the_variable_of_every_option():
    listed = set(VARIABLE.findall((REFERENCE / "environment.md").read_text()))
    assert set(VARIABLE.findall((REFERENCE / "cli.md").read_text())) <= listed
