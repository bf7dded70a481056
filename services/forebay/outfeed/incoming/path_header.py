"""Reads the sites in a Path header, and adds one to it."""

import re

MAX_LINE_BYTES = 998

_PATH_TABLE = re.sub(rb"[^0-9a-z._:-]", b"!", bytes(range(256)).lower())
_SPACE, _TAB = b" \t"
"""As numbers, which `in` finds several times faster than one-byte strings."""
_BLANKS_BEFORE_SITE = re.compile(rb"(?<![0-9A-Za-z._-])[ \t]+")
_VALUE = re.compile(rb"(?i)(?:\A|\r\n)(\.?path:)(?:[ \t]|\r\n[ \t])+([^\r \t][^\r]*)")


def sites(path: bytes) -> list[bytes]:
    """Split a Path into lower-case entries, since case is not significant (RFC 5536 section 3.1.5).

    Follows INN, so that its limits and exclusions carry over: any character that a site name cannot contain ends an
    entry, and the tail entry, diagnostics such as `.POSTED` and the empty entry of `!!` all count.
    """
    if _SPACE in path or _TAB in path:
        path = _BLANKS_BEFORE_SITE.sub(b"", path)
    return path.translate(_PATH_TABLE).removesuffix(b"!").split(b"!")


def count_hops(path: bytes, entries: list[bytes]) -> int:
    """Return the number of hops in a Path, given its `sites`. INN also splits the IPv6 address of a diagnostic."""
    return len(entries) + path.count(b":")


def relays(entries: list[bytes]) -> list[bytes]:
    """Return those `sites` of a Path that have had the article.

    The poster chooses the last entry and those after `.POSTED`, so RFC 5537 (section 3.6) does not count them.
    """
    for index, entry in enumerate(entries):
        if entry == b".posted" or entry.startswith(b".posted."):
            return entries[:index]
    return entries[:-1]


def with_identity(wire: bytes, identity: bytes) -> bytes:
    """Return a valid article in wire form with `identity` at the front of its Path, unless it is there already."""
    found = _VALUE.search(wire, 0, wire.find(b"\r\n\r\n"))
    if found is None or found[2].lower().startswith(identity.lower() + b"!"):
        return wire
    fits = found.end() - found.start(1) + len(identity) < MAX_LINE_BYTES
    view = memoryview(wire)
    return b"".join((view[: found.start(2)], identity, b"!" if fits else b"\r\n !", view[found.start(2) :]))
