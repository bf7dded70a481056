"""Publishers of a Store: imports, repetitions after errors, and generated stubs."""

import asyncio
from contextlib import suppress

import grpc

from compat.patterns.catalog import KEYED, pattern
from forebay.client import NotStoredError, Store, make_message
from forebay.client.sync import SyncStore
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub


def row(site, number, body=b""):
    return make_message(site.name, body or b"%d" % number, exchange="", headers={"key": str(number % 4)})


@pattern(99, queue=KEYED)
def import_that_skips_an_oversized_row(site):
    rows = [row(site, number) for number in range(100)]
    rows[10] = row(site, 10, bytes(17 << 20))
    with SyncStore(site.store, timeout=None) as store:
        with suppress(NotStoredError):
            store.publish_many(rows, keep_key_order=False)
        return store.purge(site.name)


@pattern([[*range(key, 20, 4)] for key in range(4)], queue=KEYED)
def import_that_is_repeated_with_a_corrected_row(site):
    rows = [row(site, number) for number in range(20)]
    with SyncStore(site.store, timeout=None) as store:
        with suppress(NotStoredError):
            store.publish_many([*rows[:5], row(site, 5, bytes(17 << 20)), *rows[6:]], site.name)
        store.publish_many(rows, site.name)
        stored = [int(each.message.body) for each in store.browse(site.name)]
    return [[number for number in stored if number % 4 == key] for key in range(4)]


@pattern(1, queue={})
async def repeat_a_named_message_after_a_restart(site):
    async with Store.connect(site.store) as store:
        for _ in range(2):
            async with store.publisher(site.name) as publisher:
                await publisher.publish(row(site, 1))
        return await store.purge(site.name)


@pattern(20, queue={})
async def replicas_that_publish_under_one_name(site):
    async with Store.connect(site.store) as store:
        async with (
            store.publisher(site.name, exclusive=False) as one,
            store.publisher(site.name, exclusive=False) as two,
        ):
            for replica in one, two:
                await replica.send([row(site, number) for number in range(20)])
                await replica.flush()
        return await store.purge(site.name)


@pattern([1, 1], queue={})
async def stub_that_reads_one_response_for_each_request(site):
    confirms = []
    async with grpc.aio.insecure_channel(site.store, [("grpc.enable_http_proxy", 0)]) as channel:
        call = StoreServiceStub(channel).Publish()
        await call.write(pb.PublishRequest(publisher=site.name))
        await call.read()
        for number, pause in (1, 0), (2, 30):  # longer than the interval of heartbeats
            await asyncio.sleep(pause)
            await call.write(pb.PublishRequest(first=number, messages=[row(site, number)]))
            confirms.append(len((await call.read()).confirms))
    return confirms
