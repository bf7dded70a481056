"""Renames resources from other namespaces, so that they can be included in a Store's configuration.

A Store only accepts resources of its own namespace. The operator therefore presents the others under that namespace,
with unique names.
"""

from forebay.api.store_names import NAME_FIELDS, TEAM_SUFFIX, team_of
from forebay_operator.body import Body, Identity, name_of, referenced_namespace


def is_foreign(child: Body) -> bool:
    """Return whether a resource refers to a Store of another namespace."""
    return bool(referenced_namespace(child, "storeRef") != child["metadata"]["namespace"])


def configured_name(child: Body) -> str:
    """Return the name of a child resource, such as a StoreQueue, within its Store's configuration.

    A resource from another namespace is named `NAME.NAMESPACE.forebay-team`. This is unambiguous, because namespace
    names have no dots.
    """
    return f"{name_of(child)}.{child['metadata']['namespace']}{TEAM_SUFFIX}" if is_foreign(child) else name_of(child)


def client_name(child: Body) -> str:
    """Return the name that messaging clients use for a queue, exchange, user or policy.

    It is the name set in the resource's spec, or else its `metadata.name`.
    """
    return str(child["spec"].get(NAME_FIELDS[child["kind"]]) or name_of(child))


def team_login(namespace: str, username: str) -> str:
    """Return the login name, `NAMESPACE.USERNAME`, of a StoreUser that is in a different namespace than its Store."""
    return f"{namespace}.{username}"


def configured_identity(child: Body) -> Identity:
    """Return a resource's identity as it appears in its Store's configuration."""
    return child["kind"], referenced_namespace(child, "storeRef"), configured_name(child)


def home_namespace(manifest: Body) -> str:
    """Return the original namespace of a resource, given its manifest in a Store's configuration.

    The result is empty if the resource is in the Store's own namespace.
    """
    return team_of(name_of(manifest))


def home_name(manifest: Body) -> str:
    """Return the Kubernetes `NAMESPACE/NAME` of a resource that uses a Store in another namespace.

    `manifest` is the renamed copy of that resource in the Store's configuration.
    """
    name, _, namespace = name_of(manifest).removesuffix(TEAM_SUFFIX).rpartition(".")
    return f"{namespace}/{name}"


def home_identity(configured: Identity) -> Identity:
    """Return the Kubernetes kind, namespace and name of a resource in a Store's configuration.

    Resources from other namespaces are renamed in the configuration, and this reverses the renaming.
    """
    kind, _, name = configured
    namespace = team_of(name)
    return (kind, namespace, name.removesuffix(f".{namespace}{TEAM_SUFFIX}")) if namespace else configured


def relocated(child: Body) -> Body:
    """Rewrite a resource from another namespace so that it appears to be in its Store's namespace.

    It gets a new name that is unique there.
    """
    reference = child["spec"]["storeRef"]
    metadata = child["metadata"] | {"name": configured_name(child), "namespace": reference["namespace"]}
    return child | {"metadata": metadata, "spec": child["spec"] | {"storeRef": {"name": reference["name"]}}}
