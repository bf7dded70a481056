"""Describes the known SQL differences between deltalake's versions, and between deltalake and Spark."""

import re
from itertools import pairwise

from forebay_spark.archive.conditions.syntax import tokenize, word

DIFFERENCES = {
    ("SUBSTR", "SUBSTRING"): "a start below 1 of substr lies before the text: use right(TEXT, N) for its end",
    ("CONCAT",): "concat skips a null, where Spark returns null: || is the same in both",
    ("REGEXP_REPLACE",): "regexp_replace replaces only the first match: add the argument 'g' for all",
    ("LTRIM", "RTRIM"): "with two arguments, ltrim and rtrim take the text first, and Spark takes it last",
    ("INITCAP",): "initcap also begins a word after punctuation, and Spark only after a space",
    ("ARRAY_POSITION",): "array_position returns null for a missing element, and Spark returns 0",
    ("LOG",): "log with one argument has the base 10: use ln for the natural logarithm",
    ("DATE_PART", "EXTRACT"): "the part 'dow' of a Sunday is 0, and 1 in Spark",
    ("/",): "/ drops the remainder of integers: cast one side to DOUBLE",
}
_MISSING_HASH = re.compile(r"Invalid function '(md5|sha224|sha256|sha384|sha512|digest)'", re.IGNORECASE)


def known_differences(condition: str) -> list[str]:
    """Return a note for each function or operator in a SQL condition that deltalake and Spark treat differently.

    Only the known differences, in `DIFFERENCES`, are reported.
    """
    pairs = pairwise(map(word, tokenize(condition)))
    used = {name for name, after in pairs if after == "(" or not name.isidentifier()}
    return [text for names, text in DIFFERENCES.items() if used.intersection(names)]


def explain_missing_function(error: str) -> str:
    """Return the remedy for an error about a hash function that this deltalake version lacks, or else ""."""
    missing = _MISSING_HASH.search(error)
    if not missing:
        return ""
    return f"this version of deltalake lacks {missing[1]}, which 1.7 has: run pip install 'deltalake==1.7.*'"
