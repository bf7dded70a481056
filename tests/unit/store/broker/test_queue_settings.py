"""A queue setting means the same in a declaration, a StoreQueue and an import."""

import json
from dataclasses import replace

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from forebay.api import setting_values as values
from forebay.api.manifests import read_object
from forebay.api.queue_settings import BY_ARGUMENT, IMMUTABLE, SETTINGS, complete, to_fields
from forebay.api.v1alpha1 import StoreQueueSpec
from forebay.common.errors import FailedPreconditionError, InvalidArgumentError
from forebay.common.qualified_names import qualify
from forebay.migration.rabbitmq.convert import convert_definitions
from forebay.migration.rabbitmq.resources import Subject
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.arguments import check_fits_resource, declared_spec
from forebay.store.configuration import queue_spec
from support.common.manifests import storequeue

IDENTITY = {"storeRef", "queueName", "virtualHost"}


def accepted(value):
    match value:
        case values.Boolean():
            return st.booleans()
        case values.Choice():
            return st.sampled_from(list(value.by_argument))
        case values.Name():
            return st.just("amq.topic") | st.text("a.*# :é", max_size=6)
        case values.OrderingKey():
            return st.sampled_from(["address", "header:account", "header:a:b"])
        case values.Redeliveries():
            return st.integers(-1, value.high - 1)
        case values.Limit():
            return st.integers(value.low, values.MAX_INTEGER)
    return st.integers(value.low, value.high)


@st.composite
def valid_arguments(draw):
    found = draw(st.fixed_dictionaries({}, optional={name: accepted(row.value) for name, row in BY_ARGUMENT.items()}))
    found.pop("x-expires", None)  # An import leaves such a queue to its application.
    if "x-dead-letter-exchange" not in found:
        found.pop("x-dead-letter-routing-key", None)
    if found.get("x-max-priority"):
        found.pop("x-ordering-key", None)
    delays = [name for name in BY_ARGUMENT if name.endswith("redelivery-delay") and name in found]
    return found | dict(zip(delays, sorted(map(found.get, delays)), strict=True))


def declaration(arguments, name="orders"):
    return pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments))


def resource(**spec):
    return queue_spec(read_object(storequeue("orders", **spec)).resource)


@pytest.mark.slow
@given(valid_arguments(), st.sampled_from(["/", "eu"]))
@example({"x-queue-type": "quorum", "x-max-length": 0, "x-max-length-bytes": 500, "x-requeue-delay": 5}, "/")
@example({"x-overflow": "reject-publish-dlx"}, "/")
@example({"x-max-length": 10**12 + 1}, "/")
@example({"x-max-length-bytes": values.MAX_INTEGER}, "/")
def test_import_has_the_settings_of_the_declaration_and_accepts_it(arguments, host):
    export = json.dumps({"queues": [{"name": "orders", "vhost": host, "arguments": arguments}]})
    manifest = convert_definitions(export, "main", protect=True).manifests[Subject("queue", "orders", host)]
    imported = queue_spec(read_object(manifest).resource)
    declared = declaration(arguments, qualify(host, "orders"))
    check_fits_resource(declared, imported)
    as_declared = replace(imported, resource_name="", declared=True)
    expected = replace(declared_spec(declared, imported.uid), stated=imported.stated)
    if not arguments.keys() & {"x-max-length", "x-max-length-bytes", "x-overflow"}:  # It has no effect then.
        expected = replace(expected, overflow="reject-publish")
    assert as_declared == expected


def test_table_has_every_field_of_the_model():
    others = IDENTITY | {"bindings", "mqttTopics", "exchangeBindings"}
    assert {row.field.split(".")[0] for row in SETTINGS} == {
        each.alias for each in StoreQueueSpec.model_fields.values()
    } - others
    assert {row.field for row in IMMUTABLE} == {rule.field for rule in StoreQueueSpec.transitions} - IDENTITY


@pytest.mark.parametrize(
    "row", [row for row in SETTINGS if isinstance(row.value, values.Count)], ids=lambda row: row.field
)
def test_model_has_the_range_of_the_table(row):
    def is_kept(number):
        queue = read_object(storequeue(**to_fields(complete({row.attribute: number})))).resource
        return queue is not None and getattr(queue_spec(queue), row.attribute) == number

    assert is_kept(row.value.low)
    assert is_kept(row.value.high)
    assert not is_kept(row.value.high + 1)
    assert not is_kept(row.value.low - 1 or -1)


@pytest.mark.parametrize(
    "arguments",
    [
        {"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "rejects"},
        {"x-overflow": "reject-publish-dlx"},
    ],
)
def test_declaration_may_state_part_of_a_resource(arguments):
    spec = resource(deadLetter={"address": "rejects"}, overflow="RejectPublishDeadLetter", deliveryLimit=3)
    check_fits_resource(declaration(arguments), spec)
    with pytest.raises(FailedPreconditionError, match=r"x-delivery-limit.*it has 2, not 3"):
        check_fits_resource(declaration(arguments | {"x-delivery-limit": 3}), spec)


def test_quorum_declaration_of_a_resource_that_is_not_durable_is_refused():
    with pytest.raises(FailedPreconditionError, match="durable"):
        check_fits_resource(declaration({"x-queue-type": "quorum"}), resource(durable=False))


@pytest.mark.parametrize(
    "arguments",
    [
        *({name: []} for name in BY_ARGUMENT),
        {"x-max-length": True},
        {"x-queue-type": "stream"},
        *({"x-ordering-key": key} for key in ("", "account", "header:", "header:a b", "address\n")),
        {"x-deduplication-window": 0},
        {"x-dead-letter-routing-key": "alone"},
        {"x-forebay-redelivery-delay": 20, "x-forebay-max-redelivery-delay": 10},
    ],
)
def test_invalid_argument_is_named(arguments):
    with pytest.raises(InvalidArgumentError, match=f"^{next(iter(arguments))} is .*: use "):
        declared_spec(declaration(arguments), "uid")
