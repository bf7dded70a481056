"""Detects deadlocks among Router threads that wait for each other's full queues.

A paused thread regularly sends a probe to each recipient that it is waiting for. The recipient answers that it is
working, and forwards the probe to the threads that it is waiting for in turn. If a probe returns to the thread that
sent it, there is a cycle, and that thread is allowed to handle messages again.

These rules decide which thread of a cycle continues:

- Until a paused thread has been allowed to continue once, its probes are always forwarded. Every thread in the cycle
  thus gets one try, which shows whether its handler sends to a full queue.
- Later probes are not forwarded by a thread that is continuing or has not had its try. That thread may resolve the
  deadlock without making any queue longer.
- Later probes are also not forwarded by a thread whose queue is fuller than that of the probe's sender. So if every
  handler sends to a full queue, the thread with the fullest queue continues.
- If the handler of thread A is awaiting a reply from thread B, then B counts as at least as full as A, because A cannot
  continue before B does.

There are two exceptions to the rules for later probes. A thread forwards a probe that comes from a sender which it
keeps paused because that sender is outside its deadlock (`FlowGate.holds_back`). It also forwards probes to the threads
that its running handler is awaiting.
"""

from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.flow_gate import Wait
from forebay.protocols.router.endpoint.mailbox import Mailbox
from forebay.protocols.router.endpoint.thread import Thread, ThreadHost
from forebay.protocols.router.skal import ALARM_BLOCK_LIMIT, CONTROL_TTL

PROBE_TTL = 255
"""Number of threads and routers that a probe may pass, which limits the length of a cycle that it can find."""
ALLOWED_WAIT = 0
"""The value of a deadlock probe's `wait` field if the probe's sender is allowed to keep running.

Such a sender has a full recipient, but may currently run its handler anyway. Any other value of the field identifies
why the sender is paused.
"""


class ProbeHost(ThreadHost, Protocol):
    """The methods of a client process that are needed to send and forward the probes that detect deadlocks."""

    def local(self, address: str) -> Thread | None:
        """Return the Router thread with this address if it runs in this process, or else None."""

    def send_signal(self, signal: pb.Signal) -> None:
        """Send a signal to a thread of this or another process."""


class WaitProbes:
    """Sends and handles the probes that detect deadlocks among Router threads."""

    def __init__(self, process: ProbeHost) -> None:
        self._process = process
        self._forwarded: dict[tuple[object, ...], dict[str, bool]] = {}
        """For each deadlock probe seen since the last timer tick, the Router threads to which it was forwarded.

        This keeps a probe from multiplying when it arrives along several paths.
        """

    def tick(self) -> None:
        """Clear the record of forwarded deadlock probes, so that they can be forwarded again.

        Call this periodically.
        """
        self._forwarded.clear()

    def start(self, thread: Mailbox) -> None:
        """Send a deadlock probe to every thread that a paused thread is waiting for."""
        for wait in thread.gate.waits.values():
            probe = pb.WaitProbe(origin=thread.address, round=thread.gate.round, wait=ALLOWED_WAIT)
            if not wait.allowance:
                probe.wait = hash(wait.cause)
                probe.has_producer = not wait.step
                probe.fill = _fill(thread)
            for address, awaits_handler in _awaited(wait).items():
                self._send(thread, address, probe, PROBE_TTL, awaits_handler=awaits_handler)

    def received(self, thread: Thread, signal: pb.Signal) -> None:
        """Handle a deadlock probe that a Router thread has received.

        A probe follows a chain of threads that wait for each other. This answers it, forwards it, or finds that it has
        completed a cycle.
        """
        sender, probe = signal.sender, signal.probe
        if sender == probe.origin:
            self._answer(thread, sender)
        if not (probe.awaits_handler or _holds_up(thread, sender)):
            return  # The sender waits for a router or a link.
        thread.gate.awaiting_fill = max(thread.gate.awaiting_fill, probe.awaiting_fill)
        if probe.origin == thread.address:
            _returned(thread, sender, probe)
        elif signal.ttl:
            self._forward(thread, signal)

    def _answer(self, thread: Thread, sender: str) -> None:
        """Tell a paused sender that this Router thread is still working, and how long it has been stalled.

        The duration is left out while the handler is within its `handler_limit`, or if this thread is itself paused by
        a recipient that may have stalled.
        """
        gate, now = thread.gate, self._process.clock.monotonic()
        started = thread.turn.started if thread.turn and not gate.held else now
        answer = pb.Signal(sender=thread.address, recipient=sender, kind=pb.SIGNAL_KIND_WORKING, ttl=CONTROL_TTL)
        is_slow_by_design = now - started < self._process.settings.flow.handler_limit
        is_behind_stall = gate.held and any(wait.may_be_stalled for wait in gate.waits.values())
        if not (is_slow_by_design or is_behind_stall):
            answer.stalled_seconds = now - max(started, gate.released_at)
        self._process.send_signal(answer)

    def _forward(self, thread: Thread, signal: pb.Signal) -> None:
        """Forward a deadlock probe to the endpoints that `thread` is waiting for.

        The same probe can arrive again by another path. It is then forwarded only to the endpoint that started it, and
        only if `thread` is waiting for that endpoint.
        """
        probe, ttl = signal.probe, signal.ttl - 1
        # Probes that take different paths count separately, so that one kind cannot hide the cycle of another.
        kind = (probe.wait == ALLOWED_WAIT, probe.has_producer, thread.gate.holds_back(signal.sender))
        key = (thread.name, probe.origin, probe.round, kind)
        hops = self._forwarded.get(key)
        if hops is None:
            hops = self._forwarded[key] = _next_hops(thread, signal)
            for address, awaits_handler in hops.items():
                self._send(thread, address, probe, ttl, awaits_handler=awaits_handler)
        elif probe.origin in hops:
            self._send(thread, probe.origin, probe, ttl, awaits_handler=hops[probe.origin])

    def _send(self, thread: Mailbox, recipient: str, probe: pb.WaitProbe, ttl: int, *, awaits_handler: bool) -> None:
        signal = pb.Signal(sender=thread.address, recipient=recipient, kind=pb.SIGNAL_KIND_PROBE, ttl=ttl, probe=probe)
        signal.probe.awaits_handler = awaits_handler
        is_awaited = awaits_handler and thread.turn and recipient in thread.turn.awaited_threads()
        signal.probe.awaiting_fill = _fill(thread) if is_awaited else 0.0
        self._process.send_signal(signal)


def _fill(thread: Mailbox) -> float:
    return max(thread.queue.fill, thread.gate.awaiting_fill)


def _returned(thread: Thread, sender: str, probe: pb.WaitProbe) -> None:
    """Handle a deadlock that a probe has found by returning to the Router thread that sent it.

    `sender` is the last thread in the cycle, which forwarded the probe.
    """
    gate = thread.gate
    if gate.cycle_senders and not probe.has_producer:
        gate.cycle_senders.add(sender)
    if wait := next((wait for cause, wait in gate.waits.items() if hash(cause) == probe.wait), None):
        if not wait.step:
            comment = f"{thread.address} and {sender} wait for each other, so {thread.address} handles messages"
            thread.raise_alarm(ALARM_BLOCK_LIMIT, f"{comment} although a recipient is full")
        gate.found_cycle(wait, probe.round, sender, len(thread.queue))


def _awaited(wait: Wait) -> dict[str, bool]:
    """Return the addresses of the endpoints that a paused sender is waiting for.

    Each address maps to True if the sender can resume only after that endpoint's handler has run.
    """
    cause = wait.cause
    return {cause: False} if isinstance(cause, str) else dict.fromkeys(cause.threads(), cause.awaits_handler)


def _next_hops(thread: Thread, signal: pb.Signal) -> dict[str, bool]:
    """Return the addresses of the endpoints to which `thread` must forward a deadlock probe.

    Each address maps to True if `thread` is waiting for that endpoint's handler to run.
    """
    probe, gate = signal.probe, thread.gate
    hops: dict[str, bool] = {}
    # A sender that is held back waits for all waits of this thread, however many messages the thread handles.
    always_passes = probe.has_producer or gate.holds_back(signal.sender)
    is_fuller = probe.HasField("fill") and _fill(thread) > probe.fill
    for wait in gate.waits.values():
        if always_passes or (wait.step and not wait.allowance and not is_fuller):
            for address, awaits_handler in _awaited(wait).items():
                hops[address] = hops.get(address, False) or awaits_handler
        elif not wait.allowance and probe.wait != ALLOWED_WAIT:
            # Only for an origin that needs this thread's turn. Otherwise two threads could prompt each other endlessly.
            gate.probe_promptly()
    if thread.turn:
        hops.update(dict.fromkeys(thread.turn.awaited_threads() - {thread.address}, True))
    return hops


def _holds_up(thread: Thread, sender: str) -> bool:
    """Return whether `thread` has to work through its queue before the paused `sender` can resume."""
    return not thread.admits(sender) or (thread.settlements.manual and len(thread.queue) > 0)
