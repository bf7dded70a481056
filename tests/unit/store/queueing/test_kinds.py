"""A queue's settings select the rules of its kind."""

from dataclasses import replace

import pytest

from forebay.store.queueing import kinds
from forebay.store.queueing.spec import QueueSpec


@pytest.mark.parametrize(
    ("changes", "rules"),
    [
        ({}, kinds.STORE_QUEUE),
        ({"always_persistent": True}, kinds.STORE_QUEUE),
        ({"declared": True}, kinds.CLASSIC),
        ({"declared": True, "always_persistent": True}, kinds.QUORUM),
        ({"declared": True, "keeps_former_rules": True}, kinds.FORMER_CLASSIC),
        ({"declared": True, "keeps_former_rules": True, "always_persistent": True}, kinds.FORMER_QUORUM),
    ],
)
def test_changed_spec_has_the_rules_of_its_kind(changes, rules):
    assert replace(QueueSpec("jobs", "id"), **changes).rules is rules
