"""Composes a service's configuration document from its resources and Secrets. No I/O."""

from forebay_operator.configuration.composition import (
    Composition,
    compose,
    next_revision,
)
from forebay_operator.configuration.secrets import referenced_secrets, secret_texts

__all__ = [
    "Composition",
    "compose",
    "next_revision",
    "referenced_secrets",
    "secret_texts",
]
