"""Records the Forebay release in a sentence at the end of each CRD's description, and reads it back.

The description is used because every account may read it, whereas not every account may read the CRD objects.
"""

import re

_SENTENCE = re.compile(r"This schema is from Forebay (\d+(?:\.\d+)*)")


def release_sentence(version: str) -> str:
    """Return the sentence that records the Forebay version at the end of a CRD's description."""
    return f"This schema is from Forebay {version}."


def is_older(description: str, version: str) -> bool:
    """Return whether a CRD's description comes from a Forebay release before `version`.

    A description that names no release counts as older.
    """
    return _numbers(description) < _numbers(release_sentence(version))


def _numbers(description: str) -> list[int]:
    found = _SENTENCE.search(description)
    return [int(number) for number in found[1].split(".")] if found else []
