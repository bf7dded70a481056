"""Remembers the virtual host of the clients that name none, so that a new permission does not move them."""

from forebay.store.access.principal import Principal
from forebay.store.broker.table import Table
from forebay.store.mqtt import records
from forebay.util.qualified_names import DEFAULT_HOST


def default_host(table: Table, user: Principal) -> str:
    """Return the virtual host that a user's clients have had so far, for as long as its permissions include it."""
    if (known := records.DEFAULT_HOST.get(table, user.name)) and user.may_enter(known):
        return known
    host = user.default_host
    if host != DEFAULT_HOST:
        records.DEFAULT_HOST.put(table, user.name, host)
    elif user.may_enter(host):
        records.DEFAULT_HOST.delete(table, user.name)
    return host
