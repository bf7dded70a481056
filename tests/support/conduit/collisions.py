"""Finds two URIs for which nodes choose the same resource ID."""

from binascii import crc32

from forebay.protocols.conduit.declarations.resources import CHOSEN_RIDS


def colliding():
    seen = {}
    for uri in (f"/fleet/robot-{number}/pose" for number in range(10_000)):
        if (other := seen.setdefault(crc32(uri.encode()) % CHOSEN_RIDS, uri)) != uri:
            return other, uri
    raise AssertionError
