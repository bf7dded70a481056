"""Encodes a configuration as one document or as parts, and decides which of these its pods can start from."""

import zlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property
from operator import itemgetter

from forebay.api.kinds import CHILD_KINDS
from forebay.runtime import Secret
from forebay.runtime.config.document import INFLATED_LIMIT, serialized
from forebay.runtime.config.parts import Part, encode_part
from forebay_operator.body import Body
from forebay_operator.configuration.composition import Composition
from forebay_operator.configuration.entry import part_of

MAX_DOCUMENT_BYTES = 1024 * 1024 - 1024
"""Kubernetes limits a Secret's values to 1 MiB in total, and the revision is one of them."""
MAX_PARTS_BYTES = 13 * 1024 * 1024
"""Two configurations of this size fit in a Store's Secrets, and one fits in a gRPC request."""
SMALL_RESOURCES = 200
SMALL_SECRET_LENGTH = 64 * 1024
"""A configuration within both of these stays one document, which every release can read."""
LONG_VALUE = 16 * 1024
"""A longer Secret value has a part of its own."""


class PartSupport(Enum):
    """Whether the present and future pods of a service can start from parts."""

    NONE = auto()
    UNCERTAIN = auto()
    """Parts are used only if one document would be too large."""
    FULL = auto()


@dataclass(frozen=True)
class Encoding:
    """A configuration as either one document or parts."""

    document: bytes = field(default=b"", repr=False)
    parts: Sequence[Part] = ()
    inflated_bytes: int = 0

    @cached_property
    def pieces(self) -> Mapping[str, memoryview]:
        """The pieces of all parts, by name."""
        return {name: data for part in self.parts for name, data in part.pieces.items()}

    @property
    def excess(self) -> str:
        """The size and the limit that it exceeds; empty if it can be stored."""
        size = len(self.document) + sum(len(part.data) for part in self.parts)
        if self.parts and size > MAX_PARTS_BYTES:
            return f"the compressed configuration takes {size:,} bytes, but at most {MAX_PARTS_BYTES:,} can be stored"
        if not self.parts and size > MAX_DOCUMENT_BYTES:
            return f"the compressed configuration takes {size:,} bytes, but a Secret holds {MAX_DOCUMENT_BYTES:,}"
        if self.inflated_bytes > INFLATED_LIMIT:
            return f"the configuration takes {self.inflated_bytes:,} bytes, but a pod reads {INFLATED_LIMIT:,}"
        return ""


def encoded(composition: Composition, support: PartSupport, previous: Encoding) -> Encoding:
    """Encode a configuration. Parts that have not changed are taken from `previous`."""
    if support is not PartSupport.FULL or _is_small(composition):
        text = serialized(composition.at(1))
        whole = Encoding(zlib.compress(text), inflated_bytes=len(text))
        if support is PartSupport.NONE or not whole.excess:
            return whole
    parts = _divided(composition, previous.parts)
    return Encoding(parts=parts, inflated_bytes=sum(part.inflated_bytes for part in parts))


def remedy(composition: Composition, support: PartSupport) -> str:
    """Return what to do about a configuration that is too large."""
    kinds = [kind for kind, _, _ in composition.entries]
    if "ConduitNode" in kinds:
        return "shorten its lists, e.g. spec.resources"
    if "Shovel" in kinds:
        return "shorten the certificates in its Secrets"
    if "Store" in kinds and support is PartSupport.NONE:
        return "upgrade all pods of the Store, which raises the limit"
    if "Store" in kinds:
        return "divide the queues, users and devices among several Stores"
    child = max((name for name, kind in CHILD_KINDS.items() if kind.parent in kinds), key=kinds.count)
    return f"divide the {kinds.count(child):,} {child}s among several {CHILD_KINDS[child].parent}s"


def _is_small(composition: Composition) -> bool:
    lengths = (len(value.reveal()) for values in composition.secrets.values() for value in values.values())
    return len(composition.entries) <= SMALL_RESOURCES and sum(lengths) <= SMALL_SECRET_LENGTH


def _divided(composition: Composition, previous: Collection[Part]) -> list[Part]:
    manifests = _manifests_by_label(composition)
    secrets = _secrets_by_label(composition)
    known = {part.label: part for part in previous}

    def part(label: str) -> Part:
        content = manifests.get(label, []), secrets.get(label, {})
        old = known.get(label)
        return old if old and (old.manifests, old.secrets) == content else encode_part(label, *content)

    return [part(label) for label in sorted(manifests.keys() | secrets.keys())]


def _manifests_by_label(composition: Composition) -> dict[str, list[Body]]:
    """Return each part's manifests in one order, so that equal parts are recognized."""
    manifests: dict[str, list[Body]] = {}
    for _, entry in sorted(composition.entries.items(), key=itemgetter(0)):
        manifests.setdefault(str(entry.part), []).append(entry.manifest)
    return manifests


def _secrets_by_label(composition: Composition) -> dict[str, dict[str, dict[str, Secret]]]:
    secrets: dict[str, dict[str, dict[str, Secret]]] = {}
    for name, values in composition.secrets.items():
        shared = str(part_of(name))
        for key, value in values.items():
            label = f"{name}/{key}" if len(value.reveal()) > LONG_VALUE else shared
            secrets.setdefault(label, {}).setdefault(name, {})[key] = value
    return secrets
