"""Names of a Store's queues and exchanges that include their virtual host: `HOST::NAME`, or `NAME` in the host `/`."""

DEFAULT_HOST = "/"
SEPARATOR = "::"
"""Separates the virtual host from the name. It is unambiguous because a virtual host's name has no colon."""


def qualify(virtual_host: str, name: str) -> str:
    """Return the full name of a queue or exchange, `HOST::NAME`.

    In the default virtual host, the prefix is omitted unless `name` itself contains `::`.
    """
    return name if virtual_host == DEFAULT_HOST and SEPARATOR not in name else f"{virtual_host}{SEPARATOR}{name}"


def split(qualified: str) -> tuple[str, str]:
    """Return the virtual host, and the name within it."""
    virtual_host, separator, name = qualified.partition(SEPARATOR)
    return (virtual_host, name) if separator else (DEFAULT_HOST, qualified)


def describe(kind: str, name: str) -> str:
    """Describe a queue or exchange for an error message, as in `queue 'jobs' in vhost '/'`."""
    host, local = split(name)
    return f"{kind} '{local}' in vhost '{host}'"
