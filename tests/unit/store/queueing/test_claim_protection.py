"""No policy removes a message from a claimed queue."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, REFUSED, HubHarness, queue
from support.store.policies import policies

BODIES = [b"1", b"2", b"3"]
DROP = {"overflow": "DropHead"}


def governed(*specs, **own):
    return policies(*specs).apply(queue("q", stated=own, **own))


@pytest.fixture
async def queues():
    queues = HubHarness(PowerLossDisk(), FakeClock())
    yield queues
    await queues.close()


@pytest.mark.quick("specs4-own4-kept4-3")
@pytest.mark.parametrize(
    ("specs", "own", "kept", "last_outcome"),
    [
        ([{"maxLength": 2} | DROP], {}, BODIES, CONFIRMED),
        ([{"maxLengthBytes": "1KB", "maxLength": 1} | DROP], {"max_length": 2}, BODIES[1:], CONFIRMED),
        ([{"maxLength": 2, "overflow": "RejectPublish"}], {}, BODIES[:2], REFUSED),
        ([{"maxLength": 2}], {}, BODIES[:2], REFUSED),
        ([{"maxLength": 1} | DROP, {"maxLength": 2, "operator": True}], {}, BODIES[:2], REFUSED),
        ([{"maxLength": 3, "operator": True} | DROP], {"max_length": 2}, BODIES[1:], CONFIRMED),
    ],
)
async def test_inherited_length_limit_is_suspended_or_refuses_publishers(queues, specs, own, kept, last_outcome):
    await queues.open(governed(*specs, **own))
    await queues.hub.queue("q").claim("reader")
    assert (await queues.publish("q", *BODIES))[-1] == last_outcome
    await queues.restart(clean=False)
    assert await queues.contents("q") == kept


async def test_new_policy_trims_a_claimed_queue_only_after_its_release(queues):
    await queues.open(queue("q"))
    await queues.hub.queue("q").claim("reader")
    await queues.publish("q", *BODIES)
    await queues.apply(governed({"maxLength": 1} | DROP))
    assert await queues.contents("q") == BODIES
    await queues.hub.queue("q").release()
    await queues.until(lambda: queues.status("q").ready == 1)


@pytest.mark.quick("True")
@pytest.mark.parametrize("restart", [False, True])
async def test_inherited_ttl_spares_messages_from_before_and_after_the_claim(queues, restart):
    await queues.open(governed({"ttl": "5s"}))
    await queues.publish("q", b"before")
    token = await queues.hub.queue("q").claim("reader")
    if restart:
        await queues.restart(clean=False)
    await queues.publish("q", b"after")
    await queues.publish("q", b"brief", ttl_ms=1000)
    await queues.pass_time(6)
    assert (await queues.contents("q"))[:2] == [b"before", b"after"]

    await queues.hub.queue("q").positions(pb.GetPositionsRequest(token=token))
    await queues.hub.queue("q").commit_positions(token, [1])
    await queues.until(lambda: queues.status("q").counters.expired > 0)
    assert await queues.contents("q") == [b"after"]


def test_settings_of_a_claimed_queue_show_what_the_claim_has_changed():
    policy = {"ttl": "5s", "maxLength": 2, "operator": True} | DROP
    settings = policies(policy).describe_queue(governed(policy), claimed=True)
    assert {each.name: (each.value, each.source) for each in settings} == {
        "ttl": ("no limit", "claim"),
        "maxLength": ("2", "operator policy p0"),
        "overflow": ("RejectPublish", "claim"),
    }
