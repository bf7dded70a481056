"""Shuts a router down in an order that loses neither messages nor acknowledgements.

- First, `Subscribe` callers acknowledge their messages, and `Send` and `Request` calls get their answers. Client
  connections and links to other routers still work normally.
- Next, the peer routers learn that this router's clients are about to reconnect elsewhere. From then on, the peers
  buffer the messages for those clients.
- Then the clients stop sending, and read the messages that are queued for them.
- Finally, the remaining data is sent to the linked routers. This includes acknowledgements that this router was
  buffering for the clients of a router that stopped earlier.
"""

import asyncio

from forebay.common.ending import hand_over, until
from forebay.router.node import RouterNode

WORK_SHARE = 0.8
"""The fraction of the shutdown grace period in which subscribers and running calls may finish their work."""
STEP_SECONDS = 1.0
"""Time limit in seconds for each step of a router's shutdown, after running calls have had time to finish.

A step takes this long only if a client process or linked router is slow or does not answer.
"""


async def finish_work(node: RouterNode, grace: float) -> None:
    """Finish the router's work in progress, or pass it to other routers, within `grace` seconds.

    Afterwards, the remaining streams can be closed.
    """
    loop = asyncio.get_running_loop()
    deadline = loop.time() + grace

    def step_seconds() -> float:
        return min(STEP_SECONDS, (deadline - loop.time()) / 2)

    work_seconds = WORK_SHARE * grace
    await hand_over(node.gateway.finish(work_seconds), work_seconds)
    await hand_over(node.gateway.give_up(), step_seconds())

    attached = [attachment for attachment in node.processes if attachment.monitored]
    node.switch.announce_moving([name for attachment in attached for name in attachment.threads])
    node.quiesce()
    await hand_over(node.neighbors.flush(), step_seconds())

    for attachment in attached:
        attachment.request_stop()
    await hand_over(until(lambda: all(attachment.is_quiet for attachment in attached)), step_seconds())

    node.neighbors.pass_on_receipts()
    await hand_over(node.neighbors.flush(), step_seconds())
