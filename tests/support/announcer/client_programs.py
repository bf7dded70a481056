"""The HTTP announces of popular BitTorrent programs, with the parameters in each program's order."""

from random import Random
from string import ascii_letters, digits
from typing import NamedTuple
from urllib.parse import quote_from_bytes


class ClientProgram(NamedTuple):
    """How one program writes its announces."""

    prefix: bytes
    """The start of its peer IDs."""
    has_binary_id: bool
    """Whether the rest of a peer ID has any bytes, which need escapes."""
    parameters: str
    """A template of what follows `info_hash` and `peer_id`."""
    headers: tuple[str, ...]
    """Typical headers, other than Host and Connection."""

    def query(self, info_hash: bytes, client: int, *, port: int, left: int, numwant: int = 50, event: str = "") -> str:
        """Build the query of an announce. The number `client` determines the peer ID and the key."""
        random, size = Random(client), 20 - len(self.prefix)
        letters = "".join(random.choices(ascii_letters + digits, k=size)).encode()
        peer_id = self.prefix + (random.randbytes(size) if self.has_binary_id else letters)
        parameters = self.parameters.format(
            port=port,
            progress=f"uploaded={random.getrandbits(30)}&downloaded={random.getrandbits(30)}&left={left}",
            key=f"{random.getrandbits(32):08X}",
            end_of_id=_quoted(peer_id[-8:]),
            numwant=numwant,
            event=event and f"&event={event}",
        )
        return f"info_hash={_quoted(info_hash)}&peer_id={_quoted(peer_id)}&{parameters}"


def _quoted(value: bytes) -> str:
    return quote_from_bytes(value, safe="")


PROGRAMS = {
    # Also qBittorrent and Deluge.
    "libtorrent": ClientProgram(
        b"-qB5000-",
        False,
        "port={port}&{progress}&corrupt=0&key={key}{event}&numwant={numwant}&compact=1&no_peer_id=1"
        "&supportcrypto=1&redundant=0",
        ("User-Agent: qBittorrent/5.0.0", "Accept-Encoding: gzip"),
    ),
    "Transmission": ClientProgram(
        b"-TR4060-",
        False,
        "port={port}&{progress}&numwant={numwant}&key={key}&compact=1&supportcrypto=1{event}",
        ("User-Agent: Transmission/4.0.6", "Accept: */*", "Accept-Encoding: deflate, gzip"),
    ),
    "rTorrent": ClientProgram(
        b"-lt0F00-",
        True,
        "compact=1&key={key}&numwant={numwant}&port={port}&{progress}{event}",
        ("User-Agent: rtorrent/0.15.0", "Accept: */*", "Accept-Encoding: deflate, gzip"),
    ),
    "uTorrent": ClientProgram(
        b"-UT360S-",
        True,
        "port={port}&{progress}&corrupt=0&key={key}{event}&numwant={numwant}&compact=1&no_peer_id=1",
        ("User-Agent: uTorrent/3600", "Accept-Encoding: gzip"),
    ),
    "aria2": ClientProgram(
        b"A2-1-37-0-",
        True,
        "{progress}&compact=1&key={end_of_id}&numwant={numwant}&no_peer_id=1&port={port}{event}&supportcrypto=1",
        ("User-Agent: aria2/1.37.0", "Accept: */*", "Pragma: no-cache", "Cache-Control: no-cache"),
    ),
    "BiglyBT": ClientProgram(
        b"-BI3700-",
        False,
        "supportcrypto=1&port={port}&azudp={port}&{progress}&corrupt=0{event}&numwant={numwant}&no_peer_id=1"
        "&compact=1&key={key}&azver=3",
        ("User-Agent: BiglyBT 3.7.0.0", "Accept-Encoding: gzip", "Accept: text/html, image/gif, image/jpeg, */*; q=.2"),
    ),
}
