"""The records of binding owners and import entries, as 0.5.0 stores them. Never change these values."""

from support.store.socketless import SocketlessStore

RECORDS = {
    "import-entry/bba0eab9ecea43ca72b6032825a1c886": bytes.fromhex("537da84023cd6834113b45582c8247db"),
    "import-entry/164ae8b2d1bbf2df1009b85d365a3fbd": bytes.fromhex("d1e6d95027c15a57e63d139953c73b6a"),
    "imported/164ae8b2d1bbf2df1009b85d365a3fbd": bytes.fromhex(
        "164ae8b2d1bbf2df1009b85d365a3fbdbba0eab9ecea43ca72b6032825a1c886"
    ),
    "imported/0236af8f4ae346f7c315e1a41f88a103": bytes.fromhex("0236af8f4ae346f7c315e1a41f88a103"),
    'binding/["amq.fanout", "jobs", "", false, ""]': b'[["app", "", false]]',
    'binding/["amq.direct", "jobs", "", false, ""]': b'[["", "red", true]]',
}
"""Clients have deleted two imported direct exchanges. A binding's creator has lost its source, a team its grant."""


async def test_stored_owners_and_entries_keep_their_effect(tmp_path):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "jobs")
    async with store.running():
        for key, value in RECORDS.items():
            store.session().broker.table.put(key, value)
    exchanges = [{"name": "events", "type": "fanout"}, {"name": "deleted"}]
    store.add("StoreImport", "objects", exchanges=exchanges, bindings=[{"source": "events", "destination": "jobs"}])
    async with store.running():
        types = {each.name: each.type for each in (await store.call("ListExchanges")).exchanges}
        bindings = (await store.call("ListBindings", queue="jobs")).bindings
    assert (types["events"], "deleted" in types) == ("fanout", False)
    assert {each.exchange: each.suspended for each in bindings} == {
        "amq.direct": True,
        "amq.fanout": True,
        "amq.topic": False,
        "events": False,
    }
