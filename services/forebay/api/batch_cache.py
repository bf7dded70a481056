"""A cache that reuses the results for resources that have not changed since the previous batch.

Each configuration change processes nearly the same resources again.
"""

import marshal
from collections.abc import Callable, Hashable, Iterable
from typing import Any


class BatchCache[T, R]:
    """Applies a pure function to a batch of values, and reuses the results of the previous batch.

    A result is reused for a value with the same `key`, so callers must not modify it. The default key is the object's
    `id`, which suits immutable objects.
    """

    def __init__(self, compute: Callable[[T], R], key: Callable[[T], Hashable] = id) -> None:
        self._compute = compute
        self._key = key
        self._known: dict[Hashable, tuple[T, R]] = {}
        """The previous batch's inputs and results, by cache key.

        The input is kept alive so that Python cannot give its `id`, which may be the key, to another object.
        """

    def map(self, values: Iterable[T]) -> list[R]:
        """Return the computed result for each value, reusing the results of the previous call. Thread-safe."""
        known, current, results = self._known, {}, []
        for value in values:
            key = self._key(value)
            current[key] = entry = known.get(key) or (value, self._compute(value))
            results.append(entry[1])
        self._known = current
        return results


def content_key(value: Any) -> Hashable:
    """Return a cache key that is derived from the content of the JSON data `value`.

    Two keys are equal only if the data is the same. Unlike `==` on the data, the keys distinguish `true` from 1.
    """
    try:
        # Version 2 has no references between objects, which would make the output depend on their identity.
        return marshal.dumps(value, 2)
    except ValueError:
        return object()
