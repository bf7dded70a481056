"""Splits a large configuration document into parts, so that only changed parts are stored and sent again.

Each part is encoded as zlib-compressed JSON. For storage, the encoded part is cut into pieces of limited size, and each
piece is named after its hash. An index file lists the pieces of every part.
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
from forebay.common.errors import FailedPreconditionError
from forebay.runtime.config.document import INFLATED_LIMIT, ConfigDocument, inflated, invalid_document, parsed
from forebay.runtime.security.secret import Secret

INDEX = "index"
"""Name of the index file of a configuration that is split into parts.

The file lists the stored pieces of each part. In the configuration directory that is mounted into a pod, it takes the
place of the file `document`.
"""
MOUNT_SUFFIX = "-parts"
"""Name suffix of the second directory in which a pod finds pieces of a split configuration.

For example, if the index file is in `config`, further pieces are in `config-parts`.
"""
PIECE_BYTES = 128 * 1024

Secrets = Mapping[str, Mapping[str, Secret]]


@dataclass(frozen=True)
class Part:
    """One part of a split configuration document: some manifests and Secret values, and their encoding."""

    label: str
    """A stable name for this part. Unlike `name`, which is a hash, it stays the same when the content changes."""
    manifests: Sequence[dict[str, Any]]
    secrets: Secrets
    data: bytes = field(repr=False)
    inflated_bytes: int

    @cached_property
    def name(self) -> str:
        """The part's name, which is the digest of its encoding."""
        return piece_name(self.data)

    @cached_property
    def pieces(self) -> Mapping[str, memoryview]:
        """The part's encoded data, cut into pieces for storage. It maps each piece's hash to its bytes, in order."""
        slices = (memoryview(self.data)[at : at + PIECE_BYTES] for at in range(0, len(self.data), PIECE_BYTES))
        return {piece_name(piece): piece for piece in slices}


def piece_name(data: bytes | memoryview) -> str:
    """Return the name under which a piece of an encoded configuration is stored, which is its digest."""
    return sha256(data).hexdigest()[:32]


def encode_part(label: str, manifests: Sequence[dict[str, Any]], secrets: Secrets) -> Part:
    """Encode and compress manifests and Secret values as one part of a large, split configuration.

    The digest of a part is not secret. The part therefore includes a random salt, so that the digest cannot be used to
    test password guesses.
    """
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
    if not isinstance(manifests, list) or not all(isinstance(item, dict) for item in manifests):
        raise invalid_document("parts.manifests", "must be a list of objects")
    if not isinstance(texts, dict) or not all(map(_has_only_strings, texts.values())):
        raise invalid_document("parts.texts", "must be an object of objects with string values")
    secrets = {name: {key: Secret(value) for key, value in values.items()} for name, values in texts.items()}
    return Part(str(content.get("label")), manifests, secrets, data, len(text))


def _has_only_strings(values: object) -> bool:
    return isinstance(values, dict) and all(isinstance(value, str) for value in values.values())


def within_limit(parts: Iterable[Part]) -> list[Part]:
    """Return the parts of a split configuration as a list, checking their total decompressed size.

    Raises `InvalidArgumentError` as soon as it exceeds `INFLATED_LIMIT`.
    """
    found = []
    total = 0
    for part in parts:
        total += part.inflated_bytes
        if total > INFLATED_LIMIT:
            raise invalid_document("parts", f"exceed {INFLATED_LIMIT} bytes when decompressed")
        found.append(part)
    return found


def assemble(revision: int, parts: Sequence[Part]) -> ConfigDocument:
    """Join the parts of a split configuration into one document.

    The manifests are sorted by kind and name, with the service's child resources, such as queues, last.
    """
    if revision < 1:
        raise invalid_document("revision", f"must be at least 1, not {revision}")
    secrets: dict[str, dict[str, Secret]] = {}
    for part in parts:
        for name, values in part.secrets.items():
            secrets.setdefault(name, {}).update(values)
    manifests = sorted((manifest for part in parts for manifest in part.manifests), key=_position)
    return ConfigDocument(revision, tuple(manifests), secrets)


def _position(manifest: dict[str, Any]) -> tuple[bool, str, str]:
    kind = str(manifest.get("kind"))
    metadata = manifest.get("metadata")
    return kind in CHILD_KINDS, kind, str(metadata.get("name")) if isinstance(metadata, dict) else ""


def encode_index(parts: Iterable[Part]) -> bytes:
    """Encode the index of a split configuration: one line per part, with the names of that part's pieces."""
    return "".join(" ".join(part.pieces) + "\n" for part in parts).encode()


def read_parts(index: bytes, find: Callable[[str], bytes | None]) -> list[Part]:
    """Load a large configuration that is stored in parts. `index` lists the data chunks of each part.

    `find` returns a stored chunk by its name. Raises `InvalidArgumentError`.
    """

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
    """Remembers the parts of the last split configuration that a service received.

    The next sender can then omit the parts that are unchanged.
    """

    def __init__(self) -> None:
        self.by_name: dict[str, Part] = {}

    def complete(self, revision: int, sent: Iterable[tuple[str, bytes]]) -> ConfigDocument:
        """Assemble a configuration document from the parts that a sender has split it into.

        `sent` has the name and data of each part. The sender leaves the data empty for an unchanged part, and that part
        is then taken from the previous document.
        """
        known = self.by_name

        def part(name: str, data: bytes) -> Part:
            if not data and name not in known:
                raise FailedPreconditionError(f"part {name:.32} is unknown: send its content", reason="PART_UNKNOWN")
            return decode_part(data) if data else known[name]

        parts = within_limit(part(name, data) for name, data in sent)
        document = assemble(revision, parts)
        self.by_name = {known_part.name: known_part for known_part in parts}
        return document
