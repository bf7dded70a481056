"""Parses an article's Path header, which lists the servers it has passed through, and adds a server to it."""

import re

MAX_LINE_BYTES = 998

_PATH_TABLE = re.sub(rb"[^0-9a-z._:-]", b"!", bytes(range(256)).lower())
_SPACE, _TAB = b" \t"
"""The byte values of a space and a tab. `in` finds numbers several times faster than one-byte strings."""
_BLANKS_BEFORE_SITE = re.compile(rb"(?<![0-9A-Za-z._-])[ \t]+")
_VALUE = re.compile(rb"(?i)(?:\A|\r\n)(\.?path:)(?:[ \t]|\r\n[ \t])+([^\r \t][^\r]*)")


def sites(path: bytes) -> list[bytes]:
    """Split an article's Path header into its entries, which name the servers that it has passed through.

    Entries are returned in lower case, because case is not significant (RFC 5536 section 3.1.5).

    The header is split as the INN news server does it, so that hop limits and exclusions copied from INN have the same
    effect. An entry ends at any character that is not allowed in a site name. The result also includes the last entry,
    markers such as `.POSTED`, and the empty entry in `!!`.
    """
    if _SPACE in path or _TAB in path:
        path = _BLANKS_BEFORE_SITE.sub(b"", path)
    return path.translate(_PATH_TABLE).removesuffix(b"!").split(b"!")


def count_hops(path: bytes, entries: list[bytes]) -> int:
    """Return the number of hops in a Path header. `entries` is the same header split into entries.

    The count is the number of entries plus the number of colons. This matches the INN news server, which also splits
    IPv6 addresses at their colons.
    """
    return len(entries) + path.count(b":")


def relays(entries: list[bytes]) -> list[bytes]:
    """Return the entries of a Path header that name servers which have relayed the article.

    The poster chooses the last entry and those after `.POSTED`, so RFC 5537 (section 3.6) does not count them.
    """
    for index, entry in enumerate(entries):
        if entry == b".posted" or entry.startswith(b".posted."):
            return entries[:index]
    return entries[:-1]


def with_identity(wire: bytes, identity: bytes) -> bytes:
    """Return the article `wire` with the server name `identity` added at the front of its Path header.

    The article must be valid and in NNTP wire form. It is returned unchanged if its Path already starts with that name.
    """
    found = _VALUE.search(wire, 0, wire.find(b"\r\n\r\n"))
    if found is None or found[2].lower().startswith(identity.lower() + b"!"):
        return wire
    fits = found.end() - found.start(1) + len(identity) < MAX_LINE_BYTES
    view = memoryview(wire)
    return b"".join((view[: found.start(2)], identity, b"!" if fits else b"\r\n !", view[found.start(2) :]))
