"""The inbox through which threads reach an event loop."""

from unittest.mock import Mock

import pytest

from forebay.client.inbox import Inbox


def run_last_wakeup(loop):
    callback, *arguments = loop.call_soon_threadsafe.call_args.args
    callback(*arguments)


def test_steps_that_gather_share_one_wakeup():
    loop, done = Mock(), []
    inbox = Inbox(loop)
    for batch in ("abc", "de"):
        for each in batch:
            inbox.post(done.append, each)
        run_last_wakeup(loop)
    assert ("".join(done), loop.call_soon_threadsafe.call_count) == ("abcde", 2)


def test_interrupted_post_does_not_stop_later_ones():
    loop, done = Mock(), []
    loop.call_soon_threadsafe.side_effect = [KeyboardInterrupt, None]
    inbox = Inbox(loop)
    with pytest.raises(KeyboardInterrupt):
        inbox.post(done.append, "a")
    inbox.post(done.append, "b")
    run_last_wakeup(loop)
    assert done == ["a", "b"]
