"""What a stopping router passes on to its neighbors, and how long it waits for them."""

import asyncio

import pytest

from forebay.router.settings import RouterSettings
from support.router.virtual import scenario, settle
from unit.router.links.mesh import FakeProcess, Mesh
from unit.router.switches import parcel, receipt

PAIR = (0, 1)


@pytest.mark.parametrize("queued", ["receipt", "announcement"])
@pytest.mark.parametrize("ending", ["acknowledged", "cut"])
@scenario(routers=0)
async def test_flush_lasts_until_the_neighbor_has_everything_or_the_link_is_lost(domain, queued, ending):
    mesh = Mesh("xx", PAIR)
    FakeProcess(mesh.nodes[1], "a")
    mesh.settle()
    here = mesh.nodes[0]
    if queued == "receipt":
        here.switch.receipts([receipt()])
    else:
        here.switch.announce_moving(["b"])

    flushing = asyncio.create_task(here.neighbors.flush())
    await settle()
    assert not flushing.done()
    if ending == "cut":
        mesh.links.pop(PAIR).cut()
    else:
        mesh.settle()
        mesh.links[PAIR].there.beat()
        mesh.settle()

    await asyncio.wait_for(flushing, 1)


def test_peer_holds_the_receipts_of_a_thread_that_only_the_stopping_router_expected():
    mesh = Mesh("xx", PAIR)
    here, there = mesh.nodes
    for node in mesh.nodes:
        node.switch.configure(RouterSettings(router=node.switch.settings.router, domain="x"))
    here.switch.unknown_recipients.expect(["a", "b"])
    here.switch.receipts([receipt()])
    here.switch.parcels([parcel()], None)

    here.neighbors.pass_on_receipts()
    mesh.settle()

    assert len(FakeProcess(there, "a").attachment.take().freight.receipts) == 1
    assert len(FakeProcess(here, "b").attachment.take().freight.parcels) == 1


def test_router_of_another_domain_is_no_peer():
    assert [Mesh(domains, PAIR).nodes[0].neighbors.has_peer for domains in ("xx", "xy")] == [True, False]
