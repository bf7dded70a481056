"""Client for ShovelService."""

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.pb.shovel.v1.shovel_pb2_grpc import ShovelServiceStub

TIMEOUT = 30.0
"""Call timeout in seconds."""
REASON_HEADER, SHOVEL_HEADER, ADDRESS_HEADER = "x-shovel-reason", "x-shovel-name", "x-shovel-address"
"""Names of the headers that a shovel adds to a dead letter.

They give the reason for the failure, the shovel's name and the message's original address.
"""
HOPS_HEADER = "x-shovel-hops"
"""The number of Shovels that a message has passed."""
BACKLOG_UNKNOWN = frozenset({pb.SHOVEL_STATE_STARTING, pb.SHOVEL_STATE_PAUSED})
"""The shovel states in which the size of the source's backlog counts as unknown.

In these states the shovel may not have polled its source, so a backlog or lag of 0 can be a placeholder.
"""


class ShovelClient(ServiceClient):
    """Reads the status of a shovel."""

    async def status(self) -> pb.GetShovelResponse:
        """Return the shovel's state, endpoints, lag and counters.

        Raises:
            ServiceError: The call failed.
        """
        with service_errors(self._channel):
            return await ShovelServiceStub(self._channel.get()).GetShovel(pb.GetShovelRequest(), timeout=TIMEOUT)
