"""The name and keys of a managed Valkey's Secret, shared by the code that writes it and the code that reads it."""

from enum import StrEnum

URL, PASSWORD, VALKEY_CONF = "url", "password", "valkey.conf"
"""The keys of a managed Valkey's Secret: the clients' URL, the password, and the server's configuration file."""


class Transport(StrEnum):
    """The way in which clients connect to the Valkey, with or without TLS. The value is the URL scheme."""

    PLAIN = "redis"
    TLS = "rediss"


def valkey_name(spill: str) -> str:
    """Return the name of the Secret and of all other objects of a Spill's managed Valkey."""
    return f"{spill}-valkey"
