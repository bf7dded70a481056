"""The names under which a Store knows the resources of other namespaces: it serves only those of its own."""

from forebay.api.store_names import NAME_FIELDS, TEAM_SUFFIX, team_of
from forebay_operator.body import Body, Identity, name_of, referenced_namespace


def is_foreign(child: Body) -> bool:
    """Return whether a resource refers to a Store of another namespace."""
    return bool(referenced_namespace(child, "storeRef") != child["metadata"]["namespace"])


def configured_name(child: Body) -> str:
    """Return a resource's name in the configuration. It is unique, because a namespace has no dots."""
    return f"{name_of(child)}.{child['metadata']['namespace']}{TEAM_SUFFIX}" if is_foreign(child) else name_of(child)


def client_name(child: Body) -> str:
    """Return the name by which clients know a queue, exchange, user or policy."""
    return str(child["spec"].get(NAME_FIELDS[child["kind"]]) or name_of(child))


def team_login(namespace: str, username: str) -> str:
    """Return the login name of a user of another namespace."""
    return f"{namespace}.{username}"


def configured_identity(child: Body) -> Identity:
    """Return a resource's identity in the configuration."""
    return child["kind"], referenced_namespace(child, "storeRef"), configured_name(child)


def home_namespace(manifest: Body) -> str:
    """Return the namespace that a manifest of the configuration comes from; empty for the Store's own."""
    return team_of(name_of(manifest))


def home_name(manifest: Body) -> str:
    """Return `NAMESPACE/NAME` of the resource that a relocated manifest comes from."""
    name, _, namespace = name_of(manifest).removesuffix(TEAM_SUFFIX).rpartition(".")
    return f"{namespace}/{name}"


def home_identity(configured: Identity) -> Identity:
    """Return the identity of the resource that has this one in the configuration."""
    kind, _, name = configured
    namespace = team_of(name)
    return (kind, namespace, name.removesuffix(f".{namespace}{TEAM_SUFFIX}")) if namespace else configured


def relocated(child: Body) -> Body:
    """Return a resource of another namespace as a manifest of its Store's namespace."""
    reference = child["spec"]["storeRef"]
    metadata = child["metadata"] | {"name": configured_name(child), "namespace": reference["namespace"]}
    return child | {"metadata": metadata, "spec": child["spec"] | {"storeRef": {"name": reference["name"]}}}
