"""The handshake still has the flags whose absence a pod of 0.11.0 takes for an old release."""

from forebay.store.replication.mirror.role import Mirror
from support.store.simulation.world import simulate


def test_primary_and_mirror_send_their_capability_flags(monkeypatch):
    begins, inventories = [], []
    replicate = Mirror.replicate

    async def record(mirror, begin, requests, respond):
        async def answer(response):
            if not answered:
                inventories.append(response)
            answered.append(True)
            await respond(response)

        answered = []
        begins.append(begin)
        await replicate(mirror, begin, requests, answer)

    async def run(world):
        await world.start()

    monkeypatch.setattr(Mirror, "replicate", record)
    simulate(run)
    assert inventories
    assert all(each.records_losses for each in begins)
    assert all(each.accepts_pieces and each.accepts_moves and each.applies_keys_and_windows for each in inventories)
