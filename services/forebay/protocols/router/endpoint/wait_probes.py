"""Finds out whether the recipients of a paused thread are working, or are waiting for that thread in turn.

A paused thread regularly sends a probe to each thread that it waits for. That thread answers if it is working, and
passes the probe on to the threads that it waits for itself. A probe that returns to its origin has found a cycle.
"""

from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.flow_gate import CYCLIC_WAIT
from forebay.protocols.router.endpoint.thread import Thread, ThreadHost
from forebay.protocols.router.skal import ALARM_BLOCK_LIMIT, CONTROL_TTL

PROBE_TTL = 255
"""Threads and routers that a probe may pass, which limits the length of a cycle that it can find."""


class ProbeHost(ThreadHost, Protocol):
    """The part of a process that its probes use."""

    def send_signal(self, signal: pb.Signal) -> None:
        """Send a signal to a thread of this or another process."""


class WaitProbes:
    """Sends, answers and forwards the probes of one process's threads."""

    def __init__(self, process: ProbeHost) -> None:
        self._process = process
        self._forwarded: dict[tuple[str, str, bool, bool], dict[str, bool]] = {}
        """The `_next_hops` of the probes since the last tick. Probes that arrive by many paths would multiply."""

    def tick(self) -> None:
        """Forget which probes were forwarded."""
        self._forwarded.clear()

    def start(self, thread: Thread) -> None:
        """Send a probe to every thread that a paused thread is waiting for."""
        for wait in thread.gate.waits():
            probe = pb.WaitProbe(origin=thread.address, wait=wait.id, has_producer=thread.gate.has_producer)
            for address in wait.threads:
                self._send(thread, address, probe, PROBE_TTL, awaits_handler=wait.awaits_handler)

    def received(self, thread: Thread, signal: pb.Signal) -> None:
        """Handle a probe for a thread."""
        sender, probe = signal.sender, signal.probe
        if sender == probe.origin and self._is_working(thread):
            answer = pb.Signal(sender=thread.address, recipient=sender, kind=pb.SIGNAL_KIND_WORKING, ttl=CONTROL_TTL)
            self._process.send_signal(answer)
        if not (probe.awaits_handler or _holds_up(thread, sender)):
            return  # The sender waits for a router or a link.
        if probe.origin == thread.address:
            if thread.gate.break_cycle(probe.wait, sender):
                comment = f"{thread.address} and {sender} wait for each other, so {thread.address} handles messages"
                thread.raise_alarm(ALARM_BLOCK_LIMIT, f"{comment} although a recipient is full")
        elif signal.ttl:
            self._forward(thread, signal)

    def _is_working(self, thread: Thread) -> bool:
        """Return whether a thread's queue can be expected to shrink. A paused thread watches its own recipients."""
        if not thread.has_handler:
            return False
        if thread.turn is None or thread.gate.held:
            return True
        return self._process.clock.monotonic() - thread.turn.started < self._process.settings.flow.handler_limit

    def _forward(self, thread: Thread, signal: pb.Signal) -> None:
        """Pass on the first probe of each origin. Further probes only return to their origin."""
        probe, ttl = signal.probe, signal.ttl - 1
        # The probes of known cycles count separately, so that they cannot hide a cycle that has not been found yet.
        key = (thread.name, probe.origin, probe.wait == CYCLIC_WAIT, thread.gate.holds_back(signal.sender))
        hops = self._forwarded.get(key)
        if hops is None:
            hops = self._forwarded[key] = _next_hops(thread, signal)
            for address, awaits_handler in hops.items():
                self._send(thread, address, probe, ttl, awaits_handler=awaits_handler)
        elif probe.origin in hops:
            self._send(thread, probe.origin, probe, ttl, awaits_handler=hops[probe.origin])

    def _send(self, thread: Thread, recipient: str, probe: pb.WaitProbe, ttl: int, *, awaits_handler: bool) -> None:
        signal = pb.Signal(sender=thread.address, recipient=recipient, kind=pb.SIGNAL_KIND_PROBE, ttl=ttl, probe=probe)
        signal.probe.awaits_handler = awaits_handler
        self._process.send_signal(signal)


def _next_hops(thread: Thread, signal: pb.Signal) -> dict[str, bool]:
    """Return the threads to which a thread passes a probe, each with the probe's `awaits_handler`."""
    probe, gate = signal.probe, thread.gate
    hops: dict[str, bool] = {}
    # Only the highest-ranking paused thread of a cycle gets its probe back, so the others stay paused.
    # A thread with a producer ranks first, because the producer stays paused while the handler runs.
    outranks = (probe.has_producer, probe.origin) > (gate.has_producer, thread.address)
    for wait in gate.waits():
        is_broken = wait.id == CYCLIC_WAIT and not gate.holds_back(signal.sender)
        # Even if this thread has broken the cycle, a producer would keep the origin's handler paused for good.
        if probe.has_producer if is_broken else outranks:
            for address in wait.threads:
                hops[address] = hops.get(address, False) or wait.awaits_handler
    if thread.turn:
        hops.update(dict.fromkeys(thread.turn.awaited_threads() - {thread.address}, True))
    return hops


def _holds_up(thread: Thread, sender: str) -> bool:
    """Return whether a thread has to handle messages before a paused sender gets its xon or its receipts."""
    return not thread.admits(sender) or (thread.settlements.manual and len(thread.queue) > 0)
