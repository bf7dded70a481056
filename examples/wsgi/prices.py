"""Answers the shop's requests for prices until Ctrl-C."""

from contextlib import suppress

from messaging import router

from forebay.client.router import BlockingThread, Message


def quote(thread: BlockingThread, request: Message) -> None:
    thread.reply(request, "price", b"%d" % (100 * len(request.body)))


with suppress(KeyboardInterrupt), router:
    router.thread("prices", quote).ended.result()
