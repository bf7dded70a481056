"""The sentence that ends the description of each CRD's schema, and names its release.

Every account may read the descriptions, which is not so for the CRDs themselves.
"""

import re

_SENTENCE = re.compile(r"This schema is from Forebay (\d+(?:\.\d+)*)")


def release_sentence(version: str) -> str:
    """Return the sentence for a release."""
    return f"This schema is from Forebay {version}."


def is_older(description: str, version: str) -> bool:
    """Return whether a description is from a release before `version`. Those before 0.10.0 lack the sentence."""
    return _numbers(description) < _numbers(release_sentence(version))


def _numbers(description: str) -> list[int]:
    found = _SENTENCE.search(description)
    return [int(number) for number in found[1].split(".")] if found else []
