"""Builds the principal names in the operator's certificates, and defines reserved words such as `@clients`."""

CLIENT_DOMAIN = ".client.forebay"
"""The suffix of the certificate names that the operator issues to clients. StoreUsers have a different suffix."""
KUBECTL = "kubectl"
"""The name of the client that the kubectl plugin uses. Every service has this client without listing it."""
CLIENTS = "@clients"
"""In an access rule, this principal stands for all clients in the service's `spec.clients`."""
FOREBAY = "@forebay"
"""In an access rule, this principal stands for Forebay's own callers.

They are the kubectl plugin, and the Shovels, Compactions and ScheduledBackups of the namespace.
"""
RESERVED_PREFIX = "@"
RESERVED_WORDS = (CLIENTS, FOREBAY)
"""The only principals that may start with `RESERVED_PREFIX`."""
NOBODY = "nobody.invalid"
"""A placeholder principal that matches no caller.

An access list that admits nobody needs a rule with it, because an empty list stands for the default.
"""


def client_principal(client: str, namespace: str) -> str:
    """Return the name in a client's certificate, `CLIENT.NAMESPACE.client.forebay`, which access rules match."""
    return f"{client}.{namespace}{CLIENT_DOMAIN}"


def client_of(principal: str, namespace: str) -> str:
    """Return the client of a namespace that has this certificate name, or an empty string for any other name."""
    client, _, domain = principal.partition(".")
    return client if domain == namespace + CLIENT_DOMAIN else ""


def resource_principal(kind: str, name: str, namespace: str) -> str:
    """Return the certificate name with which a Shovel, Compaction or ScheduledBackup calls a service.

    It cannot equal that of an ordinary client, because client names have no dots.
    """
    return client_principal(f"{name}.{kind.lower()}", namespace)


def server_principal(kind: str, name: str, namespace: str) -> str:
    """Return the principal with which the pods of a service call each other."""
    return f"{name}-{kind.lower()}.{namespace}.svc"
