"""A model-based test of a spool whose compaction jobs are delayed, concurrent or killed."""

import asyncio
from collections.abc import Iterable
from typing import NamedTuple

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import invariant, precondition, rule, run_state_machine_as_test

from forebay.spill import Dropped, Entry, Kind, TlsFiles
from forebay.spill.compaction import Compactor
from forebay.spill.redis.blocking import BlockingClient
from forebay.spill.spool.metadata import SpoolMetadata
from support.common.environment import examples
from support.peers.valkey import new_valkey
from support.spill.compacting import KINDS, Compaction, CrashingClient, KilledError, Selection, compact, stage
from support.spill.spool_model import ROTATE_BYTES, SpoolMachine, Stream, depth

pytestmark = pytest.mark.slow


def is_retained(data: bytes) -> bool:
    return int(data) % 3 > 0


def choose(entries: list[Entry]) -> Selection:
    """Expire a third of the entries and reorder the rest."""
    retained = sorted((entry for entry in entries if is_retained(entry.data)), key=lambda entry: entry.data)
    return Selection(retained, expired=[entry for entry in entries if not is_retained(entry.data)])


class Staged(NamedTuple):
    """A job that has not committed yet, and the streams it has read."""

    compaction: Compaction
    inputs: dict[Kind, list[Stream]]


class CompactionMachine(SpoolMachine):
    def __init__(self) -> None:
        super().__init__()
        self.staged: list[Staged] = []
        self.dropped_batches: list[Dropped] = []
        """Dropped entries that are not yet forgotten, one item per stream."""
        self.streams_read = 0
        """Number of those streams that were read completely."""
        self.offset = 0
        """Number of entries read from the next stream."""

    async def open(self) -> None:
        await super().open()
        self.client = BlockingClient(self.url, TlsFiles())
        self.compactor = Compactor(self.client, "outfeed", f"uid-{self.examples}")

    def teardown(self) -> None:
        self.refresh_generation()
        while self.dropped_batches:
            self.read_dropped(3)
            self.forget()
        assert self.run(self.spool.dropped()) is None
        self.compactor.close()
        super().teardown()

    def fresh(self) -> bytes:
        """Return a unique entry; two fill a stream."""
        self.number += 1
        return b"%010d" % self.number

    def closed(self) -> dict[Kind, list[Stream]]:
        return {kind: self.streams[kind][:-1] for kind in KINDS}

    def unchanged(self, inputs: dict[Kind, list[Stream]]) -> bool:
        return all(self.streams[kind][: len(inputs[kind])] == inputs[kind] for kind in KINDS)

    def replace(self, inputs: dict[Kind, list[Stream]]) -> None:
        """Apply a commit to the model."""
        for kind, streams in inputs.items():
            entries = [entry for stream in streams for entry in stream.entries]
            retained = outputs(sorted(filter(is_retained, entries)))
            self.streams[kind][: len(streams)] = retained
            if expired := [entry for entry in entries if not is_retained(entry)]:
                self.dropped_batches.append(Dropped("limit-age", expired, kind))

    @rule(kind=st.sampled_from(KINDS), count=st.integers(2, 6))
    def fill(self, kind: Kind, count: int) -> None:
        """Create closed segments."""
        for _ in range(count):
            self.append(kind, 2)

    @precondition(lambda self: len(self.staged) < 3 and any(self.closed().values()))
    @rule()
    def stage(self) -> None:
        self.staged.append(Staged(stage(self.compactor, "peer", choose, ROTATE_BYTES), self.closed()))

    @precondition(lambda self: self.staged)
    @rule(pick=st.integers(0, 2), expired=st.booleans())
    def commit(self, pick: int, expired: bool) -> None:
        compaction, inputs = self.staged.pop(pick % len(self.staged))
        staged = [*compaction.outputs, *compaction.dropped]
        if expired:
            self.compactor.abandon(staged[:1])
        commit = self.compactor.commit(*compaction)
        assert commit.done == (self.unchanged(inputs) and not (expired and staged))
        if commit.done:
            self.replace(inputs)

    @precondition(lambda self: any(self.closed().values()))
    @rule(commands_left=st.integers(0, 30), late=st.booleans())
    def compact_and_die(self, commands_left: int, late: bool) -> None:
        client = CrashingClient(self.url, TlsFiles())
        client.commands_left, client.late = commands_left, late
        inputs, before = self.closed(), self.compactor.plan("peer").generation
        try:
            assert compact(Compactor(client, "outfeed", f"uid-{self.examples}"), "peer", choose, ROTATE_BYTES).done
        except KilledError:
            pass
        finally:
            client.close()
        if self.compactor.plan("peer").generation > before:
            self.replace(inputs)

    # The owner's service

    @rule()
    def refresh_generation(self) -> None:
        self.spool.lease_holder.generation = self.compactor.plan("peer").generation

    @rule(count=st.integers(1, 5))
    def read_dropped(self, count: int) -> None:
        self.refresh_generation()
        dropped = self.run(self.spool.dropped(count))
        while self.streams_read < len(self.dropped_batches):
            reason, entries, kind = self.dropped_batches[self.streams_read]
            if part := entries[self.offset : self.offset + count]:
                self.offset += count
                assert dropped == (reason, part, kind)
                return
            self.streams_read, self.offset = self.streams_read + 1, 0
        assert dropped is None

    @rule()
    def forget(self) -> None:
        self.run(self.spool.forget_dropped())
        del self.dropped_batches[: self.streams_read]
        self.streams_read = 0

    @rule()
    def load_again(self) -> None:
        super().load_again()
        self.streams_read = self.offset = 0

    # Invariants

    @invariant()
    def the_state_agrees(self) -> None:
        if self.spool.state.generation == self.compactor.plan("peer").generation:
            super().the_state_agrees()

    @invariant()
    def the_streams_agree(self) -> None:
        keys = self.spool.lease_holder.keys
        fields = self.client.run("HGETALL", keys.meta)
        metadata = SpoolMetadata.parse([part for pair in fields.items() for part in pair])
        for kind, queue in metadata.queues.items():
            found = [[entry.data for entry in self.read(keys.stream(kind, segment.id))] for segment in queue]
            assert found == [stream.entries for stream in self.streams[kind]]
            assert [(item.entries, item.bytes) for item in queue] == [(len(e), depth(e).bytes) for e in found]
        resend = [entry.data for entry in self.read(keys.resend, metadata.checkpoint)]
        assert resend == (self.resend.held if self.resend else [])
        found = [
            (item.reason, self.dropped_stream(keys.dropped_stream(item.id)), item.kind)
            for item in metadata.dropped_streams
        ]
        assert found == self.dropped_batches

    def dropped_stream(self, stream: str) -> list[bytes]:
        return [data for _, fields in self.client.run("XRANGE", stream, "-", "+") for data in fields[1::2]]

    def read(self, stream: str, after: bytes | None = None) -> Iterable[Entry]:
        return self.compactor.read(stream, after, 1000)


def outputs(entries: list[bytes]) -> list[Stream]:
    """Split entries into streams that rotate as soon as they are full."""
    streams: list[Stream] = []
    for entry in entries:
        if not streams or streams[-1].full:
            streams.append(Stream())
        streams[-1].entries.append(entry)
    return streams


@pytest.mark.hypothesis
def test_spool_with_random_compactions_matches_a_list_model(scale: int) -> None:
    with asyncio.Runner() as runner:
        server = new_valkey()
        valkey = runner.run(server.__aenter__())
        try:
            runner.run(valkey.start())
            CompactionMachine.runner, CompactionMachine.url = runner, valkey.url
            run_state_machine_as_test(
                CompactionMachine,
                settings=settings(
                    max_examples=examples(40) * scale,
                    stateful_step_count=50,
                    deadline=None,
                    suppress_health_check=list(HealthCheck),
                ),
            )
        finally:
            runner.run(server.__aexit__(None, None, None))
