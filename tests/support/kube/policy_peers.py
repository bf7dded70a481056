"""The NetworkPolicy peers that a service admits by default, without the operator's."""


def pods_in(*namespaces):
    term = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": list(namespaces)}
    return {"namespaceSelector": {"matchExpressions": [term]}}


OWN_NAMESPACE = {"podSelector": {}}
DEFAULT_MONITORS = [OWN_NAMESPACE, pods_in("monitoring")]
