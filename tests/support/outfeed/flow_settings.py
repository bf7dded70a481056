"""Changes the flow settings of a running peerfeed."""

from dataclasses import replace


async def configure(peer, **changes):
    peer.feed.flow = replace(peer.feed.flow, **changes)
    for _ in range(2):
        peer.feed.poll()
        await peer.run_until_idle()
