"""The protocols use queues through `Queue`. Import contracts cannot see an access through an attribute."""

import ast
from pathlib import Path

import pytest

import forebay.store

INTERNALS = {"live", "core", "backing"}


@pytest.mark.quick("amqp")
@pytest.mark.parametrize("package", ["amqp", "mqtt", "management"])
def test_protocol_does_not_reach_into_a_running_queue(package):
    files = list((Path(forebay.store.__file__).parent / package).rglob("*.py"))
    found = [
        f"{path.name}:{node.lineno}"
        for path in files
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Attribute) and node.attr in INTERNALS
    ]
    assert files
    assert not found
