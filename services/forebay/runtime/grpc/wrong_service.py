"""Refuses a gRPC call that was sent to the wrong kind of Forebay service.

The error says which kind of service the client has actually reached.
"""

from collections.abc import Collection

import grpc

from forebay.common.errors import WRONG_SERVICE, UnimplementedError
from forebay.common.grpc.status import as_status
from forebay.runtime.grpc.handlers import Context, Handler

OWNERS = {
    "forebay.store.v1.StoreService": "a Store",
    "forebay.outfeed.v1.OutfeedService": "an Outfeed",
    "forebay.announcer.v1.AnnouncerService": "an Announcer",
    "forebay.router.v1.RouterService": "a Router",
    "forebay.conduit.v1.ConduitService": "a ConduitNode",
    "forebay.shovel.v1.ShovelService": "a Shovel",
}
"""Maps the name of each main gRPC service to the kind of Forebay server that offers it, such as "a Store".

The text is used in the error for a client that has connected to the wrong kind of server. Each protobuf package listed
here belongs to only one kind.
"""


class WrongService:
    """Provides gRPC handlers that refuse calls meant for other kinds of Forebay service, with an explanation."""

    def __init__(self, served: Collection[str]) -> None:
        """Create the refusing handlers.

        `served` has the full names of the gRPC services that this server does offer.
        """
        own = next((kind for name, kind in OWNERS.items() if name in served), None)
        others = {name: kind for name, kind in OWNERS.items() if name not in served}
        self._handlers = {_package_of(name): _refusing(own, kind) for name, kind in others.items()} if own else {}

    def handler_for(self, method: str) -> Handler | None:
        """Return a handler that refuses `method` if it belongs to another kind of Forebay service, or else None.

        `method` has the form `/package.Service/Method`, and its protobuf package identifies the kind of service.
        """
        return self._handlers.get(_package_of(method))


def _package_of(name: str) -> str:
    """Return the package of `package.Service` or `/package.Service/Method`."""
    return name.removeprefix("/").rpartition(".")[0]


def _refusing(own: str, wanted: str) -> Handler:
    error = UnimplementedError(
        f"the service at this address is {own}, not {wanted}: check the address and its port",
        reason=WRONG_SERVICE,
        facts={"kind": own.split()[1]},
    )
    status = as_status(error, "")

    async def refuse(_requests: object, context: Context) -> None:
        await context.abort_with_status(status)

    # A stream handler fits every kind of method, and reads no request.
    return grpc.stream_stream_rpc_method_handler(refuse)
