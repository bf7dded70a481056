"""Runs a store client in a pod that publishes and consumes numbers, and records its events."""

import subprocess
import threading
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

from e2e.cluster import until
from e2e.namespace import ClusterNamespace
from support.kube.access import program

PROGRAM = Path(__file__).with_name("store_load.py")
END_SECONDS = 60
"""The client's shutdown timeout, which includes waiting for outstanding confirms."""


class StoreClient:
    """Reads what the client prints, in a thread of its own."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.events: list[tuple[str, int, float]] = []
        """Ordered (event, message number, time) tuples."""
        self.log: list[str] = []
        """All other output lines."""
        self._process = process
        self._reading = threading.Thread(target=self._read, daemon=True)
        self._reading.start()

    def numbers(self, event: str) -> list[int]:
        """Return the message numbers that had this event."""
        return [number for each, number, _ in self.events if each == event]

    def until(self, event: str, more: int, after: float = 0.0) -> None:
        """Wait until the event has occurred `more` times since `after`."""
        until(lambda: self._count(event, after) >= more or self._ended(), 120, every=0.1)
        assert self._count(event, after) >= more, self.log[-20:]

    def end(self) -> None:
        """Stop the client and wait for it to exit."""
        assert self._process.stdin
        self._process.stdin.close()
        self.join()
        assert self._process.wait() == 0, self.log[-20:]

    def join(self) -> None:
        """Wait until the client has exited for any reason and all its output is read."""
        self._reading.join(END_SECONDS)
        assert not self._reading.is_alive(), self.log[-20:]

    def pause(self) -> float:
        """The longest time between two confirms, in seconds."""
        moments = [moment for event, _, moment in self.events if event == "confirmed"]
        return max(after - before for before, after in pairwise(moments))

    def assert_no_loss(self, left: Sequence[int]) -> None:
        """Assert that confirmed messages are settled or `left` in the queue, and that no settled one was
        redelivered.
        """
        assert len(left) == len(set(left)), "twice in the queue"
        seen = self._order()
        settled = {number for number, happened in seen.items() if "settled" in happened}
        for number in settled:
            assert seen[number].index("settled") == len(seen[number]) - 1, f"{number} came back: {seen[number]}"
        assert not settled & set(left), "what was settled is in the queue"
        # A message whose acknowledgment was in flight when the connection was lost may or may not remain.
        doubtful = {number for number, happened in seen.items() if "delivered" in happened} - settled
        lost = set(self.numbers("confirmed")) - settled - set(left) - doubtful
        assert not lost, f"what was confirmed is lost: {sorted(lost)}"
        assert set(left) <= set(self.numbers("sent"))

    def _order(self) -> dict[int, list[str]]:
        """Return the consumer events of each message number."""
        found: dict[int, list[str]] = defaultdict(list)
        for event, number, _ in self.events:
            if event in ("delivered", "settled"):
                found[number].append(event)
        return found

    def _count(self, event: str, after: float) -> int:
        return sum(1 for each, _, moment in self.events if each == event and moment > after)

    def _ended(self) -> bool:
        return not self._reading.is_alive()

    def _read(self) -> None:
        assert self._process.stdout
        for line in self._process.stdout:
            event, _, rest = line.strip().partition(" ")
            number, _, moment = rest.partition(" ")
            if event in ("sent", "confirmed", "delivered", "settled"):
                self.events.append((event, int(number), float(moment)))
            else:
                self.log.append(line)


@contextmanager
def client_in(namespace: ClusterNamespace, pod: str, address: str, source: Path = PROGRAM) -> Iterator[StoreClient]:
    """A client in that pod."""
    executable = program("kubectl")
    assert executable
    command = [
        executable,
        "--kubeconfig",
        namespace.cluster.kubeconfig,
        "exec",
        "-i",
        "-n",
        namespace.namespace,
        pod,
        "--",
    ]
    with subprocess.Popen(
        [*map(str, command), "python3", "-c", source.read_text(), address],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        client = StoreClient(process)
        try:
            yield client
        finally:
            process.kill()
