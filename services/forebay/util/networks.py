"""Parses IP networks."""

from ipaddress import IPv4Network, IPv6Network, ip_network


def parse_network(text: str) -> IPv4Network | IPv6Network:
    """Parse an entry of an allow-list. `::ffff:192.0.2.1`, as a dual-stack listener logs it, is an IPv4 address."""
    network = ip_network(text, strict=False)
    if isinstance(network, IPv6Network) and (mapped := network.network_address.ipv4_mapped):
        return IPv4Network((mapped, network.prefixlen - 96))
    return network
