"""The table of how the Store treats the messages of each kind of publisher."""

from typing import NamedTuple


class PublisherRules(NamedTuple):
    """The properties of one kind of publisher."""

    is_trusted: bool
    """Whether the Store has built its messages. Otherwise the fields that only the Store may set are cleared."""
    refused_if_host_full: bool
    """Whether its messages for a full virtual host are refused. A gRPC stream cannot wait: it may serve several."""
    learns_if_unstored: bool
    """Whether its confirms tell a message that was only passed on to MQTT subscribers from one that was stored."""
    keeps_refused: bool = False
    """Whether a refused message remains in another broker, which sends it again. It is then no dead letter."""
    is_deduplicated_by_id: bool = True
    """Whether a queue's `deduplicationWindow` applies. A backlog that moves here arrives as it was."""


GRPC_CLIENT = PublisherRules(is_trusted=False, refused_if_host_full=True, learns_if_unstored=True)
ADAPTER = PublisherRules(is_trusted=True, refused_if_host_full=False, learns_if_unstored=False)
"""The AMQP and MQTT listeners, which make the clients of a full virtual host wait."""
STORE = ADAPTER
"""The Store itself, with its dead letters and its records."""
MIGRATION = ADAPTER._replace(refused_if_host_full=True, keeps_refused=True, is_deduplicated_by_id=False)
"""Messages from another broker. They arrive on a gRPC stream, so nothing makes them wait."""
