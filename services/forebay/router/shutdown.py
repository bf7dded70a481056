"""Stops a router in an order that loses neither messages nor receipts.

1. Subscribers acknowledge their deliveries, and calls get their answers. Processes and links still work.
2. Peers learn that the processes are moving, and keep their messages from then on.
3. Processes stop sending, and read what is queued for them.
4. The links pass on what is left, including the receipts that wait for the processes of a router that stopped before.
"""

import asyncio

from forebay.router.node import RouterNode
from forebay.runtime.ending import hand_over, until

WORK_SHARE = 0.8
"""Part of the grace period for the first step."""
STEP_SECONDS = 1.0
"""Limit of each later step, which only a silent or slow process or link reaches."""


async def finish_work(node: RouterNode, grace: float) -> None:
    """Return within `grace` seconds, as soon as the router's remaining streams can be ended."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + grace

    def step_seconds() -> float:
        return min(STEP_SECONDS, (deadline - loop.time()) / 2)

    work_seconds = WORK_SHARE * grace
    await hand_over(node.gateway.finish(work_seconds), work_seconds)
    await hand_over(node.gateway.give_up(), step_seconds())

    attached = [each for each in node.processes if each.monitored]
    node.switch.announce_moving([name for each in attached for name in each.threads])
    node.quiesce()
    await hand_over(node.neighbors.flush(), step_seconds())

    for attachment in attached:
        attachment.request_stop()
    await hand_over(until(lambda: all(each.is_quiet for each in attached)), step_seconds())

    node.neighbors.pass_on_receipts()
    await hand_over(node.neighbors.flush(), step_seconds())
