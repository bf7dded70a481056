"""Parsing and validation of `name@domain` addresses."""

import re
from functools import lru_cache

from forebay.protocols.router.errors import BadNameError

MAX_NAME_LENGTH = 255
"""Maximum length of the name of a thread, group or process."""
MAX_DOMAIN_LENGTH = 63
MAX_ADDRESS_LENGTH = MAX_NAME_LENGTH + 1 + MAX_DOMAIN_LENGTH
RESERVED = "skal"
"""The name prefix that is reserved for the router.

Programs may not choose names that begin with it, in any letter case.
"""
DEFAULT_DOMAIN = "local"

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.:/+-]*")
_DOMAIN = re.compile(r"[a-z0-9]([a-z0-9.-]*[a-z0-9])?")


@lru_cache(maxsize=65_536)
def split(address: str) -> tuple[str, str]:
    """Split an address into name and domain. The domain is empty if the address has none."""
    name, _, domain = address.partition("@")
    return name, domain


def qualified(address: str, domain: str) -> str:
    """Return the address with `domain` appended, unless it already has a domain."""
    return address if "@" in address else f"{address}@{domain}"


def check_name(kind: str, name: str) -> None:
    """Raise `BadNameError` if a name is invalid. `kind`, e.g. "thread", is used in the message."""
    if len(name) > MAX_NAME_LENGTH:
        raise BadNameError(f"invalid {kind} name of {len(name)} characters: use at most {MAX_NAME_LENGTH}")
    if not _NAME.fullmatch(name):
        raise BadNameError(
            f"invalid {kind} name {name!r}: use letters, digits and _ . : / + -, starting with a letter, a digit or _"
        )
    if name.lower().startswith(RESERVED):
        raise BadNameError(f"invalid {kind} name {name!r}: it begins with {RESERVED}, which is reserved for the router")


def check_domain(name: str) -> None:
    """Raise `BadNameError` if a domain name is invalid."""
    if len(name) > MAX_DOMAIN_LENGTH or not _DOMAIN.fullmatch(name):
        raise BadNameError(
            f"invalid domain name {name!r}: use up to {MAX_DOMAIN_LENGTH} lower-case letters, digits, '.' and '-', "
            "with a letter or digit at both ends"
        )


@lru_cache(maxsize=65_536)
def check_address(address: str) -> str:
    """Return an address, with or without a domain, unchanged. Raises `BadNameError` if it is invalid."""
    name, domain = split(address)
    check_name("recipient", name)
    if domain or "@" in address:
        check_domain(domain)
    return address
