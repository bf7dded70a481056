"""The queues of set-aside letters, as 0.5.0 first stored them."""

from compat.channels import amqp_channel, bodies
from support.store.recorded_data import extract
from support.store.server import StoreServer


async def test_recorded_letters_open_in_both_queues_and_can_be_resent(tmp_path):
    """Never record the file again. Two messages each of `plain` and `promised` were rejected without a target.

    `plain` has the dead-letter exchange `amq.fanout`. `promised` had a policy with AtLeastOnce, now removed.
    """
    server = StoreServer(tmp_path)
    extract("set-aside-v1.tar.xz", server.data)
    server.enable_amqp()
    server.queue("dead")
    server.policy("letters", "^promised$", deadLetter={"address": "dead"})
    try:
        await server.start()
        with amqp_channel(server) as channel:
            channel.queue_declare("watcher", durable=True)
            channel.queue_bind("watcher", "amq.fanout")
        async with server.client() as store:
            assert await store.resend("amq.set-aside") == 2
            assert await store.resend("amq.set-aside.kept") == 2
        with amqp_channel(server) as channel:
            assert bodies(channel, "watcher") == [b"plain", b"plain" * 1000]
            assert bodies(channel, "dead") == [b"promised", b"promised" * 1000]
    finally:
        await server.close()
