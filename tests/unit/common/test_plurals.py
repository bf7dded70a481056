import pytest

from forebay.common.plurals import Count


@pytest.mark.parametrize(("number", "text"), [(0, "0 files"), (1, "1 file"), (1200, "1200 files")])
def test_noun_agrees_with_its_number(number, text):
    assert f"{Count(number, 'file')}" == text


def test_count_takes_an_irregular_plural_and_a_number_format():
    assert f"{Count(1200, 'entry is', 'entries are'):,}" == "1,200 entries are"
