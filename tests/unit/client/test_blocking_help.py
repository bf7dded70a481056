"""`help()` describes a blocking method as it behaves, and not as its asyncio counterpart does."""

import ast
import inspect
import pydoc
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import get_type_hints

import pytest

from forebay.client import sync
from forebay.client.conduitservice import Attachment, Publisher
from forebay.client.sync import SyncAnnouncerClient, SyncAttachment, SyncPublisher, SyncThread
from forebay.pb.announcer.v1.announcer_pb2 import Swarm

ASYNCIO_TERMS = re.compile(r"\bawait(ing)?\b|asyncio\.|async (for|with)|[Ff]uture|AsyncIterator|`drain`|`read`")


@pytest.mark.parametrize("name", sync.__all__)
def test_help_of_a_blocking_method_has_no_term_of_asyncio(name):
    methods = inspect.getmembers(getattr(sync, name), inspect.isfunction)
    texts = [pydoc.plaintext.document(method) for key, method in methods if not key.startswith("_")]
    assert texts
    assert [text for text in texts if ASYNCIO_TERMS.search(text)] == []


@pytest.mark.parametrize("name", sync.__all__)
def test_method_that_differs_from_its_asyncio_docstring_has_an_attribute_docstring(name):
    """An editor cannot see `__doc__`. It shows the attribute's docstring, and that of the asyncio method."""
    cls = getattr(sync, name)
    statements = ast.parse(inspect.getsource(cls)).body[0].body
    for statement, following in pairwise([*statements, None]):
        if isinstance(statement, ast.Assign) and not isinstance(following, ast.Expr):
            method = statement.targets[0].id
            assert not ASYNCIO_TERMS.search(inspect.unwrap(getattr(cls, method)).__doc__ or ""), method


@pytest.mark.parametrize(
    ("method", "result"),
    [
        (SyncThread.send_confirmed, None),
        (SyncAttachment.publisher, SyncPublisher),
        (SyncAnnouncerClient.swarms, Iterator[Swarm]),
        (SyncPublisher.deliver, int),
    ],
)
def test_blocking_method_has_its_own_result_type(method, result):
    assert inspect.signature(method).return_annotation == result
    assert get_type_hints(method)["return"] == (result or type(None))


@pytest.mark.parametrize(
    ("blocking", "original"),
    [(SyncPublisher.deliver, Publisher.deliver), (SyncAttachment.publisher, Attachment.publisher)],
)
def test_blocking_method_has_and_explains_the_parameters_of_the_asyncio_one(blocking, original):
    parameters = inspect.signature(blocking).parameters
    assert parameters == inspect.signature(original).parameters
    assert [name for name in parameters if f"\n    {name}: " not in blocking.__doc__] == ["self"]


def test_help_of_send_says_that_it_waits_and_names_its_own_errors():
    assert SyncThread.send.__doc__.startswith("Wait while a recipient is full")
    assert re.findall(r"(?m)^\w+:$", SyncThread.send.__doc__) == ["Args:", "Returns:", "Raises:"]
    assert "DeadlineExceededError" in SyncThread.send.__doc__
    assert "Returns:" not in SyncThread.send_confirmed.__doc__
