"""Strict YAML parsing with line numbers."""

import pytest

from forebay.api.errors import ManifestError
from forebay.api.files.document import parse_documents


def read(text):
    documents = list(parse_documents("f.yaml", text.encode()))
    for document in documents:
        document.check()
    return [document.value for document in documents]


def test_multi_document_yaml_is_parsed_and_empty_documents_are_skipped():
    assert read("a: 1\n---\n---\n# nothing\n---\nb: [x, 2.5, true, null, ~]\n") == [
        {"a": 1},
        {"b": ["x", 2.5, True, None, None]},
    ]


def test_empty_yaml_file_has_no_documents():
    assert read("") == []


def test_yaml_date_is_parsed_as_a_string():
    assert read("a: 2026-01-01") == [{"a": "2026-01-01"}]


def test_yaml_time_of_day_is_parsed_as_a_string():
    assert read("a: 22:30") == [{"a": "22:30"}]


def test_a_series_of_json_objects_keeps_its_characters_and_lines():
    text = '\t{"a": "\\ud83d\\ude00\\/\x85\x7f"}\n{\n\t"b": 1}{"c": 2}'
    assert read(text) == [{"a": "\U0001f600/\x85\x7f"}, {"b": 1}, {"c": 2}]
    assert list(parse_documents("f.json", text.encode()))[1].location(("b",)) == "f.json:3"


def test_line_numbers_are_relative_to_the_file_not_the_document():
    [_, document] = parse_documents("f.yaml", b"x: 1\n---\na:\n  b:\n  - c: 1\n  - d: 2\n")
    assert document.location(("a", "b", 1, "d")) == "f.yaml:6"


def test_location_of_a_missing_field_is_that_of_its_nearest_parent():
    [document] = parse_documents("f.yaml", b"a:\n  b: 1\n")
    assert document.location(("a", "c", "d")) == "f.yaml:1"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param("a: 1\nb: 1\nb: 2\n", "f.yaml:3: b: is a duplicate key; remove one occurrence", id="repeated key"),
        pytest.param("a: &x\n  b: *x\n", "is nested too deeply", id="recursive alias"),
        pytest.param("a: &x\n  <<: *x\n", "is nested too deeply", id="recursive merge"),
        pytest.param("a: {<<: 1}", "a: `<<` is not followed by a mapping", id="merge of a number"),
        pytest.param(f"- &a {'x' * 10**5}\n" + "- *a\n" * 50, "aliases expand to over 4,194,304", id="long aliases"),
        pytest.param(f"--- [&a {'x' * 10**5}{', *a' * 30}]\n" * 2, "aliases expand", id="aliases of all documents"),
        pytest.param(
            "- &a0 {a: 1}\n" + "".join(f"- &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(40)),
            "aliases expand",
            id="nested merges",
        ),
        pytest.param("a: {[1]: 2}\n", "f.yaml:1: a: the key on line 1 is not a string", id="key that is a list"),
        pytest.param(
            "a: !!python/name:os.system\n",
            "f.yaml:1: a: has the unsupported tag tag:yaml.org,2002:python/name",
            id="tag",
        ),
        pytest.param(
            "a: !!set {b}\n", "f.yaml:1: a: has the unsupported tag tag:yaml.org,2002:set; use strings", id="set"
        ),
        pytest.param(
            "a: !!int x\n", "f.yaml:1: a: is not valid for its YAML tag; use a string", id="number that is none"
        ),
        pytest.param(
            "a: !!bool x\n", "f.yaml:1: a: is not valid for its YAML tag; use a string", id="truth value that is none"
        ),
        pytest.param("a: [1\nb: }\n", "f.yaml:2: invalid YAML: ", id="syntax"),
        pytest.param("a: \x01\n", "f.yaml:1: is not UTF-8 text, or has a control character", id="control character"),
        pytest.param("[" * 60 + "]" * 60, "is nested too deeply; use at most 50 levels", id="deep"),
        pytest.param("[" * 500_000 + "]" * 500_000, "f.yaml:1: is nested too deeply", id="very deep"),
        pytest.param("- " * 500_000, "f.yaml:1: is nested too deeply", id="very deep block"),
        pytest.param("a: 0x" + "f" * 5000, "f.yaml:1: a: has over 100 digits", id="long number"),
        pytest.param("a: !!int ''", "f.yaml:1: a: is not valid for its YAML tag", id="empty number"),
    ],
)
def test_malformed_yaml_and_unsupported_yaml_features_are_rejected(text, problem):
    with pytest.raises(ManifestError) as caught:
        read(text)
    assert problem in str(caught.value)


def test_yaml_errors_do_not_echo_possibly_secret_values():
    with pytest.raises(ManifestError) as caught:
        read("password: !!int hunter2\n")
    assert "hunter2" not in str(caught.value)
