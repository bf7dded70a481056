"""Names of a Store's queues and exchanges that include their virtual host: `HOST::NAME`, or `NAME` in the host `/`."""

DEFAULT_HOST = "/"
SEPARATOR = "::"
"""The name of a virtual host has no colon."""


def qualify(virtual_host: str, name: str) -> str:
    """Return the name by which the whole Store knows a queue or exchange of a virtual host."""
    return name if virtual_host == DEFAULT_HOST and SEPARATOR not in name else f"{virtual_host}{SEPARATOR}{name}"


def split(qualified: str) -> tuple[str, str]:
    """Return the virtual host, and the name within it."""
    virtual_host, separator, name = qualified.partition(SEPARATOR)
    return (virtual_host, name) if separator else (DEFAULT_HOST, qualified)


def describe(kind: str, name: str) -> str:
    """Name a queue or exchange in an error."""
    host, local = split(name)
    return f"{kind} '{local}' in vhost '{host}'"
