"""Chooses and stores the default virtual host of each user, for MQTT clients that specify none.

Because the choice is stored, giving the user access to another virtual host does not move its clients there.
"""

from forebay.common.qualified_names import DEFAULT_HOST
from forebay.store.access.principal import Principal
from forebay.store.broker.table import Table
from forebay.store.mqtt import records


def default_host(table: Table, user: Principal) -> str:
    """Return the default virtual host for a user's MQTT clients.

    It stays the same for as long as the user's permissions include it.
    """
    if (known := records.DEFAULT_HOST.get(table, user.name)) and user.may_enter(known):
        return known
    host = user.default_host
    if host != DEFAULT_HOST:
        records.DEFAULT_HOST.put(table, user.name, host)
    elif user.may_enter(host):
        records.DEFAULT_HOST.delete(table, user.name)
    return host
