"""Reliable delivery over conduits: transmit windows, receive ordering, retransmission, packing and fragmentation."""
