"""Reads and writes the Secrets that hold a service's configuration."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from forebay.api.v1alpha1 import Service
from forebay.common.errors import InvalidArgumentError
from forebay.runtime.config.document import decode
from forebay.runtime.config.parts import INDEX, assemble, encode_index, piece_name, read_parts
from forebay_operator.body import Body, Identity
from forebay_operator.configuration import Composition
from forebay_operator.configuration.composition import composed
from forebay_operator.configuration.encoding import Encoding
from forebay_operator.configuration.placement import place
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.secret_store import SecretStore, resource_version, secret_bytes, secret_data
from forebay_operator.resources import ServiceNames, config_secret
from forebay_operator.resources.secrets import DOCUMENT, REVISION, index_secret, pieces_secret

MAX_REVISION_DIGITS = 18
"""Maximum number of digits in a stored revision. It keeps a revision within 64 bits, with room for increments."""


@dataclass(frozen=True)
class StoredConfig:
    """A service's configuration as it is stored in Secrets."""

    secret: Body | None = field(default=None, repr=False)
    """The main Secret, which contains the revision and either the document or the index of parts; None if missing."""
    revision: int = 0
    """The stored revision number, or 0 if it is missing or invalid."""
    composition: Composition | None = None
    """The decoded configuration, or None if it is missing or unreadable."""
    encoding: Encoding = field(default_factory=Encoding)

    def holds(self, composition: Composition) -> bool:
        """Return whether the stored configuration has a valid revision and the same content as `composition`."""
        return self.revision > 0 and self.composition is not None and composition.equals(self.composition)

    def manifests(self) -> Mapping[Identity, Body]:
        """Return the stored manifests by identity; none if the configuration is unreadable."""
        return self.composition.by_identity if self.composition else {}


@dataclass(frozen=True)
class PieceSecret:
    """Describes one of the extra Secrets that store chunks of a Store's large configuration, without its data."""

    name: str
    metadata: Body = field(default_factory=dict)
    """The Secret's metadata, or an empty dict if the Secret does not exist."""
    keys: frozenset[str] = frozenset()
    sizes: Mapping[str, int] = field(default_factory=dict)
    """The size in bytes of each undamaged configuration chunk in the Secret, by the chunk's name."""

    @property
    def version(self) -> str:
        """The Secret's resourceVersion, or an empty string if the Secret does not exist."""
        return str(self.metadata.get("resourceVersion", ""))


class ConfigStore:
    """Reads and writes the configuration Secrets.

    A cache avoids decoding them again unless another writer changed them.
    """

    def __init__(self, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._known: dict[Key, StoredConfig] = {}
        self._extra_secrets: dict[Key, list[PieceSecret]] = {}

    async def read(self, key: Key, depth: Depth) -> StoredConfig:
        """Read a service's configuration from its Secrets.

        At `Depth.VERIFY`, the extra Secrets of a large configuration are checked too, so that the next `write` restores
        any missing chunks.
        """
        secret = await self._secrets.find(key.namespace, ServiceNames(*key).config)
        known = self._known.get(key)
        if known and secret and known.secret and secret_data(secret) == secret_data(known.secret):
            if depth >= Depth.VERIFY and key in self._extra_secrets:
                await self._verify(key)
            return replace(known, secret=secret)
        self.forget(key)
        if secret is None:
            return StoredConfig()
        data = secret_bytes(secret)
        if INDEX in data:
            data |= await self._read_extra_secrets(key)
        self._known[key] = await asyncio.to_thread(_decoded, secret, data)
        return self._known[key]

    async def write(
        self, service: Service, stored: StoredConfig, revision: int, composition: Composition, encoding: Encoding
    ) -> None:
        """Atomically replace the configuration in a service's Secrets. Raises `ConflictError` on a concurrent write."""
        key = Key(*service.identity)
        if encoding.parts:
            pieces = await self._write_pieces(service, stored, encoding)
            body = index_secret(service, revision, encode_index(encoding.parts), pieces)
        else:
            body = config_secret(service, revision, encoding.document)
        self._known[key] = StoredConfig(await self._secrets.put(body, stored.secret), revision, composition, encoding)
        further = self._extra_secrets.get(key, [])
        for number, extra in enumerate(further):
            if extra.version and encoding.pieces.keys().isdisjoint(extra.sizes):
                await self._secrets.remove(service, extra.name)
                further[number] = PieceSecret(extra.name)

    def forget(self, key: Key) -> None:
        """Drop the cached configuration of a service."""
        self._known.pop(key, None)
        self._extra_secrets.pop(key, None)

    async def _write_pieces(self, service: Service, stored: StoredConfig, encoding: Encoding) -> dict[str, bytes]:
        """Write new configuration chunks to the extra Secrets, and return the chunks that belong in the main Secret."""
        key = Key(*service.identity)
        if key not in self._extra_secrets:
            await self._read_extra_secrets(key)
        # Remove the cache entry during the writes, so that a write with an unknown outcome causes a reread.
        further = self._extra_secrets.pop(key)
        pieces = {**stored.encoding.pieces, **encoding.pieces}
        sizes = {name: len(data) for name, data in encoding.pieces.items()}
        beside, changed = place(sizes, stored.encoding.pieces, [extra.sizes for extra in further])
        for number, names in changed.items():
            further[number] = await self._fill(service, further[number], {name: pieces[name] for name in names})
        self._extra_secrets[key] = further
        return {name: bytes(pieces[name]) for name in beside}

    async def _fill(self, service: Service, secret: PieceSecret, pieces: Mapping[str, memoryview]) -> PieceSecret:
        """Update an extra Secret to contain exactly these configuration chunks. Only the missing ones are sent."""
        lacking = {name: bytes(data) for name, data in pieces.items() if name not in secret.sizes}
        body = pieces_secret(service, secret.name, lacking)
        if secret.metadata:
            version = await self._secrets.amend(body, {"metadata": secret.metadata}, secret.keys - pieces.keys())
        else:
            version = resource_version(await self._secrets.put(body, None))
        sizes = {name: len(data) for name, data in pieces.items()}
        return PieceSecret(secret.name, body["metadata"] | {"resourceVersion": version}, frozenset(pieces), sizes)

    async def _read_extra_secrets(self, key: Key) -> dict[str, bytes]:
        """Read a Store's extra Secrets one by one, to limit memory use, and return their configuration chunks."""
        names = ServiceNames(*key).config_parts
        versions = await asyncio.gather(*(self._secrets.version_of(key.namespace, name) for name in names))
        further = []
        pieces: dict[str, bytes] = {}
        for name, version in zip(names, versions, strict=True):
            found = await self._secrets.find(key.namespace, name) if version else None
            if found is None:
                further.append(PieceSecret(name))
                continue
            data = {piece: value for piece, value in secret_bytes(found).items() if piece_name(value) == piece}
            sizes = {piece: len(value) for piece, value in data.items()}
            further.append(PieceSecret(name, found["metadata"], frozenset(secret_data(found)), sizes))
            pieces |= data
        self._extra_secrets[key] = further
        return pieces

    async def _verify(self, key: Key) -> None:
        existing = [extra for extra in self._extra_secrets[key] if extra.version]
        reads = (self._secrets.version_of(key.namespace, extra.name, cached=True) for extra in existing)
        if await asyncio.gather(*reads) != [extra.version for extra in existing]:
            del self._extra_secrets[key]


def _decoded(secret: Body, data: Mapping[str, bytes]) -> StoredConfig:
    revision = parse_revision(data.get(REVISION, b""))
    try:
        if INDEX in data:
            encoding = Encoding(parts=read_parts(data[INDEX], data.get))
            document = assemble(1, encoding.parts)
        else:
            encoding = Encoding(data.get(DOCUMENT, b""))
            document = decode(1, encoding.document)
        return StoredConfig(secret, revision, composed(document.manifests, document.secrets), encoding)
    except InvalidArgumentError, KeyError, TypeError:
        return StoredConfig(secret, revision)


def parse_revision(text: bytes) -> int:
    """Parse a stored revision; return 0 if it is invalid."""
    return int(text) if text.isdigit() and len(text) <= MAX_REVISION_DIGITS else 0
