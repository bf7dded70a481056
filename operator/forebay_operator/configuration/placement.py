"""Decides which Secret stores each chunk of a large configuration.

The main Secret has an index that lists the content of the current configuration. New chunks are placed without
overwriting the chunks in use, so a pod can start at any moment and read a complete configuration. Writing the new index
then switches to the new configuration atomically.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import chain

from forebay_operator.configuration.encoding import MAX_DOCUMENT_BYTES

BESIDE_INDEX_BYTES = 64 * 1024
"""Maximum bytes of new configuration chunks that are stored in the main Secret, beside the list of parts.

Most changes therefore need only one small write.
"""

Sizes = Mapping[str, int]
"""A mapping from the name of each chunk of a stored configuration to its size in bytes."""


def place(wanted: Sizes, stored: Collection[str], secrets: Sequence[Sizes]) -> tuple[list[str], dict[int, list[str]]]:
    """Decide in which Secret to store each new chunk of a large configuration.

    Such a configuration is spread over one main Secret and several extra Secrets. `wanted` has the chunks of the new
    configuration. `stored` names the chunks of the current configuration, which must not be removed yet. `secrets` is
    the current content of the extra Secrets.

    Returns the chunk names for the main Secret, and the full list of chunk names for each extra Secret that changes.
    """
    placed = {name for sizes in secrets for name in sizes}
    new = [name for name in wanted if name not in placed]
    if sum(wanted[name] for name in new) <= BESIDE_INDEX_BYTES:
        return new, {}
    kept = [{name: size for name, size in sizes.items() if name in wanted or name in stored} for sizes in secrets]
    free = [MAX_DOCUMENT_BYTES - sum(sizes.values()) for sizes in kept]
    changed: dict[int, dict[str, int]] = {}
    rest = sum(wanted[name] for name in new)
    for name in new:
        # The API server rewrites a whole Secret for each change, so as few as possible are changed.
        begun = (number for number in changed if free[number] >= wanted[name])
        sufficient = (number for number, room in enumerate(free) if room >= rest)
        number = next(chain(begun, sufficient), free.index(max(free)))
        rest -= wanted[name]
        free[number] -= wanted[name]
        kept[number][name] = wanted[name]
        changed[number] = kept[number]
    return [], {number: list(pieces) for number, pieces in changed.items()}
