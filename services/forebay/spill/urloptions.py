"""The options in the query of a Redis URL."""

import re
from dataclasses import dataclass, fields
from urllib.parse import quote, unquote, urlencode

from forebay.spill.errors import SpillSettingsError

_CHOICES = {"persistence": ("required", "optional"), "sentinel_tls": ("true", "false")}


@dataclass(frozen=True, slots=True, repr=False)
class UrlOptions:
    """Each field is an option of the same name, and is empty if omitted. Some hold secrets."""

    ssl_ca_certs: str = ""
    ssl_certfile: str = ""
    ssl_keyfile: str = ""
    ssl_ca_data: str = ""
    """PEM text instead of a file, as are the next two."""
    ssl_cert_data: str = ""
    ssl_key_data: str = ""
    sentinel_username: str = ""
    sentinel_password: str = ""
    sentinel_tls: str = ""
    persistence: str = ""


def parse_options(scheme: str, query: str) -> dict[str, str]:
    """Return the options of a URL by name. Raises `SpillSettingsError`, which never quotes a value."""
    supported = _supported(scheme)
    options: dict[str, str] = {}
    for pair in filter(None, query.split("&")):
        name, _, value = map(unquote, pair.partition("="))
        if name not in supported:
            # Other text may be the rest of a password with an unescaped character.
            shown = f"the option {name}" if re.fullmatch(r"[A-Za-z_-]{1,40}=[^@]*", pair) else "an option"
            raise SpillSettingsError(
                f"url: {shown} is not supported with {scheme}://; remove it (supported: {', '.join(supported)})"
            )
        if name in options or not value:
            raise SpillSettingsError(f"url: the option {name} needs exactly one value")
        if name in _CHOICES and value not in _CHOICES[name]:
            raise SpillSettingsError(f"url: the option {name} must be {' or '.join(_CHOICES[name])}")
        options[name] = value
    _check_combination(set(options))
    return options


def encode_options(options: dict[str, str]) -> str:
    """Return options as the query of a URL."""
    return urlencode(options, safe="/", quote_via=quote)


def with_options(url: str, query: str) -> str:
    """Append encoded options to a URL, without the byte order mark and line ending that a file may add to it."""
    url = url.removeprefix("\ufeff").strip()
    return f"{url}{'&' if '?' in url else '?'}{query}" if query else url


def _supported(scheme: str) -> list[str]:
    names = [each.name for each in fields(UrlOptions)]
    if not scheme.startswith("rediss"):
        names = [name for name in names if not name.startswith(("ssl_", "sentinel_tls"))]
    if not scheme.endswith("+sentinel"):
        names = [name for name in names if not name.startswith("sentinel_")]
    return ["db", *names] if scheme == "unix" else names


def _check_combination(given: set[str]) -> None:
    for name, needed in (
        ("ssl_keyfile", "ssl_certfile"),
        ("ssl_key_data", "ssl_cert_data"),
        ("sentinel_username", "sentinel_password"),
    ):
        if name in given and needed not in given:
            raise SpillSettingsError(f"url: the option {name} needs {needed}")
    for name, data in (("ssl_certfile", "ssl_cert_data"), ("ssl_ca_certs", "ssl_ca_data")):
        if {name, data} <= given:
            raise SpillSettingsError(f"url: the option {name} conflicts with spec.tls or {data}; remove one")
