"""The deletion of offline sessions by age and pattern, and their expiry."""

from unittest.mock import Mock

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.mqtt.administration import MqttAdministration
from forebay.store.mqtt.wire.packets import DISCONNECT
from support.store.broker import FakeUser
from unit.store.mqtt.peers import subscriber

DAY = 86_400


async def delete(core, pattern, seconds=0, caller=UNRESTRICTED, *, dry_run=False, **fields):
    offline = pb.OfflineSessions(client_id_pattern=pattern, offline_for={"seconds": seconds}, dry_run=dry_run)
    administration = MqttAdministration(core.mqtt, list, Mock())
    return await administration.delete_sessions(caller, pb.DeleteSessionRequest(offline=offline, **fields))


def remaining(core):
    return {key.client_id for key in core.mqtt.sessions.by_key}


@pytest.fixture
async def fleet(core):
    await subscriber(core, name="viewer-connected")
    for name in "viewer-old", "viewer-new", "oven-old":
        peer = await subscriber(core, name=name)
        peer.send(DISCONNECT)
        await core.until(peer.transport.is_closing)
    for key, session in core.mqtt.sessions.by_key.items():
        session.ends_ms -= 2000 * DAY * key.client_id.endswith("old")
    await core.publish("orders", b"1", b"2")
    await core.mqtt.sessions.dispatcher.catch_up()
    return remaining(core)


@pytest.mark.quick("*-86400-deleted1", "viewer-0-deleted2")
@pytest.mark.parametrize(
    ("pattern", "seconds", "deleted"),
    [("viewer-*", 0, {"viewer-old", "viewer-new"}), ("*", DAY, {"viewer-old", "oven-old"}), ("viewer", 0, set())],
)
async def test_only_the_selected_offline_sessions_are_deleted_durably(core, fleet, pattern, seconds, deleted):
    response = await delete(core, pattern, seconds)
    await core.restart(clean=False)
    assert (fleet - remaining(core), response.sessions, response.messages) == (deleted, len(deleted), 2 * len(deleted))


async def test_dry_run_only_counts(core, fleet):
    assert ((await delete(core, "*", dry_run=True)).sessions, remaining(core)) == (3, fleet)


async def test_sessions_of_other_users_are_spared(core, fleet):
    colleague = FakeUser()
    colleague.name = "colleague"
    await delete(core, "*", caller=colleague)
    await delete(core, "*", user="colleague")
    assert remaining(core) == fleet


@pytest.mark.quick("arguments0", "arguments2")
@pytest.mark.parametrize("arguments", [{"pattern": ""}, {"seconds": -1}, {"client_id": "oven-old"}])
async def test_invalid_selection_is_refused(core, arguments):
    with pytest.raises(InvalidArgumentError):
        await delete(core, **{"pattern": "*"} | arguments)


async def test_session_without_a_timer_gets_one_when_its_expiry_is_near(core, fleet):
    sessions = core.mqtt.sessions
    (session,) = (each for key, each in sessions.by_key.items() if key.client_id == "oven-old")
    assert not session.timer
    session.ends_ms = core.mqtt.context.now_ms
    sessions._review_timer.cancel()
    sessions._review_timers()
    await core.until(lambda: remaining(core) == fleet - {"oven-old"})


async def test_session_expires_only_once_the_primary_is_certain_that_it_has_no_successor(core, fleet):
    sessions = core.mqtt.sessions
    (session,) = (each for key, each in sessions.by_key.items() if key.client_id == "oven-old")
    may_deliver = sessions.dispatcher.may_deliver = Mock(return_value=False)
    session.ends_ms = core.mqtt.context.now_ms
    sessions._expire_in(session, 0)
    await core.until(lambda: may_deliver.called or remaining(core) != fleet)
    assert remaining(core) == fleet

    may_deliver.return_value = True
    [resume] = may_deliver.call_args.args
    resume()
    await core.until(lambda: remaining(core) == fleet - {"oven-old"})


async def test_suspended_sessions_get_no_timer_when_the_primary_is_certain_again(core, fleet):
    sessions = core.mqtt.sessions
    (session,) = (each for key, each in sessions.by_key.items() if key.client_id == "oven-old")
    session.ends_ms = core.mqtt.context.now_ms
    sessions._review_timer.cancel()
    sessions._resume_expiry()
    assert not session.timer
