"""Reliable delivery over conduits (numbered channels): windows, ordering, retransmission and fragmentation."""
