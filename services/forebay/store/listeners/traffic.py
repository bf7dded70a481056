"""Counts the messages of one gRPC connection."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from forebay.pb.store.v1 import store_pb2 as pb
    from forebay.store.queueing.delivery.outstanding import OutstandingDeliveries


class Traffic:
    """The messages that a connection has published and received."""

    __slots__ = ("_consumers", "_delivered_before", "published")

    def __init__(self) -> None:
        self.published = 0
        self._delivered_before = 0
        self._consumers: list[OutstandingDeliveries] = []

    def add_consumer(self, deliveries: OutstandingDeliveries) -> None:
        """Count a consumer's deliveries. They are read only for a status, so a delivery costs nothing extra."""
        self._consumers.append(deliveries)

    def remove_consumer(self, deliveries: OutstandingDeliveries) -> None:
        """Keep only the total of a consumer that has ended."""
        if deliveries in self._consumers:
            self._consumers.remove(deliveries)
            self._delivered_before += deliveries.next - 1

    def report(self, status: pb.ConnectionStatus) -> None:
        """Fill in the counts of a connection's status."""
        status.published = self.published
        status.delivered = self._delivered_before + sum(each.next - 1 for each in self._consumers)
        status.unacked = sum(each.count for each in self._consumers)
