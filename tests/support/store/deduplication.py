"""Declares a queue with a deduplication window, and publishes to it."""

from support.store.hub import RecordingPublisher, queue

WINDOW_MS = 60_000


def windowed(name="orders", **settings):
    return queue(name, **{"deduplication_window_ms": WINDOW_MS} | settings)


async def send(store, messages, name="", first=1):
    publisher = RecordingPublisher(store.hub, name, first)
    publisher.send(messages)
    outcomes = await publisher.outcomes(len(messages))
    publisher.session.close()
    return outcomes
