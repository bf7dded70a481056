"""A Store's grant to another namespace, and the resources of that namespace."""

from support.kube.operator_harness import resource

GRANT = {"namespace": "red", "names": ["red.*"], "read": ["events"]}


def child(kind, name, namespace="red", **spec):
    return resource(kind, name, namespace, **{"storeRef": {"name": "shop", "namespace": "news"}, **spec})
