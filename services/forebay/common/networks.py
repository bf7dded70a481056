"""Parses IP networks."""

from ipaddress import IPv4Network, IPv6Network, ip_network

LOOPBACK_NETWORKS = ("127.0.0.0/8", "::1")


def parse_network(text: str) -> IPv4Network | IPv6Network:
    """Parse an IP address or CIDR range from an allow-list.

    An IPv4-mapped address such as `::ffff:192.0.2.1`, which is how a dual-stack listener logs IPv4 clients, is
    converted to IPv4.
    """
    network = ip_network(text, strict=False)
    if isinstance(network, IPv6Network) and (mapped := network.network_address.ipv4_mapped):
        return IPv4Network((mapped, network.prefixlen - 96))
    return network
