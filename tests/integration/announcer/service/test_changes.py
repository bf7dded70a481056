"""Changes of the configuration of a running announcer."""

import socket

import pytest

from forebay.common.errors import FailedPreconditionError, NotFoundError
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.announce_requests import announce, padded_id
from support.announcer.trackers import V4
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(make_announcer):
    server = make_announcer()
    await server.start()
    return server


@pytest.fixture
async def disabled_client(server, tracker):
    """Connect to an announcer whose only forwarder was disabled by `retry in: never`."""
    server.forwarder("one", tracker.url("/never"))
    await apply_config(server)
    await announce(server)
    async with server.client() as client:
        await eventually(lambda: disabled(client, "one"))
        yield client


async def apply_config(server):
    results = await server.apply()
    assert all(result.applied for result in results.values()), results


async def forwarder_status(client, name):
    return next(each for each in await client.forwarders() if each.name == name)


async def test_interval_and_tracker_id_changes_apply_without_a_restart(server):
    assert (await announce(server))[b"interval"] == 1800
    server.spec = {"announces": {"interval": "20m", "minInterval": "5m", "trackerId": "lan/1"}}
    await apply_config(server)
    answer = await announce(server)
    assert (answer[b"interval"], answer[b"min interval"], answer[b"tracker id"]) == (1200, 300, b"lan/1")
    assert answer[b"incomplete"] == 1, "swarms stay"


async def test_torrent_deny_list_applies_without_a_restart(server):
    server.spec = {"torrents": {"mode": "deny", "infoHashes": [padded_id("torrent").hex().upper()]}}
    await apply_config(server)
    assert await announce(server) == {b"failure reason": b"this torrent is not tracked here"}
    assert b"interval" in await announce(server, torrent="other")


async def test_trusted_proxy_change_applies_without_a_restart(server):
    server.spec = {"announces": {"trustedProxies": ["127.0.0.0/8"]}}
    await apply_config(server)
    from aiohttp import ClientSession

    async with ClientSession() as http:
        url = f"http://127.0.0.1:{server.port}/announce?info_hash={'a' * 20}&peer_id={'b' * 20}&port=1&compact=1"
        async with http.get(url, headers={"X-Forwarded-For": "203.0.113.9"}) as response:
            assert b"11:external ip4:\xcb\x00q\x09" in await response.read()


async def test_swarms_survive_a_listener_port_change(server):
    await announce(server, peer="before", port=1001)
    server.port = free_port()
    await apply_config(server)
    assert (await announce(server, peer="after", port=1002))[b"incomplete"] == 2


async def test_disabled_http_listener_refuses_connections(server):
    server.spec = {"listeners": {"http": {"enabled": False}}}
    await apply_config(server)
    with pytest.raises(OSError, match="refused"), socket.create_connection(("127.0.0.1", server.port), 5):
        pass


async def test_port_conflict_is_reported_as_a_violation_and_swarms_survive(server):
    await announce(server, peer="before")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        server.spec = {"listeners": {"http": {"port": port}}, "announces": {"interval": "20m"}}
        results = await server.apply()
    (violation,) = results["Announcer/lan"].violations
    assert violation.field == "spec.listeners.http"
    assert str(port) in violation.description
    assert "choose another" in violation.description
    server.spec = {}
    await apply_config(server)
    assert (await announce(server, peer="after", port=1002))[b"incomplete"] == 2


@pytest.mark.parametrize("protocol", ["http", "udp"])
async def test_listener_binds_a_freed_port_without_another_apply(server, protocol):
    kind = socket.SOCK_STREAM if protocol == "http" else socket.SOCK_DGRAM
    with socket.socket(type=kind) as taken:
        taken.bind(("127.0.0.1", 0))
        if protocol == "http":
            taken.listen()
        server.spec = {"listeners": {protocol: {"port": taken.getsockname()[1]}}}
        assert not (await server.apply())["Announcer/lan"].applied
        (degradation,) = await server.degradations()
        assert (degradation.reason, degradation.kind) == ("NotListening", "")
        assert degradation.message.endswith("free the port or choose another (retrying automatically)")
    await eventually(server.is_healthy, within=30)
    with socket.socket(type=kind) as probe, pytest.raises(OSError, match="in use"):
        probe.bind(("127.0.0.1", server.spec["listeners"][protocol]["port"]))


async def test_forwarders_can_be_added_and_removed_at_runtime(server, tracker):
    await announce(server)
    server.forwarder("one", tracker.url())
    await apply_config(server)
    await announce(server)
    await eventually(lambda: len(tracker.requests) == 1)
    await eventually(lambda: returns_upstream_peer(server))
    del server.forwarders["one"]
    await apply_config(server)
    async with server.client() as client:
        assert await client.forwarders() == []


async def returns_upstream_peer(server):
    return V4 in (await announce(server, peer="late", port=1004))[b"peers"]


async def test_disabled_forwarder_reports_its_reason_and_can_be_enabled_by_rpc(server, tracker):
    server.forwarder("one", tracker.url("/never"))
    await apply_config(server)
    await announce(server)
    async with server.client() as client:
        one = await eventually(lambda: disabled(client, "one"))
        assert (one.cause, one.reason) == ("RETRY_NEVER", "overloaded")
        assert one.tracker == f"http://127.0.0.1:{tracker.port}"
        (degradation,) = await server.degradations()
        assert (degradation.reason, degradation.kind, degradation.name) == ("ForwarderDisabled", "Forwarder", "one")
        enabled = await client.enable("one")
        assert enabled.condition == pb.FORWARDER_CONDITION_ENABLED
        assert [each.name for each in await server.degradations()] == ["one"], "no announce has succeeded yet"


async def disabled(client, name):
    found = await forwarder_status(client, name)
    return found if found.condition == pb.FORWARDER_CONDITION_DISABLED else None


async def test_spec_change_enables_a_disabled_forwarder(server, tracker, disabled_client):
    server.forwarder("one", tracker.url("/announce"))
    await apply_config(server)
    assert (await forwarder_status(disabled_client, "one")).condition == pb.FORWARDER_CONDITION_ENABLED
    await announce(server)
    await eventually(lambda: answered(disabled_client, "one"))


async def answered(client, name):
    return (await forwarder_status(client, name)).answers == 1


async def test_announcer_spec_change_does_not_enable_a_disabled_forwarder(server, disabled_client):
    server.spec = {"forwarding": {"workers": 3, "attempts": 2}}
    await apply_config(server)
    assert await disabled(disabled_client, "one")
    assert (await disabled_client.queue()).max_workers == 6


async def test_paused_forwarder_gets_no_announces_until_resumed(server, tracker):
    server.forwarder("one", tracker.url(), pause=True)
    await apply_config(server)
    await announce(server)
    async with server.client() as client:
        one = await forwarder_status(client, "one")
        assert (one.condition, one.reason) == (pb.FORWARDER_CONDITION_PAUSED, "spec.pause is true")
        assert (await client.queue()).pending == 0
        with pytest.raises(FailedPreconditionError, match=r"set spec\.pause to false"):
            await client.enable("one")
    server.forwarder("one", tracker.url())
    await apply_config(server)
    await announce(server)
    await eventually(lambda: tracker.requests)


async def test_disabled_forwarder_stays_disabled_after_pause_and_resume(server, tracker, disabled_client):
    server.forwarder("one", tracker.url("/never"), pause=True)
    await apply_config(server)
    assert (await forwarder_status(disabled_client, "one")).condition == pb.FORWARDER_CONDITION_PAUSED
    server.forwarder("one", tracker.url("/never"))
    await apply_config(server)
    assert (await disabled(disabled_client, "one")).cause == "RETRY_NEVER"


async def test_forwarder_failure_policy_overrides_the_announcer_default(server, tracker):
    server.spec = {"forwarding": {"attempts": 5}}
    server.forwarder("one", tracker.url("/500"), failurePolicy={"attempts": 1, "failThreshold": 1})
    server.forwarder("two", tracker.url("/503"), failurePolicy={"attempts": 1, "failThreshold": 0})
    await apply_config(server)
    await announce(server)
    async with server.client() as client:
        one = await eventually(lambda: disabled(client, "one"))
        assert one.cause == "TOO_MANY_FAILURES"
        two = await eventually(lambda: failed(client, "two"))
        assert two.condition == pb.FORWARDER_CONDITION_ENABLED


async def failed(client, name):
    found = await forwarder_status(client, name)
    return found if found.failures else None


async def test_invalid_forwarder_spec_leaves_its_state_unchanged(server, tracker, disabled_client):
    server.forwarder("one", tracker.url("/never"), timeout="0s")
    results = await server.apply()
    assert results["Forwarder/one"].violations[0].field == "spec.timeout"
    assert await disabled(disabled_client, "one")


async def test_an_unknown_forwarder_cannot_be_enabled(server):
    async with server.client() as client:
        with pytest.raises(NotFoundError, match="'nobody'"):
            await client.enable("nobody")


async def test_url_passkeys_do_not_appear_in_results_status_or_logs(server, tracker):
    server.forwarder("one", tracker.url("/never?passkey=secret-key"))
    server.forwarder("two", "http://:1/announce?passkey=secret-key")
    results = await server.apply()
    assert "secret-key" not in str(results)
    await announce(server)
    async with server.client() as client:
        one = await eventually(lambda: disabled(client, "one"))
    assert "secret-key" not in str(one)
    assert "secret-key" not in server.log_text()


async def test_a_forwarder_recovers_by_itself_after_its_tracker_restarts(server, tracker):
    server.forwarder("one", tracker.url(), failurePolicy={"suspension": "1s"})
    await apply_config(server)
    await tracker.stop()
    await announce(server)
    await eventually(lambda: "forwarder suspended" in server.log_text())
    assert [each.reason for each in await server.degradations()] == ["ForwarderUnavailable"]
    await tracker.start(port=tracker.port)
    async with server.client() as client:
        await eventually(lambda: answered(client, "one"))
        assert (await forwarder_status(client, "one")).last_error == "connection failed: Connection refused"
    assert await server.degradations() == []
