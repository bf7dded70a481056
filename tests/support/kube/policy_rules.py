"""Evaluates NetworkPolicies, and translates them into nftables rules for the pods of the test cluster."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address, ip_network

from support.kube.client import Body

TABLE = "inet forebay-policies"
POD_NETWORK = "10.88.0.0/16"
"""As in tests/cluster/lib.sh."""


@dataclass(frozen=True)
class Pod:
    """What a policy can know of a pod."""

    ip: str
    namespace: str
    labels: Mapping[str, str]
    namespace_labels: Mapping[str, str]
    ports: Mapping[str, int]


def pods_of(namespace: Body, bodies: Sequence[Body]) -> Iterator[Pod]:
    """Yield the pods that hold an address."""
    for body in bodies:
        if body["status"].get("podIP") and body["status"]["phase"] in ("Pending", "Running"):
            ports = (port for container in body["spec"]["containers"] for port in container.get("ports", ()))
            yield Pod(
                ip=body["status"]["podIP"],
                namespace=namespace["metadata"]["name"],
                labels=body["metadata"].get("labels", {}),
                namespace_labels=namespace["metadata"]["labels"],
                ports={port["name"]: port["containerPort"] for port in ports if "name" in port},
            )


def ruleset(pods: Sequence[Pod], policies: Sequence[Body]) -> str:
    """Return a script that replaces the table. A pod that it does not know yet neither sends nor receives.

    The node's own traffic, such as a probe, is not forwarded, and so always passes, as Kubernetes requires. Traffic to
    the node, which runs the API server, needs an egress rule for the port of the endpoint, not that of its Service.
    """
    chains = "".join(_chain(direction, pods, policies) for direction in ("Egress", "Ingress"))
    chains += _node_chain(pods, policies)
    return f"add table {TABLE}\ndelete table {TABLE}\ntable {TABLE} {{\n{chains}}}\n"


def admits(target: Pod, port: str, caller: Pod, policies: Sequence[Body]) -> bool:
    """Return whether the ingress rules let a caller reach a port, which is given as `tcp/7672`."""
    protocol, number = port.split("/")
    for match in _allowed_ports("Ingress", target, caller, policies):
        first, _, last = match.removeprefix(f"{protocol} dport ").partition("-")
        if not match or (first.isdigit() and int(first) <= int(number) <= int(last or first)):
            return True
    return False


def _chain(direction: str, pods: Sequence[Pod], policies: Sequence[Body]) -> str:
    lines = ["type filter hook forward priority 0; policy accept;", "ct state established,related accept"]
    for pod in pods:
        for other in pods:
            source, target = (other, pod) if direction == "Ingress" else (pod, other)
            allowed = _allowed_ports(direction, pod, other, policies)
            lines += [f"ip saddr {source.ip} ip daddr {target.ip} {ports} accept" for ports in allowed]
    lines.append(f"ip saddr {POD_NETWORK} ip daddr {POD_NETWORK} drop")
    body = "\n".join(lines)
    return f"chain {direction} {{\n{body}\n}}\n"


def _node_chain(pods: Sequence[Pod], policies: Sequence[Body]) -> str:
    lines = ["type filter hook input priority 0; policy accept;", "ct state established,related accept"]
    for pod in pods:
        lines += [f"ip saddr {pod.ip} {match} accept" for match in _allowed_at_node(pod, policies)]
    lines.append(f"ip saddr {POD_NETWORK} iifname != lo drop")
    body = "\n".join(lines)
    return f"chain Node {{\n{body}\n}}\n"


def _allowed_at_node(pod: Pod, policies: Sequence[Body]) -> Iterator[str]:
    """Yield a match for each address and port of the node that a pod may reach."""
    node = Pod("", "", {}, {}, {})
    specs = _specs("Egress", pod, policies)
    if not specs:
        yield ""
    for rule in (rule for spec in specs for rule in spec.get("egress", ())):
        blocks = [peer["ipBlock"] for peer in rule.get("to", ()) if "ipBlock" in peer]
        for address in map(_destination, blocks) if rule.get("to") else [""]:
            yield from (f"{address} {ports}" for ports in _ports(rule, node))


def _destination(block: Body) -> str:
    return " ".join([f"ip daddr {block['cidr']}", *(f"ip daddr != {each}" for each in block.get("except", ()))])


def _specs(direction: str, pod: Pod, policies: Sequence[Body]) -> list[Body]:
    specs = [each["spec"] for each in policies if each["metadata"]["namespace"] == pod.namespace]
    return [spec for spec in specs if direction in spec["policyTypes"] and _selects(spec["podSelector"], pod.labels)]


def _allowed_ports(direction: str, pod: Pod, other: Pod, policies: Sequence[Body]) -> Iterator[str]:
    """Yield a match for each port that the policies of `pod` allow with `other`. An empty one matches all ports."""
    specs = _specs(direction, pod, policies)
    if not specs:
        yield ""
    for rule in (rule for spec in specs for rule in spec.get(direction.lower(), ())):
        peers = rule.get("from" if direction == "Ingress" else "to")
        if not peers or any(_is_peer(peer, pod.namespace, other) for peer in peers):
            yield from _ports(rule, pod if direction == "Ingress" else other)


def _ports(rule: Body, target: Pod) -> Iterator[str]:
    if not rule.get("ports"):
        yield ""
    for each in rule.get("ports", ()):
        port = each.get("port", "1-65535")
        if port in target.ports or not str(port)[0].isalpha():
            last = f"-{each['endPort']}" if "endPort" in each else ""
            yield f"{each['protocol'].lower()} dport {target.ports.get(port, port)}{last}"


def _is_peer(peer: Body, namespace: str, pod: Pod) -> bool:
    if block := peer.get("ipBlock"):
        inside, *excepted = (
            ip_address(pod.ip) in ip_network(each) for each in (block["cidr"], *block.get("except", ()))
        )
        return inside and not any(excepted)
    if "namespaceSelector" in peer:
        is_in_namespace = _selects(peer["namespaceSelector"], pod.namespace_labels)
    else:
        is_in_namespace = pod.namespace == namespace
    return is_in_namespace and _selects(peer.get("podSelector", {}), pod.labels)


def _selects(selector: Body, labels: Mapping[str, str]) -> bool:
    for term in selector.get("matchExpressions", ()):
        is_found = labels.get(term["key"]) in term["values"] if "values" in term else term["key"] in labels
        if is_found != (term["operator"] in ("In", "Exists")):
            return False
    return selector.get("matchLabels", {}).items() <= labels.items()
