import base64
import json
import zlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.common.errors import FieldError, InvalidArgumentError
from forebay.runtime import ConfigDocument, Secret
from forebay.runtime.config import document as documents

TEXTS = st.text(st.characters(exclude_categories=["Cs"]), max_size=8)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=5,
)
DOCUMENTS = st.builds(
    ConfigDocument,
    st.integers(1, 2**63),
    st.lists(st.dictionaries(TEXTS, VALUES, max_size=3), max_size=3).map(tuple),
    st.dictionaries(TEXTS, st.dictionaries(TEXTS, TEXTS.map(Secret), max_size=2), max_size=2),
)


def packed(content):
    return zlib.compress(json.dumps(content).encode())


@pytest.mark.slow
@given(DOCUMENTS)
def test_config_document_round_trips_through_encode_and_decode(document):
    assert documents.decode(document.revision, documents.encode(document)) == document


def test_config_documents_with_equal_content_encode_to_the_same_bytes():
    one = ConfigDocument(1, ({"a": 1, "b": 2},), {"ns/x": {"k": Secret("1")}, "ns/y": {}})
    two = ConfigDocument(2, ({"b": 2, "a": 1},), {"ns/y": {}, "ns/x": {"k": Secret("1")}})
    assert documents.encode(one) == documents.encode(two)


@pytest.mark.parametrize(
    ("data", "field"),
    [
        pytest.param(b"", "document is truncated", id="empty"),
        pytest.param(b"plain", "document is not zlib-compressed", id="not-zlib"),
        pytest.param(packed({})[:-2], "document is truncated", id="truncated"),
        pytest.param(packed({}) + b"x", "document is truncated or has trailing data", id="trailing"),
        pytest.param(zlib.compress(b"{"), "document is not JSON", id="not-json"),
        pytest.param(zlib.compress(b"[" * 100_000), "document is not JSON", id="nested-without-end"),
        pytest.param(packed([]), "document must be a JSON object", id="no-object"),
        pytest.param(packed({"manifests": {}}), r"document.manifests must", id="manifests-no-list"),
        pytest.param(packed({"manifests": [1]}), r"document.manifests must", id="manifest-no-object"),
        pytest.param(packed({"secrets": []}), r"document.secrets must", id="secrets-no-object"),
        pytest.param(packed({"secrets": {"a/b": 1}}), r"document.secrets\[a/b\] must", id="secret-no-object"),
        pytest.param(packed({"secrets": {"a/b": {"k": "!"}}}), r"secrets\[a/b\].k must", id="no-base64"),
        pytest.param(packed({"secrets": {"a/b": {"k": "/w=="}}}), r"secrets\[a/b\].k must", id="no-utf-8"),
    ],
)
def test_malformed_config_document_error_names_the_invalid_part(data, field):
    with pytest.raises(InvalidArgumentError, match=field) as caught:
        documents.decode(1, data)
    assert caught.value.reason == "INVALID_DOCUMENT"
    assert caught.value.violations[0].field in str(caught.value)


def test_config_revision_zero_is_rejected():
    with pytest.raises(InvalidArgumentError, match="at least 1"):
        documents.decode(0, packed({}))


@pytest.mark.slow
def test_config_document_decompression_bomb_is_rejected():
    bomb = zlib.compress(b" " * (documents.INFLATED_LIMIT + 1))
    with pytest.raises(InvalidArgumentError, match="exceeds"):
        documents.decode(1, bomb)


def test_decode_error_does_not_reveal_secrets():
    value = base64.b64encode(b"hunter2").decode()
    broken = zlib.compress(f'{{"secrets": {{"a/b": {{"k": "{value}"}}}}'.encode())
    with pytest.raises(InvalidArgumentError) as caught:
        documents.decode(1, broken)
    assert caught.value.__cause__ is None
    assert value not in str(caught.value)


def test_printing_a_document_shows_no_secret():
    assert "hunter2" not in repr(ConfigDocument(1, (), {"a/b": {"k": Secret("hunter2")}}))


@pytest.mark.parametrize("size", [15, 65])
def test_key_of_invalid_length_is_reported_with_its_field(size):
    document = ConfigDocument(1, secrets={"ns/keys": {"key": Secret("x" * size)}})
    with pytest.raises(FieldError, match=f"the key must be 16 to 64 bytes, not {size}") as refused:
        document.referenced_key("ns", "keys", "key", "spec.key")
    assert refused.value.violation.field == "spec.key"


@pytest.mark.parametrize("size", [16, 64])
def test_referenced_key_returns_the_bytes_of_the_secret(size):
    document = ConfigDocument(1, secrets={"ns/keys": {"key": Secret("x" * size)}})
    assert document.referenced_key("ns", "keys", "key", "spec.key") == b"x" * size
