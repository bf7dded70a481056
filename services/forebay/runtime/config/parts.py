"""A large configuration document as parts, so that a change is encoded, stored and sent without the rest.

A part is zlib-compressed JSON. It is stored as pieces, whose names are their digests, and an index lists those.
"""

import json
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from hashlib import sha256
from secrets import token_hex
from typing import Any

from forebay.api.kinds import CHILD_KINDS
from forebay.runtime.config.document import INFLATED_LIMIT, ConfigDocument, inflated, invalid_document, parsed
from forebay.runtime.errors import FailedPreconditionError
from forebay.runtime.security.secret import Secret

INDEX = "index"
"""The file that a mounted configuration has instead of `document`."""
MOUNT_SUFFIX = "-parts"
"""Added to the directory of the index, it gives the one with the pieces that are not beside the index."""
PIECE_BYTES = 128 * 1024

Secrets = Mapping[str, Mapping[str, Secret]]


@dataclass(frozen=True)
class Part:
    """Some manifests and Secret values, and their encoding."""

    label: str
    """The same in each version of a part."""
    manifests: Sequence[dict[str, Any]]
    secrets: Secrets
    data: bytes = field(repr=False)
    inflated_bytes: int

    @cached_property
    def name(self) -> str:
        """The digest of its encoding."""
        return piece_name(self.data)

    @cached_property
    def pieces(self) -> Mapping[str, memoryview]:
        """The slices of its encoding in order, by name."""
        slices = (memoryview(self.data)[at : at + PIECE_BYTES] for at in range(0, len(self.data), PIECE_BYTES))
        return {piece_name(each): each for each in slices}


def piece_name(data: bytes | memoryview) -> str:
    """Return the name of a piece."""
    return sha256(data).hexdigest()[:32]


def encode_part(label: str, manifests: Sequence[dict[str, Any]], secrets: Secrets) -> Part:
    """Encode a part. Its salt keeps the digest, which is not secret, from confirming a guessed password."""
    texts = {name: {key: value.reveal() for key, value in values.items()} for name, values in secrets.items()}
    content = {"label": label, "salt": token_hex(16), "manifests": manifests, "texts": texts}
    text = json.dumps(content, separators=(",", ":")).encode()
    return Part(label, manifests, secrets, zlib.compress(text), len(text))


def decode_part(data: bytes) -> Part:
    """Decode a part. Raises `InvalidArgumentError`, whose message never includes the content."""
    text = inflated(data)
    content = parsed(text)
    manifests = content.get("manifests")
    texts = content.get("texts")
    if not isinstance(manifests, list) or not all(isinstance(each, dict) for each in manifests):
        raise invalid_document("parts.manifests", "must be a list of objects")
    if not isinstance(texts, dict) or not all(map(_has_only_strings, texts.values())):
        raise invalid_document("parts.texts", "must be an object of objects with string values")
    secrets = {name: {key: Secret(value) for key, value in values.items()} for name, values in texts.items()}
    return Part(str(content.get("label")), manifests, secrets, data, len(text))


def _has_only_strings(values: object) -> bool:
    return isinstance(values, dict) and all(isinstance(each, str) for each in values.values())


def within_limit(parts: Iterable[Part]) -> list[Part]:
    """Collect parts. Raises `InvalidArgumentError` as soon as they exceed the limit of one document."""
    found = []
    total = 0
    for part in parts:
        total += part.inflated_bytes
        if total > INFLATED_LIMIT:
            raise invalid_document("parts", f"exceed {INFLATED_LIMIT} bytes when decompressed")
        found.append(part)
    return found


def assemble(revision: int, parts: Sequence[Part]) -> ConfigDocument:
    """Return the document of some parts, with the children last and sorted by name."""
    if revision < 1:
        raise invalid_document("revision", f"must be at least 1, not {revision}")
    secrets: dict[str, dict[str, Secret]] = {}
    for part in parts:
        for name, values in part.secrets.items():
            secrets.setdefault(name, {}).update(values)
    manifests = sorted((each for part in parts for each in part.manifests), key=_position)
    return ConfigDocument(revision, tuple(manifests), secrets)


def _position(manifest: dict[str, Any]) -> tuple[bool, str, str]:
    kind = str(manifest.get("kind"))
    metadata = manifest.get("metadata")
    return kind in CHILD_KINDS, kind, str(metadata.get("name")) if isinstance(metadata, dict) else ""


def encode_index(parts: Iterable[Part]) -> bytes:
    """List the pieces of each part on one line."""
    return "".join(" ".join(part.pieces) + "\n" for part in parts).encode()


def read_parts(index: bytes, find: Callable[[str], bytes | None]) -> list[Part]:
    """Return the parts of an index. `find` returns a piece by name. Raises `InvalidArgumentError`."""

    def piece(name: str) -> bytes:
        data = find(name) if name.isalnum() else None
        if data is None or piece_name(data) != name:
            raise invalid_document(INDEX, f"lists the piece {name:.32}, which is missing or damaged")
        return data

    lines = index.decode(errors="replace").splitlines()
    if not lines:
        raise invalid_document(INDEX, "is empty")
    return within_limit(decode_part(b"".join(map(piece, line.split()))) for line in lines)


class ReceivedParts:
    """The parts of the last document that a service has received, which the next sender can omit."""

    def __init__(self) -> None:
        self.by_name: dict[str, Part] = {}

    def complete(self, revision: int, sent: Iterable[tuple[str, bytes]]) -> ConfigDocument:
        """Return the document of parts that are given as a name and an encoding, which is empty for a known one."""
        known = self.by_name

        def part(name: str, data: bytes) -> Part:
            if not data and name not in known:
                raise FailedPreconditionError(f"part {name:.32} is unknown: send its content", reason="PART_UNKNOWN")
            return decode_part(data) if data else known[name]

        parts = within_limit(part(name, data) for name, data in sent)
        document = assemble(revision, parts)
        self.by_name = {each.name: each for each in parts}
        return document
