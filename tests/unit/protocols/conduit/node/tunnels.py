"""Simulated paths that drop large datagrams."""


def limit_size(link, limit):
    """Make a link drop the datagrams that are larger than `limit` bytes."""
    transmit = link.transmit
    link.transmit = lambda size, now: transmit(size, now) if size <= limit else None
