"""Authenticates requests, and protects the console against other sites in the user's browser."""

import hmac
import secrets
from ipaddress import ip_address
from urllib.parse import urlsplit

from aiohttp import web

HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        "form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}
MAX_FORM_BYTES = 4 * 1024 * 1024
SIGN_IN = "Open the console with the URL that the command printed or saved. Its token changes at every start.\n"


class Guard:
    """The secret tokens of one console process, and the checks that every request must pass."""

    def __init__(self, host: str) -> None:
        """Generate the random login, session and CSRF tokens.

        `host` is the name or address that the console listens on.
        """
        self.token = secrets.token_urlsafe(24)
        self.csrf_token = secrets.token_urlsafe(24)
        self._session = secrets.token_urlsafe(24)
        self._names = {"localhost", host.lower()}

    async def check(self, request: web.Request) -> None:
        """Check a request's host name and credentials, and raise an HTTP error if it is not allowed.

        If the URL contains the login token, raise a redirect that sets the session cookie.
        """
        if not self._is_own_host(request.headers.get("Host", "")):
            raise web.HTTPMisdirectedRequest(text="Unknown host name. Use the console's IP address or localhost.\n")
        # Browsers share cookies among the ports of a host, and each console needs its own.
        cookie = f"forebay-console-{urlsplit(f'//{request.host}').port or 80}"
        if request.method == "GET" and _equal(request.query.get("token"), self.token):
            redirect = web.HTTPSeeOther("/")
            redirect.set_cookie(cookie, self._session, httponly=True, samesite="Lax")
            raise redirect
        if not _equal(request.cookies.get(cookie), self._session):
            raise web.HTTPUnauthorized(text=SIGN_IN)
        if request.method not in ("GET", "HEAD"):
            await self._check_form(request)

    def _is_own_host(self, header: str) -> bool:
        """Return whether a request's Host header is an IP address or one of the console's own names.

        Any other name could be a DNS rebinding attack.
        """
        try:
            parts = urlsplit(f"//{header}")
            if parts.port != 0 and parts.netloc == header and "@" not in header:
                return parts.hostname in self._names or bool(ip_address(parts.hostname or ""))
        except ValueError:
            pass
        return False

    async def _check_form(self, request: web.Request) -> None:
        origin = request.headers.get("Origin")
        if origin not in (None, f"http://{request.host}", f"https://{request.host}"):
            raise web.HTTPForbidden(text="The request comes from another site.\n")
        if request.content_type != "application/x-www-form-urlencoded":
            raise web.HTTPUnsupportedMediaType(text="The request must be a URL-encoded form.\n")
        try:
            form = await request.post()
        except ValueError, LookupError:
            raise web.HTTPBadRequest(text="The form is not valid UTF-8.\n") from None
        if not _equal(form.get("csrf"), self.csrf_token):
            raise web.HTTPForbidden(text="The form is outdated or comes from another site. Reload the page.\n")


def _equal(given: object, secret: str) -> bool:
    return isinstance(given, str) and given.isascii() and hmac.compare_digest(given, secret)
