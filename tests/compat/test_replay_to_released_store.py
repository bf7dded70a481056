"""A Store of release 0.4.0 cannot return a dead letter to only one of the queues that are bound to its address."""

import pytest

from compat.released_code import extract, older_release
from compat.upgraded_server import UpgradedServer
from forebay.cli.store.replay import Replay
from forebay.client.store.target import PublishTarget
from forebay.runtime.errors import UnimplementedError
from support.common.eventually import eventually
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


@older_release
async def test_replay_is_refused_unless_it_reaches_only_the_queue_where_the_letter_died(tmp_path):
    async def depths():
        return [(await store.queue(name)).status.ready for name in ("dead", "mail", "billing")]

    async def has_letter():
        return (await depths())[0]

    async def reject():
        async with store.consume("mail") as consumer:
            (await anext(aiter(consumer))).reject()
        await eventually(has_letter)

    released = extract("0.4.0", tmp_path / "released", "services", "tests/support")
    pods = StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    for server in pods.pods.values():
        server.code = released
    pods.queue("mail", bindings=["orders"], deadLetter={"address": "dead"})
    pods.queue("billing", bindings=["orders"])
    pods.queue("dead")
    try:
        await pods.start()
        await pods.wait_in_sync()
        async with pods.primary.client() as store:
            await store.publish("orders", b"order")
            await reject()
            with pytest.raises(UnimplementedError, match="--to-queue"):
                await Replay(store, "dead", PublishTarget()).run(None)
            await eventually(has_letter)
            assert await depths() == [1, 0, 1]
            await Replay(store, "dead", PublishTarget(queue="mail")).run(None)
            # The letter has now come through the default exchange, which has no other queue for its address.
            await reject()
            await Replay(store, "dead", PublishTarget()).run(None)
            assert await depths() == [0, 1, 1]
    finally:
        await pods.close()
