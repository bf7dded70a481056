"""Remembers the virtual host of the clients that name none, so that a new permission does not move them."""

from forebay.store.access.principal import Principal
from forebay.store.broker.table import Table
from forebay.util.qualified_names import DEFAULT_HOST

PREFIX = "host/"
"""A key continues with a login name. `/` needs no record, because it takes precedence in any case."""


def default_host(table: Table, user: Principal) -> str:
    """Return the virtual host that a user's clients have had so far, for as long as its permissions include it."""
    key = PREFIX + user.name
    if (known := table.values.get(key)) and user.may_enter(known.decode()):
        return known.decode()
    host = user.default_host
    if host != DEFAULT_HOST:
        table.put(key, host.encode())
    elif user.may_enter(host):
        table.delete(key)
    return host
