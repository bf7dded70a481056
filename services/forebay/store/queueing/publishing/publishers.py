"""Rules for how the Store deduplicates, checks and confirms messages, for each kind of publisher."""

from typing import NamedTuple


class PublisherRules(NamedTuple):
    """How the Store treats the messages of one kind of publisher."""

    is_trusted: bool
    """Whether the Store's own code has built these messages, rather than a client.

    If not, the Store clears the fields that only it may set.
    """
    refused_if_host_full: bool
    """Whether this publisher's messages are refused if their virtual host has reached its storage limit.

    If not, a client is paused instead. A gRPC stream cannot be paused for one virtual host, because it may publish to
    several.
    """
    learns_if_unstored: bool
    """Whether this publisher's confirms explain why a message, although not refused, is not stored durably.

    Such a message is unroutable, transient, or only passed on to MQTT subscribers.
    """
    keeps_refused: bool = False
    """Whether the source of the messages, such as another broker, keeps those that are refused.

    If so, the Store does not dead-letter refused messages, and a full queue refuses them even with `drop-head`.
    """
    is_deduplicated_by_id: bool = True
    """Whether a queue's `deduplicationWindow` applies.

    It does not for a backlog that is migrated from another broker.
    """


GRPC_CLIENT = PublisherRules(is_trusted=False, refused_if_host_full=True, learns_if_unstored=True)
ADAPTER = PublisherRules(is_trusted=True, refused_if_host_full=False, learns_if_unstored=False)
"""Rules for messages that arrive through the AMQP and MQTT servers.

Those servers pause their clients while a virtual host is full, so the messages need not be refused.
"""
STORE = ADAPTER
"""Rules for the messages that the Store itself publishes: dead letters, and records in its internal queues."""
REPLAY = STORE._replace(keeps_refused=True, is_deduplicated_by_id=False)
"""Rules for the messages that move between a queue and its failed jobs."""
MIGRATION = ADAPTER._replace(refused_if_host_full=True, keeps_refused=True, is_deduplicated_by_id=False)
"""Rules for messages that are migrated from another broker.

They are refused if their virtual host is full, because they arrive on a gRPC stream, which is not paused for that.
"""
