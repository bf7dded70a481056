"""Creates the queue from which a Consume stream receives replies."""

import asyncio

from forebay.common.cancellation import shielded
from forebay.common.errors import NotFoundError, invalid_field
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.reply_queues import DIRECT_REPLY_TO, reply_queue_name
from forebay.store.broker.queue import Queue
from forebay.store.broker.session import Session

KEY_BYTES = range(16, 65)


async def open_reply_queue(session: Session, start: pb.ConsumeStart) -> Queue:
    """Create the temporary queue from which a Consume stream receives direct replies.

    The queue is deleted when the session closes. It replaces the queue of an earlier stream with the same reply key.
    """
    host, local = split(start.queue)
    if len(start.reply_key) not in KEY_BYTES:
        raise invalid_field("start.reply_key", f"has {len(start.reply_key)} bytes: use 16 to 64 random ones")
    if local != DIRECT_REPLY_TO or not start.no_ack:
        raise invalid_field("start.reply_key", f"needs no_ack and the queue {DIRECT_REPLY_TO}: set both")
    if host not in session.broker.hosts or not session.principal.may_enter(host):
        raise NotFoundError(f"vhost '{host:.255}' does not exist, or is not permitted: name another")
    creating = asyncio.ensure_future(_replace(session, qualify(host, reply_queue_name(start.reply_key))))
    try:
        return await shielded(creating)
    except asyncio.CancelledError:
        creating.add_done_callback(lambda _: session.close())  # A creation outlasts its caller.
        raise


async def _replace(session: Session, name: str) -> Queue:
    queues = session.broker.queues
    await queues.idle(name)
    while earlier := queues.by_name.get(name):
        queues.delete(earlier, "exclusive")
        await queues.idle(name)
    return await session.create_private_queue(name)
