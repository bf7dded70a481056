"""Finds out whether the recipients of a paused thread are working, or are waiting for that thread in turn.

A paused thread regularly sends a probe to each thread that it waits for. That thread answers, and passes the probe on
to the threads that it waits for itself. A probe that returns to its origin has found a cycle, and lets it go on.

- The first probe of a wait always passes, so each thread of a cycle finds out whether its handler adds to a full queue.
- A later probe stops at a thread that goes on or has yet to try, because the cycle may end without growing a queue.
- It also stops at a thread with a fuller queue. If every handler adds to a full queue, the fullest thus goes on.
- A thread whose reply a handler awaits counts as at least as full as that handler's thread, which cannot go on itself.
"""

from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.flow_gate import Wait
from forebay.protocols.router.endpoint.mailbox import Mailbox
from forebay.protocols.router.endpoint.thread import Thread, ThreadHost
from forebay.protocols.router.flow_control import DEFAULT_HANDLER_LIMIT
from forebay.protocols.router.skal import ALARM_BLOCK_LIMIT, CONTROL_TTL

PROBE_TTL = 255
"""Threads and routers that a probe may pass, which limits the length of a cycle that it can find."""
ALLOWED_WAIT = 0
"""The ID of every wait that does not hold the handler at present."""


class ProbeHost(ThreadHost, Protocol):
    """The part of a process that its probes use."""

    def local(self, address: str) -> Thread | None:
        """Return the thread of this process that has the address, if any."""

    def send_signal(self, signal: pb.Signal) -> None:
        """Send a signal to a thread of this or another process."""


class WaitProbes:
    """Sends, answers and forwards the probes of one process's threads."""

    def __init__(self, process: ProbeHost) -> None:
        self._process = process
        self._forwarded: dict[tuple[object, ...], dict[str, bool]] = {}
        """The `_next_hops` of the probes since the last tick. Probes that arrive by many paths would multiply."""

    def tick(self) -> None:
        """Forget which probes were forwarded."""
        self._forwarded.clear()

    def start(self, thread: Mailbox) -> None:
        """Send a probe to every thread that a paused thread is waiting for."""
        for wait in thread.gate.waits.values():
            probe = pb.WaitProbe(origin=thread.address, round=thread.gate.round, wait=ALLOWED_WAIT)
            if not wait.allowance:
                probe.wait = hash(wait.cause)
                probe.has_producer = not wait.step
                probe.fill = _fill(thread)
            for address, awaits_handler in _awaited(wait).items():
                self._send(thread, address, probe, PROBE_TTL, awaits_handler=awaits_handler)

    def received(self, thread: Thread, signal: pb.Signal) -> None:
        """Handle a probe for a thread."""
        sender, probe = signal.sender, signal.probe
        if sender == probe.origin and thread.has_handler:
            self._answer(thread, sender)
        if not (probe.awaits_handler or _holds_up(thread, sender)):
            return  # The sender waits for a router or a link.
        thread.gate.awaiting_fill = max(thread.gate.awaiting_fill, probe.awaiting_fill)
        if probe.origin == thread.address:
            _returned(thread, sender, probe)
        elif signal.ttl:
            self._forward(thread, signal)

    def _answer(self, thread: Thread, sender: str) -> None:
        """Tell a sender for how long a thread has finished no message, unless its handler has exceeded its limit."""
        gate, now = thread.gate, self._process.clock.monotonic()
        started = thread.turn.started if thread.turn and not gate.held else now
        handler_limit = self._process.settings.flow.handler_limit
        if now - started > handler_limit:
            return
        answer = pb.Signal(sender=thread.address, recipient=sender, kind=pb.SIGNAL_KIND_WORKING, ttl=CONTROL_TTL)
        is_slow_by_design = handler_limit > DEFAULT_HANDLER_LIMIT
        is_behind_stall = gate.held and any(wait.may_be_stalled for wait in gate.waits.values())
        if not (is_slow_by_design or is_behind_stall):
            answer.stalled_seconds = now - max(started, gate.released_at)
        self._process.send_signal(answer)

    def _forward(self, thread: Thread, signal: pb.Signal) -> None:
        """Pass on the first probe of each origin and round. Further probes only return to their origin."""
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
    """Handle a probe that has come back to its origin through `sender`."""
    gate = thread.gate
    if gate.cycle_senders and not probe.has_producer:
        gate.cycle_senders.add(sender)
    if wait := next((wait for cause, wait in gate.waits.items() if hash(cause) == probe.wait), None):
        if not wait.step:
            comment = f"{thread.address} and {sender} wait for each other, so {thread.address} handles messages"
            thread.raise_alarm(ALARM_BLOCK_LIMIT, f"{comment} although a recipient is full")
        gate.found_cycle(wait, probe.round, sender, len(thread.queue))


def _awaited(wait: Wait) -> dict[str, bool]:
    """Return the threads that can end a wait, each with the `awaits_handler` of a probe to it."""
    cause = wait.cause
    return {cause: False} if isinstance(cause, str) else dict.fromkeys(cause.threads(), cause.awaits_handler)


def _next_hops(thread: Thread, signal: pb.Signal) -> dict[str, bool]:
    """Return the threads to which a thread passes a probe, each with the probe's `awaits_handler`."""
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
    """Return whether a thread has to handle messages before a paused sender gets its xon or its receipts."""
    return not thread.admits(sender) or (thread.settlements.manual and len(thread.queue) > 0)
