"""Overflow queues in Redis for the samples that a publisher cannot send yet.

Samples are spilled when too many earlier ones are unacknowledged, so that the transmit window is full. Each publisher
with the spill policy has its own queue, whose samples are later sent in order.
"""
