"""A program with several event loops gets no tracebacks from gRPC's poller."""

import asyncio
import logging
import socket

import pytest

from forebay.client.channels import open_channel

POLLER_CALLBACK = "PollerCompletionQueue._handle_events"


def test_call_that_outlives_its_loop_logs_nothing_on_the_next(caplog):
    async def start_call(channel):
        call = channel.get().unary_unary("/any/Method")(b"", wait_for_ready=True)
        # The call starts while the channel waits for a server that never answers.
        await channel.get().wait_for_state_change(channel.get().get_state())
        return call

    async def fail_call(address):
        channel = open_channel(address)
        await channel.get().unary_unary("/any/Method")(b"", timeout=0.05, wait_for_ready=True).code()
        await channel.close()

    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        first = open_channel(address)
        call = asyncio.run(start_call(first))
        assert call.cancelled()
        asyncio.run(fail_call(address))
    assert POLLER_CALLBACK not in caplog.text


@pytest.mark.parametrize(
    ("callback", "error", "is_logged"),
    [
        (POLLER_CALLBACK, BlockingIOError(), False),
        (POLLER_CALLBACK, RuntimeError("Event loop is closed"), False),
        (POLLER_CALLBACK, RuntimeError("another problem"), True),
        ("on_message", RuntimeError("Event loop is closed"), True),
        ("on_message", BlockingIOError(), True),
    ],
)
def test_only_the_harmless_errors_are_hidden(caplog, callback, error, is_logged):
    open_channel("127.0.0.1:1")
    logging.getLogger("asyncio").error("Exception in callback %s", callback, exc_info=error)
    assert bool(caplog.records) == is_logged
