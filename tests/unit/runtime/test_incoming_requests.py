"""Which calls end when the requests that gRPC is receiving threaten the memory limit. The process here is a fake."""

from dataclasses import dataclass

import pytest

from forebay.runtime.grpc.incoming_requests import FORGET_SECONDS, IncomingRequests
from forebay.runtime.memory import BASE_BYTES

MIB = 1 << 20


@dataclass(eq=False)
class FakeReader:
    peer: str
    method: str
    error: Exception | None = None
    may_end: bool = True

    def abort(self, error):
        self.error = error if self.may_end else None
        return self.may_end


class FakeProcess:
    """Has 1,000 MiB of usable memory, and one call on each of its connections 1 to 4. Only the last one consumes."""

    def __init__(self, used):
        self.used, self.now, self.measurements, self.refusals = used, 0.0, 0, []
        self.paused = set()
        self.received = dict.fromkeys(range(1, 5), 10_000 * MIB)
        self.calls = {port: FakeReader(f"ipv6:%5B::1%5D:{port}", "Publish") for port in self.received}
        self.calls[4].method = "Consume"
        self.incoming = IncomingRequests(
            lambda reason, _, peer: self.refusals.append((reason, peer)),
            lambda: BASE_BYTES + self.used * MIB,
            self._measure,
            lambda: self.now,
            self._pause,
        )
        self.incoming.limit = BASE_BYTES + 1000 * MIB
        self.incoming.readers.update(dict.fromkeys(self.calls.values()))
        self.incoming.check()

    def _pause(self, addresses, *, is_paused):
        ports = {int(address.rpartition(":")[2]) for address in addresses}
        self.paused = self.paused | ports if is_paused else self.paused - ports
        return True

    def _measure(self):
        self.measurements += 1
        return {f"[::1]:{port}": size for port, size in self.received.items()}

    def receive(self, port, mebibytes, *, is_complete=False):
        self.now += 0.1
        self.used += mebibytes
        self.received[port] += mebibytes * MIB
        if is_complete:
            self.incoming.arrived(self.calls[port], mebibytes * MIB)
        else:
            self.incoming.check()

    @property
    def ended(self):
        return [port for port, call in self.calls.items() if call.error]


def test_only_the_connections_with_unfinished_requests_lose_their_calls():
    process = FakeProcess(100)
    process.receive(3, 50, is_complete=True)
    for port in [1, 2] * 3:
        process.receive(port, 30)
    assert (process.ended, process.paused) == ([], set())
    process.receive(1, 150)
    assert process.ended == [1, 2]
    assert process.refusals == [("MEMORY_EXHAUSTED", process.calls[port].peer) for port in (1, 2)]
    assert process.calls[1].error.retry_after
    process.receive(3, 60)  # The ended requests no longer count.
    assert process.ended == [1, 2]


def test_quick_rise_ends_calls_early_and_only_pauses_the_other_connections():
    process = FakeProcess(100)
    process.receive(1, 40, is_complete=True)
    process.receive(2, 250)
    assert (process.ended, process.paused) == ([2], {1, 3, 4})
    process.incoming.resume()
    assert not process.paused


def test_consumer_goes_on_beside_a_publisher_on_its_connection():
    process = FakeProcess(600)
    process.calls[4].peer = process.calls[1].peer
    process.receive(1, 200)
    assert process.ended == [1]


def test_consumer_ends_if_the_large_request_can_only_be_its_own():
    process = FakeProcess(600)
    process.receive(4, 200)
    assert process.ended == [4]


def test_memory_that_is_filled_by_complete_requests_ends_no_call():
    process = FakeProcess(100)
    process.receive(2, 40)
    for _ in range(20):
        process.receive(1, 40, is_complete=True)
    assert process.ended == []


def test_call_that_cannot_end_is_not_counted_as_refused():
    process = FakeProcess(600)
    process.calls[1].may_end = False
    process.receive(1, 200)
    assert process.refusals == []


@pytest.mark.parametrize("used", [50, 500])
def test_steady_memory_needs_no_further_measurement_and_no_counting(used):
    process = FakeProcess(used)
    for change in [20, -20] * 5:
        process.used += change
        process.receive(1, 0, is_complete=True)
    assert process.measurements == process.incoming.is_watching == (used == 500)
    process.now += FORGET_SECONDS
    process.incoming.check()
    assert not process.incoming.is_watching


def test_nothing_is_measured_without_a_limit():
    process = FakeProcess(0)
    process.incoming.limit = 0
    process.receive(1, 5000)
    assert (process.measurements, process.ended) == (0, [])
