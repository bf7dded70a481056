"""Decides how far the web page behind a WebSocket connection or a management request is trusted. No I/O."""

from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import urlsplit

from forebay.common.network.address import Address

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
    is_local = _is_local(page)
    return PageTrust(connect=is_own or not listed, address=is_local, certificate=is_own or is_local)


def management_problem(origin: str | None, host: str | None) -> str:
    """Return why a management request from loopback does not count as local, or "" if it does.

    Another `Host` shows that a proxy has forwarded the request, or that a page's DNS name was rebound to loopback.
    """
    for header, value, url in (("Host", host, f"http://{host}"), ("Origin", origin, origin or "")):
        if value is not None and not _is_local(_parse(url)):
            return f"the request's {header} {value!r:.300} is not local: use a StoreUser without spec.loopbackOnly"
    return ""


def _is_local(page: _Origin | None) -> bool:
    return page is not None and Address(page.host, 0).is_loopback


def _parse(text: str) -> _Origin | None:
    try:
        url = urlsplit(text)
        return _Origin(url.scheme, url.hostname, url.port or _DEFAULT_PORTS.get(url.scheme)) if url.hostname else None
    except ValueError:
        return None
