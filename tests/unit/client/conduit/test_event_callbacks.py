import asyncio

from forebay.client.conduit.event_callbacks import EventCallbacks


async def test_close_waits_for_the_cleanup_of_a_callback_that_it_cancels():
    async def callback():
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            cleaned.append(True)

    callbacks, cleaned = EventCallbacks(), []
    callbacks.follow(callback())
    await asyncio.sleep(0)
    await callbacks.close(0)
    assert (cleaned, callbacks.busy) == ([True], False)
