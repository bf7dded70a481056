"""A model-based test of a spool that is packed, split and trimmed between its other operations."""

import asyncio
from contextlib import suppress

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import invariant, precondition, rule, run_state_machine_as_test

from forebay.spill import Kind, TlsFiles
from forebay.spill.compaction import KINDS, Compactor, staging
from forebay.spill.redis.blocking import BlockingClient
from forebay.spill.spool import resend
from forebay_spark.compaction.owners import compact_owner
from integration.spill.conftest import contents
from support.common.environment import examples
from support.peers.valkey import new_valkey
from support.spill.compacting import CrashingClient, KilledError
from support.spill.packing import compaction_task
from support.spill.spool_model import SpoolMachine, Stream

pytestmark = pytest.mark.slow


class ClosedStream(Stream):
    full = True


class PackingMachine(SpoolMachine):
    def __init__(self):
        super().__init__()
        self.run = self.run_checked

    async def open(self):
        await super().open()
        self.uid = f"uid-{self.examples}"
        self.client = BlockingClient(self.url, TlsFiles())
        self.compactor = Compactor(self.client, "outfeed", self.uid)

    def teardown(self):
        self.compactor.close()
        self.run = self.runner.run
        super().teardown()

    def follow_segments(self):
        """Divide the model's entries as Redis now does. Their order must not have changed."""
        self.run(self.spool.verify())
        for kind, queue in self.compactor.metadata("peer").queues.items():
            entries, self.streams[kind] = self.entries(kind), []
            for segment in queue:
                stream = ClosedStream() if segment.closed else Stream()
                stream.entries, entries = entries[: segment.entries], entries[segment.entries :]
                self.streams[kind].append(stream)
            assert entries == []

    @rule(kind=st.sampled_from(KINDS), count=st.integers(4, 20))
    def fill(self, kind, count):
        self.append(kind, count)

    @rule(
        rotate_bytes=st.sampled_from([7, 30, 1000]), commands=st.just(10_000) | st.integers(0, 40), late=st.booleans()
    )
    def pack(self, rotate_bytes, commands, late):
        client = CrashingClient(self.url, TlsFiles())
        client.commands_left, client.late = commands, late
        # As the entries of a Router, which are only packed.
        task = compaction_task(self.url, "router", self.uid, rotate_bytes=rotate_bytes)
        with suppress(KilledError), Compactor(client, "outfeed", self.uid) as compactor:
            compactor.seal("peer")
            assert compact_owner(compactor, "peer", task).failures == ()
            assert all(each.packed for each in compactor.plan("peer").inputs)
        self.follow_segments()

    @rule()
    def read_packed(self):
        self.fill(Kind.BACKLOG, 11)
        self.pack(1000, 10_000, late=False)
        self.promote()
        self.read(4)

    @precondition(lambda self: self.resend)
    @rule()
    def split(self):
        keys = self.spool.lease_holder.keys
        self.client.run("HSET", keys.meta, "split:wanted", self.compactor.metadata("peer").resend.id)
        self.run(self.spool.verify())
        kept = self.spool.state.resend.entries - len(self.resend.read)
        assert kept >= 0
        returned = ClosedStream()
        returned.entries, self.resend.unread = self.resend.unread[kept:], self.resend.unread[:kept]
        if returned.entries:
            self.streams[Kind.BACKLOG].insert(0, returned)

    @rule(count=st.integers(1, 5))
    def trim(self, count):
        dropped = self.run(self.spool.trim(len, count))
        unread = self.resend.unread if self.resend else []
        assert bool(dropped) == bool(unread or any(self.streams.values()))
        if not dropped:
            return
        oldest = unread if dropped.kind is Kind.RESEND else self.streams[dropped.kind][0].entries
        assert dropped.entries == oldest[: len(dropped.entries)]
        del oldest[: len(dropped.entries)]
        if dropped.kind is Kind.RESEND:
            self.remove([])
        elif not oldest:
            del self.streams[dropped.kind][0]

    @invariant()
    def the_resend_stream_agrees(self):
        assert self.run(contents(self.spool))[Kind.RESEND] == (self.resend.held if self.resend else [])

    @invariant()
    def the_stored_bytes_are_those_of_the_streams(self):
        metadata, keys = self.compactor.metadata("peer"), self.spool.lease_holder.keys
        for segment in metadata.segments():
            stream = keys.resend if segment is metadata.resend else keys.stream(segment.kind, segment.id)
            stored = [len(entry.data) for entry in self.compactor.read(stream, None, 1000)]
            assert (len(stored), sum(stored)) == (segment.length, segment.stored_bytes)

    def run_checked(self, coroutine):
        """Run an operation, after which the spool's own copy of the metadata must match Redis, or be older."""
        result = self.runner.run(coroutine)
        stored = self.compactor.state("peer")
        assert self.spool.state == stored or self.spool.state.generation < stored.generation
        assert self.spool.lease_holder.run_id
        return result


@pytest.mark.hypothesis
def test_packed_spool_matches_a_list_model(scale, monkeypatch):
    monkeypatch.setattr(staging, "BLOCK_ENTRIES", 3)
    monkeypatch.setattr(resend, "BATCH_ENTRIES", 2)
    # The model's spools are too small to gain from packing.
    monkeypatch.setattr("forebay.spill.blocks.is_worthwhile", lambda *_: True)
    monkeypatch.setattr("forebay.spill.spool.footprint.MIN_STREAM_MEMORY", 0)
    with asyncio.Runner() as runner:
        server = new_valkey()
        valkey = runner.run(server.__aenter__())
        try:
            runner.run(valkey.start())
            PackingMachine.runner, PackingMachine.url = runner, valkey.url
            run_state_machine_as_test(
                PackingMachine,
                settings=settings(
                    max_examples=examples(30) * scale,
                    stateful_step_count=40,
                    deadline=None,
                    suppress_health_check=list(HealthCheck),
                ),
            )
        finally:
            runner.run(server.__aexit__(None, None, None))
