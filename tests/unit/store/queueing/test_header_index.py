"""A headers exchange finds the bindings that a plain scan finds, in the same order, without visiting the others."""

import json
import random
import sys
import tracemalloc

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.fields import Reader, header_text, long_string, short_string
from forebay.store.amqp_codec.properties import Properties
from forebay.store.broker.exchanges import _size
from forebay.store.queueing.publishing.exchange_types import MATCH_MODES, TYPES, Binding, ExchangeSpec
from forebay.store.queueing.publishing.header_index import HeaderIndex
from support.store.header_bindings import SHAPES

NAMES = ("a", "b", "c", "x-d")
ONE, ONE_AS_FLOAT = b"I\0\0\0\1", b"f\x3f\x80\0\0"
FIELDS = [
    *(b"V", b"t\0", b"t\1", b"b\0", ONE, ONE_AS_FLOAT, b"f\x7f\xc0\0\0"),
    *(b"S" + long_string(text) for text in (b"", b"1", b"true", b"null", b"[1]")),
    *(b"A" + long_string(items) for items in (b"", ONE, ONE_AS_FLOAT, b"t\1")),
    *(b"F" + long_string(entries) for entries in (b"", b"\1k" + ONE, b"\1k" + ONE + b"\1mV", b"\1mV\1k" + ONE)),
]
"""Encoded AMQP values, of which many are equal in Python or as text. One is NaN."""


def value_of(field):
    return Reader(field).value(0)


def headers_matcher(configured=()):
    return TYPES["headers"](ExchangeSpec("x", "headers"), configured)


def passes(binding, message, *, as_text):
    arguments = json.loads(binding.arguments)
    mode = arguments.pop("x-match", "all")
    headers = message.headers if as_text else Properties.decode(message.amqp_properties).headers()

    def is_met(value, wanted):
        if as_text:
            return value == header_text(wanted)
        return value == wanted and isinstance(value, bool) == isinstance(wanted, bool)

    return (any if mode.startswith("any") else all)(
        name in headers and (wanted is None or is_met(headers[name], wanted))
        for name, wanted in arguments.items()
        if mode.endswith("with-x") or not name.startswith("x-")
    )


@pytest.mark.quick("9", "25")
@pytest.mark.parametrize("seed", range(30))
def test_matches_equal_those_of_a_scan(seed):
    source = random.Random(seed)
    fields = source.sample(FIELDS, source.randint(2, 8))

    def random_fields():
        return {name: source.choice(fields) for name in source.sample(NAMES, source.randint(0, len(NAMES)))}

    bindings, configured = [], set()
    matcher = headers_matcher(configured)
    for number in range(150):
        if bindings and source.random() < 0.3:
            matcher.remove(removed := bindings.pop(source.randrange(len(bindings))))
            configured.discard(removed)
        else:
            mode = source.choice([{}, *({"x-match": mode} for mode in MATCH_MODES)])
            arguments = {name: value_of(field) for name, field in random_fields().items()} | mode
            bindings.append(Binding("x", f"q{number}", arguments=json.dumps(arguments)))
            matcher.add(bindings[-1])
        if bindings and seed % 2:
            configured ^= {source.choice(bindings)}
        headers = random_fields()
        message = pb.Message(headers={name: header_text(value_of(field)) for name, field in headers.items()})
        if is_amqp := source.random() < 0.6:
            table = long_string(b"".join(short_string(name) + field for name, field in headers.items()))
            message.amqp_properties = Properties(headers=table).encode()
        expected = [each for each in bindings if passes(each, message, as_text=not is_amqp or each in configured)]
        assert matcher.match("", message, empty_is_word=False) == expected
    for binding in bindings:
        matcher.remove(binding)
    index = matcher._index
    assert index._root.children == index._root.ends == index._order == {}


@pytest.mark.quick("names")
@pytest.mark.parametrize("shape", SHAPES)
def test_work_does_not_grow_with_the_bindings_that_do_not_match(shape):
    def lines_run(size):
        def trace(*_):
            nonlocal lines
            lines += 1
            return trace

        matcher, lines, previous = headers_matcher(), 0, sys.gettrace()
        for number in range(size):
            matcher.add(Binding("x", str(number), arguments=json.dumps(SHAPES[shape].arguments(number))))
        message = pb.Message(headers=SHAPES[shape].headers(7))
        sys.settrace(trace)
        try:
            found = matcher.match("", message, empty_is_word=False)
        finally:
            sys.settrace(previous)
        assert [binding.destination for binding in found] == ["7"]
        return lines

    assert lines_run(1000) == lines_run(10)


@pytest.mark.quick("1-any")
@pytest.mark.parametrize("mode", ["all", "any"])
@pytest.mark.parametrize("conditions", [1, 2, 50])
def test_memory_budget_covers_the_index(mode, conditions):
    arguments = [
        json.dumps({f"h{at}": number for at in range(conditions)} | {"x-match": mode}) for number in range(100)
    ]
    bindings, index = [Binding("x", "q", arguments=each) for each in arguments], HeaderIndex()
    tracemalloc.start()
    try:
        for binding in bindings:
            index.add(binding, binding.arguments)
        used = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert used < sum(map(_size, bindings))
