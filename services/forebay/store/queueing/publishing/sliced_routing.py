"""Routes many messages without holding up the event loop, with the same result as if it had routed them in one step."""

from collections.abc import Sequence
from functools import partial

from forebay.common.turns import map_in_turns
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.batch_routing import MessageRouter
from forebay.store.queueing.publishing.topology import KnownMatches

REPETITIONS = 2
"""How often routing begins again in turns because queues, exchanges or bindings have changed meanwhile."""


async def route_in_turns(router: MessageRouter, messages: Sequence[pb.Message]) -> list[tuple[str, ...]]:
    """Return the queues to which each message is routed at the moment when this function returns.

    The caller must publish the messages without awaiting anything else. If changes never cease, the last attempt takes
    a single step, in which only the exchanges that have just changed match their bindings again.
    """
    version = router.topology.version
    routes = await map_in_turns(router.route, messages)
    route_again = partial(router.route, known=KnownMatches())
    for _ in range(REPETITIONS):
        if version == router.topology.version:
            break
        version = router.topology.version
        routes = await map_in_turns(route_again, messages)
    return routes if version == router.topology.version else list(map(route_again, messages))
