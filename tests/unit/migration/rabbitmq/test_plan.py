"""What the plan says about a queue."""

import pytest

from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.management import SourceQueue


@pytest.mark.parametrize(("overflow", "is_named"), [(None, True), ("drop-head", True), ("reject-publish", False)])
def test_a_length_limit_that_drops_messages_is_named(overflow, is_named):
    policy = {"max-length": 5} | ({"overflow": overflow} if overflow else {})
    queue = SourceQueue(name="orders", vhost="/", effective_policy_definition=policy)
    assert ("push out" in plan.notice(queue)) == is_named
