"""What the plan says about a queue."""

import pytest

from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.definitions import Declaration, Definitions
from forebay.migration.rabbitmq.endpoint import FORWARD
from forebay.migration.rabbitmq.management import Retention, SourceQueue
from forebay.migration.rabbitmq.refusals import first_refusal


@pytest.mark.parametrize(
    ("source", "target", "remedy"),
    [
        (Retention(), Retention(), ""),
        (Retention(5), Retention(5), ""),
        (Retention(5, 5), Retention(), ""),
        (Retention(), Retention(5, dead_letters=True), ""),
        (Retention(), Retention(0), "raise or remove its TTL"),
        (Retention(6), Retention(5), "raise or remove its TTL"),
        (Retention(5, dead_letters=True), Retention(5), "give it a dead-letter exchange"),
        (Retention(), Retention(None, 5), "raise or remove its setting expires"),
    ],
)
def test_queue_stays_if_its_target_would_delete_messages_sooner(source, target, remedy):
    assert plan.earlier_loss(source, target, FORWARD).rpartition(": ")[2] == remedy


def test_lowest_limit_of_the_arguments_and_of_all_possible_policies_applies():
    def policy(pattern, priority, definition):
        return {"name": pattern, "pattern": pattern, "priority": priority, "definition": definition}

    policies = [
        policy("jobs", 1, {"max-length": 7, "expires": 9}),
        policy("^j", 1, {"max-length": 8}),
        policy(r"\pL", 2, {"message-ttl": 4}),
        policy("^jo", 0, {"max-length": 1}),
        policy("^job", 3, {"max-length": 2, "delivery-limit": 1}),
    ]
    definitions = Definitions.model_validate({"policies": policies})
    queue = SourceQueue(name="jobs", vhost="/", arguments={"x-max-length": 20, "x-expires": 5}).under(definitions)
    assert [queue.setting(key) for key in ("max-length", "message-ttl", "expires")] == [7, 4, 5]


@pytest.mark.parametrize(
    ("arguments", "accepts", "refuses"),
    [
        ({"x-queue-version": 1}, "4.2.9", "4.3.0"),
        ({"x-delayed-retry-min": 1}, "4.2.9", "4.3.0"),
        ({"x-consumer-timeout": 1}, "4.3.1", "4.3.2"),
        ({"x-queue-leader-locator": "balanced"}, "4.0.0", "3.13.7"),
    ],
)
def test_refused_arguments_depend_on_rabbitmqs_version(arguments, accepts, refuses):
    declarations = Declarations(queues=[Declaration(name="jobs", arguments=arguments)])
    found = [first_refusal(declarations, Definitions(rabbit_version=each), (), ()) for each in (accepts, refuses)]
    assert (found[0], next(iter(arguments)) in found[1]) == ("", True)
