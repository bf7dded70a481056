"""Which policy applies to a queue, and how its settings merge with the queue's own."""

import json

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.common.errors import FieldError
from forebay.common.qualified_names import qualify
from forebay.lifecycle.children import read_child
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.arguments import check_fits_resource, declared_spec
from forebay.store.configuration import queue_spec
from forebay.store.policies.matching import Policy
from forebay.store.policies.policy_set import PolicySet

STORE = ("Store", "default", "main")
QUORUM = {"x-queue-type": "quorum"}
LIMIT, OPERATOR = {"maxLength": 5}, {"operator": True}
DROP, REJECT = {"overflow": "DropHead"}, {"overflow": "RejectPublish"}


def policy(name="p", pattern="", **spec):
    return Policy.of(read_child(STORE, "StorePolicy", name, {"pattern": pattern, **spec}))


def declaration(arguments=None, name="jobs"):
    return pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments or {}))


def declared(arguments=None, name="jobs"):
    return declared_spec(declaration(arguments, name), "id")


def resource(**spec):
    return queue_spec(read_child(STORE, "StoreQueue", "jobs", spec))


def described(policies, queue):
    return {each.name: (each.value, each.source) for each in policies.describe_queue(queue)}


def test_only_the_applicable_policy_with_the_highest_priority_counts():
    policies = PolicySet(
        [
            policy("low", ttl="1s"),
            policy("b", "ob", priority=1, maxLength=2),
            policy("a", "^j", priority=1, maxLength=1),
            policy("other-host", priority=2, virtualHost="other"),
            policy("other-type", priority=2, applyTo="QuorumQueues"),
            policy("exchanges", priority=2, applyTo="Exchanges"),
            policy("excluded", priority=2, exclude="s$"),
        ]
    )
    assert described(policies, declared()) == {"maxLength": ("1", "policy a")}


def test_lowest_limit_applies_and_other_arguments_win():
    ordinary = policy(maxLength=5, ttl="9s", expires="1h", deadLetter={"exchange": "theirs", "address": "key"})
    policies = PolicySet([ordinary, policy("cap", operator=True, maxLength=7, ttl="2s")])
    queue = declared({"x-max-length": 6, "x-message-ttl": 3000, "x-expires": 1000, "x-dead-letter-exchange": ""})
    assert described(policies, queue) == {
        "ttl": ("2s", "operator policy cap"),
        "expires": ("1s", "argument"),
        "maxLength": ("5", "policy p"),
        "deadLetter.exchange": ('""', "argument"),
        "deadLetter.address": ("key", "policy p"),
    }
    assert PolicySet().apply(policies.apply(queue)) == queue


@pytest.mark.parametrize(("kind", "overflow"), [({}, "drop-head"), (QUORUM, "reject-publish")])
def test_overflow_of_a_policy_wins_only_in_a_quorum_queue(kind, overflow):
    queue = declared(kind | {"x-overflow": "drop-head"})
    assert PolicySet([policy(overflow="RejectPublish")]).apply(queue).overflow == overflow


def test_settings_that_depend_on_each_other_may_come_from_different_sources():
    queue = declared({"x-overflow": "reject-publish-dlx"}, "shop::jobs")
    applied = PolicySet([policy(virtualHost="shop", deadLetter={"exchange": "dead"})]).apply(queue)
    assert (applied.overflow, applied.dead_letter_exchange) == ("reject-publish-dead-letter", "shop::dead")
    assert not PolicySet([policy(deadLetterKey="key")]).apply(declared()).has_dead_letter_target


@pytest.mark.parametrize(
    ("arguments", "spec", "limit"),
    [
        ({}, {}, 0),
        (QUORUM, {}, 21),
        (QUORUM, {"deliveryLimit": 50}, 50),
        (QUORUM, {"deliveryLimit": 0}, 0),
        (QUORUM | {"x-delivery-limit": -1}, {}, 0),
        (QUORUM | {"x-delivery-limit": -1}, {"deliveryLimit": 3}, 3),
    ],
)
def test_default_applies_only_without_another_source(arguments, spec, limit):
    store = StoreSpec.model_validate({"queueDefaults": {"quorumDeliveryLimit": 21}})
    assert PolicySet([policy(**spec)], store).apply(declared(arguments)).delivery_limit == limit


def test_defaults_of_a_virtual_host_apply_only_there_and_precede_those_of_the_store():
    shop = {"name": "shop", "queueDefaults": {"quorumDeliveryLimit": 3, "quorumPriorities": True}}
    spec = {"queueDefaults": {"quorumDeliveryLimit": 21, "ackTimeout": "1s"}}
    policies = PolicySet([], StoreSpec.model_validate(spec | {"virtualHosts": [shop]}))
    for name, limit, has_priorities in ((qualify("shop", "jobs"), 3, True), ("jobs", 21, False)):
        applied = policies.apply(declared(QUORUM, name=name))
        assert (applied.delivery_limit, applied.ack_timeout_ms) == (limit, 1000)
        assert policies.has_quorum_priorities(name) == has_priorities
    assert not policies.is_like(PolicySet([], StoreSpec.model_validate(spec)))


def test_storequeue_gets_a_policy_and_can_be_declared_with_its_own_values():
    queue = resource(maxLength=9, overflow="DropHead")
    applied = PolicySet([policy(maxLength=5, overflow="RejectPublish", expires="1s")]).apply(queue)
    assert (applied.max_length, applied.overflow, applied.expires_ms) == (5, "reject-publish", 1000)
    check_fits_resource(declaration({"x-max-length": 9}), applied)


@pytest.mark.parametrize(
    ("queue", "specs", "overflow"),
    [
        (resource(maxLength=5), [], "reject-publish"),
        (resource(maxLength=5), [{"ttl": "1s"}], "reject-publish"),
        (resource(), [LIMIT], "reject-publish"),
        (declared(), [LIMIT], "reject-publish"),
        (declared(QUORUM), [LIMIT | OPERATOR], "reject-publish"),
        (declared({"x-max-length": 9}), [], "drop-head"),
        (declared({"x-max-length-bytes": 9}), [LIMIT], "drop-head"),
        (declared({"x-max-length": 9}), [REJECT], "reject-publish"),
        (declared(QUORUM | {"x-overflow": "drop-head"}), [LIMIT], "drop-head"),
        (resource(maxLength=5, **DROP), [], "drop-head"),
        (resource(**DROP), [LIMIT], "drop-head"),
        (resource(maxLength=5), [DROP], "drop-head"),
        (declared(), [LIMIT | DROP, LIMIT | OPERATOR], "drop-head"),
        (resource(**DROP), [REJECT], "reject-publish"),
        (resource(**REJECT), [DROP | OPERATOR], "reject-publish"),
        (declared(), [REJECT, DROP | OPERATOR], "reject-publish"),
        (declared(QUORUM | {"x-overflow": "reject-publish"}), [LIMIT | DROP], "reject-publish"),
    ],
)
def test_full_queue_drops_only_if_that_is_asked_for_and_nothing_refuses(queue, specs, overflow):
    applied = PolicySet(policy(f"p{number}", **spec) for number, spec in enumerate(specs)).apply(queue)
    assert applied.overflow == overflow
    if queue.max_length:
        assert PolicySet().apply(applied) == queue


@pytest.mark.parametrize(
    ("spec", "stores_all", "kind"),
    [
        ({}, True, "ClassicQueues"),
        ({"alwaysPersistent": True}, True, "QuorumQueues"),
        ({"alwaysPersistent": False}, False, "ClassicQueues"),
        ({"durable": False}, False, "ClassicQueues"),
    ],
)
def test_durable_storequeue_stores_every_message_without_becoming_a_quorum_queue(spec, stores_all, kind):
    policies = PolicySet(policy(target.lower(), applyTo=target) for target in ("ClassicQueues", "QuorumQueues"))
    applied = policies.apply(resource(**spec))
    assert (applied.always_persistent, applied.policy, applied.is_quorum) == (
        stores_all,
        kind.lower(),
        kind == "QuorumQueues",
    )


def test_default_delivery_limit_spares_storequeues():
    store = StoreSpec.model_validate({"queueDefaults": {"quorumDeliveryLimit": 21, "ackTimeout": "1s"}})
    applied = PolicySet([], store).apply(resource(alwaysPersistent=True))
    assert (applied.delivery_limit, applied.ack_timeout_ms) == (0, 1000)


def test_storequeue_without_overflow_accepts_a_declaration_with_rabbitmqs_default():
    check_fits_resource(declaration({"x-max-length": 9, "x-overflow": "drop-head"}), resource(maxLength=9))


@pytest.mark.parametrize(("name", "applies"), [("amq.gen-a", True), ("amq.share.a/b", False)])
def test_queues_that_implement_a_protocol_have_no_policy(name, applies):
    assert bool(PolicySet([policy(expires="1s")]).apply(declared(name=name)).delete_after_ms) == applies


@pytest.mark.slow
def test_large_patterns_all_match_and_an_excessive_one_is_refused():
    policies = PolicySet([policy(f"p{number}", f"^{number}-[a-z]{{0,500}}$") for number in range(60)])
    assert [policies.apply(declared(name=f"{number}-a")).policy for number in (0, 31, 59)] == ["p0", "p31", "p59"]
    with pytest.raises(FieldError, match="too complex"):
        policy(pattern=r"\pL{100}")
