"""Secrets among the manifests."""

import pytest

from forebay.api.errors import SecretError
from forebay.api.secrets import is_secret, read_secret

SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "redis"}}


def test_secret_data_and_string_data_are_merged():
    more = {"type": "Opaque", "data": {"a": "aHVudGVyMg==", "b": "eA=="}, "stringData": {"b": "y"}}
    assert read_secret(SECRET | more) == ("default/redis", {"a": "hunter2", "b": "y"})


def test_secret_name_is_qualified_by_its_namespace():
    assert read_secret(SECRET | {"metadata": {"name": "redis", "namespace": "news"}}) == ("news/redis", {})


@pytest.mark.parametrize(
    "value", [None, [], {"apiVersion": "v2", "kind": "Secret"}, {"apiVersion": "v1", "kind": "Pod"}]
)
def test_other_manifests_are_not_recognized_as_secrets(value):
    assert not is_secret(value)


@pytest.mark.parametrize(
    ("more", "problem"),
    [
        ({"metadata": {}}, "Secret: metadata.name is required; add it"),
        ({"metadata": 5}, "Secret: metadata.name is required; add it"),
        ({"metadata": {"name": "a", "namespace": 5}}, "Secret/a: metadata.namespace is not a string"),
        ({"stringdata": {}}, "Secret/redis: stringdata is an unknown field; expected one of apiVersion, data"),
        ({"data": {"a": "hunter2!"}}, "Secret/redis: data.a is not base64; put plain text in stringData"),
        (
            {"stringData": {"a": 5}},
            "Secret/redis: stringData is not a map of strings; quote each value",
        ),
        ({"data": ["hunter2"]}, "Secret/redis: data is not a map of strings"),
    ],
)
def test_invalid_secret_is_rejected_without_revealing_its_values(more, problem):
    with pytest.raises(SecretError) as caught:
        read_secret(SECRET | more)
    assert str(caught.value).startswith(problem)
    assert "hunter2" not in str(caught.value)
    assert caught.value.__cause__ is None
