"""A digest that identifies a forwarder's spec across restarts and releases."""

import json
from dataclasses import fields, is_dataclass
from functools import lru_cache
from hashlib import sha256
from typing import Any

from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec

SIZE = 8
"""Digest length in bytes."""
NO_DIGEST = bytes(SIZE)
"""All-zero digest that stands for the settings of an upstream tracker that is not configured."""


@lru_cache(16384)
def spec_digest(spec: ForwarderSpec) -> bytes:
    """Return a spec's digest. Fields with default values are omitted, so adding a field keeps existing digests."""
    return sha256(json.dumps(_non_default_fields(spec), sort_keys=True).encode()).digest()[:SIZE]


def _non_default_fields(settings: Any) -> dict[str, Any]:
    values = {field.name: (getattr(settings, field.name), field.default) for field in fields(settings)}
    return {
        name: _non_default_fields(value) if is_dataclass(value) else value
        for name, (value, default) in values.items()
        if value != default
    }
