"""Compares MQTT topic filters."""

from collections.abc import Sequence

Levels = Sequence[str]
"""A topic or a filter, split at its slashes."""


def covers(wide: Levels, narrow: Levels) -> bool:
    """Return whether the MQTT topic filter `wide` matches every topic that `narrow` matches.

    `narrow` is either a topic or another filter.
    """
    if wide[0] in ("+", "#") and narrow[0].startswith("$"):
        return False
    for at, level in enumerate(wide):
        if level == "#":
            return True
        if at == len(narrow) or (level != narrow[at] and (level != "+" or narrow[at] == "#")):
            return False
    return len(wide) == len(narrow)


def intersection(first: Levels, second: Levels) -> Levels:
    """Return the MQTT topic filter that matches exactly the topics that both filters match.

    The result is empty if there are none. Unlike in MQTT, wildcards are assumed to match topics that begin with `$`
    too.
    """
    common: list[str] = []
    for at in range(max(len(first), len(second))):
        left = first[at] if at < len(first) else None
        right = second[at] if at < len(second) else None
        if "#" in (left, right):
            return [*common, *(second if left == "#" else first)[at:]]
        if left is None or right is None or (left != right and "+" not in (left, right)):
            return ()
        common.append(right if left == "+" else left)
    return common
