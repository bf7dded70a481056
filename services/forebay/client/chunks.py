"""Splits an application's iterable into lists that are small enough to send in one call each."""

from collections.abc import Callable, Iterable, Iterator

CHUNK_ITEMS = 1024
CHUNK_BYTES = 8 * 1024**2


def chunks[T](items: Iterable[T], size: Callable[[T], int]) -> Iterator[list[T]]:
    """Split `items` into lists to send to a service in one call each.

    A list ends once it has reached `CHUNK_ITEMS` items or `CHUNK_BYTES` bytes. `items` is iterated in the caller's
    thread. It may be a database cursor, which other threads must not use.
    """
    chunk: list[T] = []
    total = 0
    for item in items:
        chunk.append(item)
        total += size(item)
        if len(chunk) >= CHUNK_ITEMS or total >= CHUNK_BYTES:
            yield chunk
            chunk, total = [], 0
    if chunk:
        yield chunk
