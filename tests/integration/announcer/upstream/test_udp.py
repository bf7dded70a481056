"""Announces over UDP to a scripted tracker."""

import asyncio
import struct

import pytest

from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.udp_channel import CONNECTION_ID_TTL
from forebay.announcer.upstream.udp_upstream import CHANNEL_TTL, UdpUpstream
from support.announcer.dispatcher_harness import announce, spec
from support.announcer.trackers import V4, V6, UdpTracker
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.open_files import open_files
from support.common.ports import free_port, loopbacks

pytestmark = pytest.mark.slow
GOOD = UpstreamResponse(900.0, V4, b"", 3, 4)
NO_ID = UpstreamFailure(FailureCause.FAILURE_REASON, "unknown connection id")


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
async def fake_clock_udp(clock):
    """Create a client whose connection IDs age on a fake clock."""
    client = UdpUpstream(clock)
    yield client
    await client.close()


async def test_udp_announce_succeeds_and_carries_the_url_path(udp, udp_tracker):
    assert await udp.announce(spec(url=udp_tracker.url("/announce?pk=1")), announce()) == GOOD
    assert udp_tracker.announces[0].endswith(b"\x02\x0e/announce?pk=1")


async def test_one_connection_and_one_socket_serve_many_announces(udp, udp_tracker):
    for _ in range(3):
        assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.connects) == 1
    assert len(udp_tracker.sources) == 1


async def test_concurrent_udp_announces_share_one_connection_id_and_socket(udp, udp_tracker):
    pending = [udp.announce(spec(url=udp_tracker.url()), announce(f"t{number}")) for number in range(100)]
    assert await asyncio.gather(*pending) == [GOOD] * 100
    assert len(udp_tracker.connects) == 1
    assert len(udp_tracker.sources) == 1


async def test_lost_connect_packet_is_retransmitted(fast_retry_udp, udp_tracker):
    udp_tracker.drop_connects = 1
    assert await fast_retry_udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.connects) > 1


async def test_lost_announce_packet_is_retransmitted(fast_retry_udp, udp_tracker):
    udp_tracker.drop_announces = 2
    assert await fast_retry_udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.announces) > 2


async def test_udp_announce_times_out_after_nine_packets(udp_tracker):
    client = UdpUpstream(FakeClock(), timeout=0.001)
    udp_tracker.drop_connects = 100
    failed = await client.announce(spec(url=udp_tracker.url()), announce())
    assert failed == UpstreamFailure(FailureCause.TIMEOUT, "no response to 9 packets")
    await eventually(lambda: len(udp_tracker.connects) >= 9)
    assert len(udp_tracker.connects) == 9
    await client.close()


async def test_unsolicited_udp_packets_are_ignored(udp, udp_tracker):
    udp_tracker.send_unsolicited = True
    for _ in range(2):
        assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD


async def test_a_connection_id_is_used_for_sixty_seconds(fake_clock_udp, clock, udp_tracker):
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    clock.advance(CONNECTION_ID_TTL - 0.1)
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    assert len(udp_tracker.connects) == 1
    clock.advance(0.1)
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    assert len(udp_tracker.connects) == 2


async def test_udp_socket_is_reopened_after_the_channel_ttl(fake_clock_udp, clock, udp_tracker):
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    clock.advance(CHANNEL_TTL)
    assert await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.sources) == 2


async def test_udp_socket_is_reopened_after_an_unanswered_announce(udp, udp_tracker):
    """Its source address may be one that the machine no longer has."""
    udp_tracker.drop_announces = 1
    unanswered = asyncio.create_task(udp.announce(spec(url=udp_tracker.url()), announce()))
    await eventually(lambda: udp_tracker.announces)
    unanswered.cancel()
    await asyncio.wait([unanswered])
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.connects) == 2


async def test_replaced_socket_is_closed_when_its_last_request_ends(fake_clock_udp, clock, udp_tracker):
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    files = open_files()
    udp_tracker.drop_announces = 1
    held = asyncio.create_task(fake_clock_udp.announce(spec(url=udp_tracker.url()), announce()))
    await eventually(lambda: len(udp_tracker.announces) == 2)
    clock.advance(CHANNEL_TTL)
    assert await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert open_files() == files + 1
    held.cancel()
    await asyncio.wait([held])
    await eventually(lambda: open_files() == files)


async def test_idle_socket_is_closed_on_an_announce_to_another_tracker(fake_clock_udp, clock, udp_tracker):
    other = UdpTracker()
    await other.start()
    await fake_clock_udp.announce(spec(url=udp_tracker.url()), announce())
    files = open_files()
    clock.advance(CONNECTION_ID_TTL + 0.1)
    await fake_clock_udp.announce(spec(url=other.url()), announce())
    await eventually(lambda: open_files() == files)
    other.stop()


async def test_an_expired_connection_id_is_renewed_and_the_announce_sent_again(udp, udp_tracker):
    await udp.announce(spec(url=udp_tracker.url()), announce())
    udp_tracker.ids.clear()
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD
    assert len(udp_tracker.connects) == 2
    assert len(udp_tracker.announces) == 3


async def test_announce_fails_if_the_error_persists_with_a_new_connection_id(udp, udp_tracker):
    udp_tracker.refuse_announces = 2
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == NO_ID
    assert len(udp_tracker.announces) == 2


async def test_error_response_to_connect_fails_only_that_announce(udp, udp_tracker):
    udp_tracker.refuse_connects = 1
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == UpstreamFailure(
        FailureCause.FAILURE_REASON, "full"
    )
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD


async def test_truncated_udp_response_fails_as_bad_answer(udp, udp_tracker):
    udp_tracker.answer = bytes(4)
    assert (await udp.announce(spec(url=udp_tracker.url()), announce())).cause is FailureCause.BAD_ANSWER


async def test_udp_announce_to_a_closed_port_fails_as_connection_refused(udp):
    failed = await udp.announce(spec(url=f"udp://127.0.0.1:{free_port()}/announce"), announce())
    assert failed.cause is FailureCause.CONNECTION_REFUSED


@pytest.mark.usefixtures("no_names")
async def test_udp_announce_to_an_unresolvable_host_fails_as_name_unknown(udp):
    failed = await udp.announce(spec(url="udp://no-such-name.invalid:6969/announce"), announce())
    assert failed.cause is FailureCause.NAME_UNKNOWN


async def test_canceled_udp_announce_does_not_block_the_next(udp, udp_tracker):
    udp_tracker.drop_announces = 1
    pending = asyncio.create_task(udp.announce(spec(url=udp_tracker.url()), announce()))
    await eventually(lambda: udp_tracker.announces)
    pending.cancel()
    with pytest.raises(asyncio.CancelledError):
        await pending
    assert await udp.announce(spec(url=udp_tracker.url()), announce()) == GOOD


async def test_closing_the_udp_client_fails_in_flight_announces(udp_tracker):
    client = UdpUpstream(FakeClock())
    udp_tracker.drop_announces = 1000
    pending = asyncio.create_task(client.announce(spec(url=udp_tracker.url()), announce()))
    await eventually(lambda: udp_tracker.announces)
    await client.close()
    assert (await pending).cause is FailureCause.CONNECTION_LOST


@pytest.mark.skipif("::1" not in loopbacks(), reason="needs IPv6")
async def test_udp_response_over_ipv6_is_parsed_as_ipv6_peers(udp):
    tracker = UdpTracker()
    tracker.answer = struct.pack(">III", 900, 4, 3) + V6
    await tracker.start("::1")
    assert await udp.announce(spec(url=tracker.url()), announce()) == UpstreamResponse(900.0, b"", V6, 3, 4)
    tracker.stop()
