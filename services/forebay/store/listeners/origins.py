"""Decides how far the web page behind a WebSocket connection is trusted. No I/O."""

from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import urlsplit

from forebay.runtime.network.address import Address

_DEFAULT_PORTS = {"http": 80, "https": 443}


class PageTrust(NamedTuple):
    """Whether a web page may connect, and be identified by the browser's IP address and client certificate.

    A browser uses its address and certificate for any page, so they count only for trusted pages.
    """

    connect: bool = True
    address: bool = True
    certificate: bool = True


class _Origin(NamedTuple):
    scheme: str
    host: str
    port: int | None


def trust_of(origin: str | None, host: str, allowed: Iterable[str]) -> PageTrust:
    """Decide how far to trust the web page behind a WebSocket request, from its `Origin` and `Host`.

    A request without an origin is not from a browser, and is trusted.
    """
    if origin is None:
        return PageTrust()
    page = _parse(origin)
    listed = set(map(_parse, allowed))
    if page and page in listed:
        return PageTrust()
    # Libraries such as paho name the server itself. So does a page whose DNS name was rebound to a loopback address.
    is_own = page is not None and page == _parse(f"{page.scheme}://{host}")
    is_local = page is not None and Address(page.host, 0).is_loopback
    return PageTrust(connect=is_own or not listed, address=is_local, certificate=is_own or is_local)


def _parse(text: str) -> _Origin | None:
    try:
        url = urlsplit(text)
        return _Origin(url.scheme, url.hostname, url.port or _DEFAULT_PORTS.get(url.scheme)) if url.hostname else None
    except ValueError:
        return None
