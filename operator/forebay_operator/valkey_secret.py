"""The name and keys of a managed Valkey's Secret, shared by the code that writes it and the code that reads it."""

from enum import StrEnum

URL, PASSWORD, VALKEY_CONF = "url", "password", "valkey.conf"
"""The keys for clients, the operator and the server, respectively."""


class Transport(StrEnum):
    """How clients reach the server. The value is the scheme of the URL."""

    PLAIN = "redis"
    TLS = "rediss"


def valkey_name(spill: str) -> str:
    """Return the name of the Secret and of all other objects of a Spill's managed Valkey."""
    return f"{spill}-valkey"
