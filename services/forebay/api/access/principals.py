"""The names in the certificates that the operator issues, and the words that stand for them in a rule."""

CLIENT_DOMAIN = ".client.forebay"
"""Ends the names that the operator issues to clients."""
KUBECTL = "kubectl"
"""The client that every service has, for the kubectl plugin."""
CLIENTS = "@clients"
"""Stands for the clients that the service itself lists."""
FOREBAY = "@forebay"
"""Stands for the plugin, and for the Shovels, Compactions and ScheduledBackups of the service's namespace."""
NOBODY = "nobody.invalid"
"""Stands in the only rule of a list that admits nobody, because an empty list would admit everybody."""


def client_principal(client: str, namespace: str) -> str:
    """Return the principal in a client's certificate."""
    return f"{client}.{namespace}{CLIENT_DOMAIN}"


def resource_principal(kind: str, name: str, namespace: str) -> str:
    """Return the principal of a Shovel, Compaction or ScheduledBackup. No client has it: their names have no dots."""
    return client_principal(f"{name}.{kind.lower()}", namespace)


def server_principal(kind: str, name: str, namespace: str) -> str:
    """Return the principal with which the pods of a service call each other."""
    return f"{name}-{kind.lower()}.{namespace}.svc"
