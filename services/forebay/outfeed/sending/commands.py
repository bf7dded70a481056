"""Builds batches of streaming NNTP commands (RFC 4644) and the replies usually expected for them."""

from collections.abc import Sequence

from forebay.msgstore.disk import Buffer

ZERO_COPY_BYTES = 32 * 1024
"""Size in bytes from which an article body is passed to the socket as a buffer of its own.

This avoids copying it. Smaller bodies are joined into one buffer, which is cheaper for them.
"""


def checks(message_ids: Sequence[bytes]) -> bytes:
    """Build a CHECK command for each message ID. There must be at least one."""
    return b"CHECK " + b"\r\nCHECK ".join(message_ids) + b"\r\n"


def takethises(message_ids: Sequence[bytes], bodies: Sequence[Buffer]) -> list[Buffer]:
    """Build a TAKETHIS command for each article, in as few buffers as possible without copying large bodies."""
    parts: list[Buffer] = [b"\r\n"] * (4 * len(message_ids))
    parts[0::4] = [b"TAKETHIS "] * len(message_ids)
    parts[1::4] = message_ids
    parts[3::4] = bodies
    return [b"".join(parts)] if max(map(len, bodies)) < ZERO_COPY_BYTES else _gather(parts)


def replies(code: bytes, message_ids: Sequence[bytes]) -> bytes:
    """Build the reply `code <message-id>` for each message ID. There must be at least one."""
    return code + b" " + (b"\r\n" + code + b" ").join(message_ids) + b"\r\n"


def _gather(parts: list[Buffer]) -> list[Buffer]:
    gathered: list[Buffer] = []
    small: list[Buffer] = []
    for part in parts:
        if len(part) < ZERO_COPY_BYTES:
            small.append(part)
        else:
            gathered += (b"".join(small), part)
            small = []
    return [*gathered, b"".join(small)] if small else gathered
