"""Assigns the pieces of a configuration to Secrets, without disturbing those of the stored one.

Pods can therefore start from the stored index at any moment, and writing the new index is the only step that counts.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import chain

from forebay_operator.configuration.encoding import MAX_DOCUMENT_BYTES

BESIDE_INDEX_BYTES = 64 * 1024
"""New pieces stay in the Secret of the index up to this size, so that most changes are one small write."""

Sizes = Mapping[str, int]
"""The sizes of pieces, by name."""


def place(wanted: Sizes, stored: Collection[str], secrets: Sequence[Sizes]) -> tuple[list[str], dict[int, list[str]]]:
    """Return the pieces to store beside the index, and all pieces of each further Secret that has to be written.

    `secrets` is what those hold now, and `stored` are the pieces that the present index lists.
    """
    placed = {name for each in secrets for name in each}
    new = [name for name in wanted if name not in placed]
    if sum(wanted[name] for name in new) <= BESIDE_INDEX_BYTES:
        return new, {}
    kept = [{name: size for name, size in each.items() if name in wanted or name in stored} for each in secrets]
    free = [MAX_DOCUMENT_BYTES - sum(each.values()) for each in kept]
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
