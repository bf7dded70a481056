from forebay.common.errors import FieldViolation
from forebay_operator.conditions.common import join_names, to_reason, truncate, violations_text


def test_truncate_leaves_short_text_unchanged():
    assert truncate("short") == "short"


def test_truncate_ends_long_text_with_an_ellipsis():
    assert truncate("abcdef", 4) == "abc…"


def test_join_names_lists_a_short_list_in_full():
    assert join_names(["a", "b"]) == "a, b"


def test_join_names_lists_the_first_five_and_counts_the_rest():
    assert join_names([f"p{number}" for number in range(500)]) == "p0, p1, p2, p3, p4 and 495 more"


def test_violations_text_includes_each_field_and_description():
    found = [FieldViolation("spec.port", "is 0; give 1 to 65535"), FieldViolation("", "is no mapping")]
    assert violations_text(found) == "spec.port: is 0; give 1 to 65535; is no mapping"


def test_violations_text_lists_the_first_five_and_counts_the_rest():
    found = [FieldViolation(f"spec.groups[{number}]", "is wrong") for number in range(8)]
    assert violations_text(found).endswith("spec.groups[4]: is wrong; and 3 more fields")


def test_service_reason_is_converted_to_camel_case():
    assert [to_reason(text) for text in ("NAME_UNKNOWN", "TIMEOUT", "")] == ["NameUnknown", "Timeout", ""]
