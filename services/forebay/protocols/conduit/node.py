"""The protocol logic of a node, without any I/O.

The caller passes in received datagrams and the current time, and gets back the datagrams to send.
"""

from collections import deque
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from math import inf
from random import Random

from forebay.protocols.conduit.access.gate import Gate
from forebay.protocols.conduit.attempt_outcome import AttemptOutcome
from forebay.protocols.conduit.authenticator import Authenticator
from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram, DatagramDispatcher
from forebay.protocols.conduit.datagram_receiver import DatagramReceiver
from forebay.protocols.conduit.declarations.declaration_registry import DeclarationRegistry
from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.errors import SettingError, UnknownPeerError
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.publisher_manager import PublisherManager
from forebay.protocols.conduit.reliability.ack_holds import Hold
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.item_encoder import MESSAGE_ENCODER, Unnumbered
from forebay.protocols.conduit.reliability.publisher import Publisher, PublisherSettings, Write
from forebay.protocols.conduit.reliability.publisher_route import Receipt, WriteCapacity
from forebay.protocols.conduit.reliability.receive_manager import ReceiveManager
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from forebay.protocols.conduit.reliability.waiters import Obstacle
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.session.session_housekeeper import SessionHousekeeper
from forebay.protocols.conduit.session.session_manager import AddressedMessage, SessionManager
from forebay.protocols.conduit.session.silence import SilenceDetector
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.subscriber_manager import SubscriberManager
from forebay.protocols.conduit.subscribers import Guard, Handler
from forebay.protocols.conduit.uri.syntax import check_uri
from forebay.protocols.conduit.wire.extras import Extras
from forebay.protocols.conduit.wire.messages import CloseReason, Period, Ping, SubscriptionMode

MAX_OFFLOADED = 16384
"""Maximum number of replies queued for the housekeeping thread. Beyond it, the oldest are dropped like lost packets."""


class Node:
    """The protocol state machine of one node, with its sessions, channels and declarations. It does no I/O.

    A single thread must write samples, call `housekeep` to run the timers, and fetch the datagrams to send from
    `outgoing`. `receive` may be called concurrently from any threads, unless the node has devices (see `admit`).
    Acknowledgements can therefore free space in the transmit windows even while a writer is blocked or a handler is
    slow.

    Call `housekeep` at the time `wake_at`, which any method call may change. Times are monotonic, in seconds.
    """

    def __init__(self, settings: NodeSettings, random: Random, listener: Listener) -> None:
        self.settings = settings
        self.declarations = DeclarationRegistry(settings.session.peer_id, settings.declarations, random, self)
        keys = settings.authentication
        self.authenticator = Authenticator(keys, settings.session.peer_id, random) if keys else None
        self.sessions = SessionManager(settings.offering, settings.number_bits, random, len(settings.multicast))
        self.transmission = TransmitManager(settings, random, self.report)
        self.reception = ReceiveManager(settings, self.declarations, self.admits, self.report)
        self._listener = listener
        self._housekeeper = SessionHousekeeper(self.sessions, self)
        self._silence = SilenceDetector(settings.session.lease, self._owing_peers)
        self._dispatch = DatagramDispatcher(self.sessions.peers, settings.group, self.authenticator)
        self.datagram_receiver = DatagramReceiver(
            settings.number_bits,
            self.sessions,
            self.transmission,
            self.reception,
            self._dispatch,
            self.wake,
            self.authenticator,
            loopback_only=settings.loopback_only,
        )
        self.subscriber_manager = SubscriberManager(self.declarations, self.reception.withdrawals)
        self._publisher_manager = PublisherManager(
            self.transmission, self.declarations, listener, self._collect, self.wake, settings.session.peer_id
        )
        self.oversized = 0
        """Messages dropped because they were too large for the destination peer."""
        self._outbox: list[AddressedDatagram] = []
        self._offloaded: deque[AddressedDatagram] = deque(maxlen=MAX_OFFLOADED)
        self._woken = True
        self._sessions_due = -inf
        self._declarations_due = -inf

    @property
    def wake_at(self) -> float:
        """The time of the node's next timer, at which the caller must call `housekeep`."""
        if self._woken:
            return -inf
        due = min(self._sessions_due, self._declarations_due, self.sessions.problems.due(), self._silence.due)
        return min(due, self.transmission.due(), self.reception.due())

    @property
    def settled(self) -> bool:
        """Whether every reliable sample written so far has been acknowledged or reported as lost."""
        busy = self.transmission.busy()
        return not self._publisher_manager.holding and not any(
            writer.blocked or writer.conduit.window.unacknowledged for writer in busy
        )

    def receive(self, datagram: bytes | memoryview, source: Hashable, now: float) -> list[AddressedDatagram]:
        """Process a datagram and return the replies to send."""
        return [reply for replies in self.receive_all([(bytes(datagram), source)], now) for reply in replies]

    def receive_all(self, datagrams: Sequence[tuple[bytes, Hashable]], now: float) -> Iterator[list[AddressedDatagram]]:
        """Process a batch of (datagram, source address) pairs, and yield the replies to send.

        This is faster than calling `receive` for each datagram. With the setting `offload_replies`, the replies are
        queued for `housekeep` instead.
        """
        for replies in filter(None, self.datagram_receiver.receive(datagrams, now)):
            if self.settings.offload_replies:
                self._offloaded += replies
                self.wake()
            else:
                yield replies

    def housekeep(self, now: float) -> float:
        """Do all work that is due and return the next due time. Collect the datagrams with `outgoing`."""
        self._check_silence(now)
        for peer in self.transmission.obstructing():
            cause = "the suspended session" if peer.suspended else "a path that drops large datagrams"
            peer.expire(f"{cause} held up other subscribers", CloseReason.OK)
            self.wake()
        woken, self._woken = self._woken, False
        if woken or now >= self._sessions_due or self.sessions.peers.changed:
            self._outbox += self._dispatch.addressed(self._housekeeper.run(now), now)
            self._sessions_due = self._housekeeper.due()
        while self.transmission.closing:
            self.declarations.forget_subscriptions(self.transmission.closing.popleft(), now)
        self.report_losses()
        self._outbox += self._dispatch.outgoing(self.transmission.housekeep(now), now)
        self.declarations.housekeep(now)
        self._publisher_manager.housekeep(now)
        self._declarations_due = min(self.declarations.due(now), self._publisher_manager.due(now))
        for peer, answer in self.reception.housekeep(now):
            self._outbox += self._dispatch.answers(peer, [answer], now)
        while self.reception.reassembly.losses:
            self._listener.sample_lost(self.reception.reassembly.losses.popleft())
        while self._offloaded:
            self._outbox.append(self._offloaded.popleft())
        for problem in self.sessions.problems.take(now):
            self._listener.peer_problem(problem, self.sessions.problems.counts[problem.kind])
        self.notify_capacity()
        return self.wake_at

    def notify_capacity(self) -> bool:
        """Call the listener for each publisher that has spilled samples and can now send again.

        Return whether there was any such publisher. Each is reported once after every time that its transmit window was
        full. Call this on the thread that writes samples. `housekeep` also calls it.
        """
        return self._publisher_manager.notify_capacity()

    def report_losses(self) -> None:
        """Notify the listener of the failed deliveries and discarded samples that are not reported yet.

        `housekeep` also calls this method.
        """
        while self.transmission.losses:
            self._listener.delivery_failed(self.transmission.losses.popleft())
        self._publisher_manager.report_discards()
        while self.reception.discards:
            self._listener.samples_discarded(self.reception.discards.popleft())

    def outgoing(self) -> list[AddressedDatagram]:
        """Remove and return the datagrams to send."""
        outbox, self._outbox = self._outbox, []
        return outbox

    def publish(self, settings: PublisherSettings, now: float, *, named: bool = True) -> int:
        """Declare a publisher and return its number. Raises `UnknownPeerError` if its channel does not exist.

        Pass `named=False` if the peers have not yet agreed on the numeric ID of the publisher's URI. The publisher's
        writes then wait until the caller supplies that ID with the method `name`.
        """
        return self._publisher_manager.publish(settings, now, named=named)

    def name(self, publisher: int, rid: int, now: float) -> None:
        """Set a publisher's resource ID once the peers have agreed on it. Raises `UnknownPublisherError`."""
        self._publisher_manager.name(publisher, rid, now)

    def unpublish(self, publisher: int, now: float) -> None:
        """Remove a publisher. Raises `UnknownPublisherError`.

        Writes that were queued because the publisher could not send yet are dropped.
        """
        self._publisher_manager.unpublish(publisher, now)

    def publisher(self, number: int) -> Publisher:
        """Return a publisher. Raises `UnknownPublisherError`."""
        return self._publisher_manager.publisher(number)

    def write(self, publisher: int, samples: Sequence[bytes], now: float) -> Write:
        """Write samples. Samples without subscribers are discarded and count as written.

        Raises `SampleTooLargeError`, `WindowFullError`, `UnknownPublisherError`, `UnknownPeerError`.
        """
        return self._publisher_manager.write(publisher, samples, now)

    def write_uri(
        self, uri: str, samples: Sequence[bytes], now: float, *, conduit: int = 0, reliable: bool = True
    ) -> Write:
        """Write samples by URI, without a publisher. They wait for window space without a deadline.

        Raises `InvalidUriError`, `SampleTooLargeError` and `UnknownPeerError`. Raises `WindowFullError` if the local
        subscribers' backlog is full or too many writes are waiting.
        """
        check_uri(uri, self.settings.max_uri)
        return self._publisher_manager.write_uri(uri, samples, now, conduit, reliable=reliable)

    def unspill(self, publisher: int, samples: Sequence[bytes], now: float) -> int:
        """Send samples that the caller has read back from a publisher's spill (overflow) queue.

        Return how many of them, from the first, the node has taken. The caller must keep the others in the queue.
        """
        return self._publisher_manager.unspill(publisher, samples, now)

    def keep_for_pulls(self, publisher: int, samples: Sequence[bytes], now: float) -> None:
        """Buffer samples for pull and periodic subscriptions, if the caller spills them without calling `write`.

        Such subscriptions get the latest samples when they are written, and nothing from `unspill`.
        """
        self._publisher_manager.keep_for_pulls(self.publisher(publisher), samples, now)

    def check_size(self, publisher: int, samples: Sequence[bytes]) -> None:
        """Raise `SampleTooLargeError` if any of the samples is too large to be written."""
        self._publisher_manager.check_size(self.publisher(publisher), samples)

    def write_capacity(self, publisher: int, now: float) -> WriteCapacity:
        """Return how much a publisher can write now without waiting.

        The result holds only until something else changes the node's state, such as another write.
        """
        return self._publisher_manager.write_capacity(publisher, now)

    def lag(self, publisher: int) -> Obstacle | None:
        """Return an object to wait on if a publisher is too far ahead of a nearby peer, or else None.

        A peer is nearby if its round-trip time is short. This applies only to publishers that block when the transmit
        window is full.
        """
        return self._publisher_manager.lag(publisher)

    def receipt(self, publisher: int, position: int | None = None) -> Receipt:
        """Return a `Receipt` that tells when all that a publisher has written so far is acknowledged.

        If `position` is given, the receipt also waits for peers that have since unsubscribed, if they were sent samples
        from that index onward. Raises `UnknownPublisherError`.
        """
        return self._publisher_manager.receipt(publisher, position)

    def outcome(self, publisher: int, position: int, *, skip_suspended: bool) -> AttemptOutcome:
        """Return how many of a publisher's samples, starting at the index `position`, count as delivered.

        Call this after all connected peers have acknowledged those samples.
        """
        return self._publisher_manager.outcome(publisher, position, skip_suspended=skip_suspended)

    def end_skipped_sessions(self, publisher: int) -> None:
        """End the sessions of a publisher's unreachable subscribers, so that they do not block the others.

        This affects only suspended sessions, and does nothing unless the publisher also has a local or connected
        subscriber. A peer with a durable subscription keeps its session, unless a connected node has a durable
        subscription with the same pattern.
        """
        targets = self.declarations.own.targets(self.publisher(publisher).settings.rid)
        peers = [self.declarations.remotes[index].peer for index in targets.peers]
        if targets.own or any(peer.connected for peer in peers):
            for peer in filter(targets.may_skip, peers):
                peer.expire("the suspended session held up other subscribers", CloseReason.OK)
            self.wake()

    def held_writes(self) -> list[Write]:
        """Return the writes that are queued because their publisher cannot send yet.

        For example, the peers may not have agreed on its resource ID. These writes have not entered any transmit
        window.
        """
        return self._publisher_manager.held_writes()

    def undelivered(self, rid: int) -> int:
        """Return how many local samples of a resource are waiting for local subscribers."""
        return self._publisher_manager.loopback.undelivered(rid)

    def local_obstacle(self, rid: int) -> Obstacle | None:
        """Return an object to wait on until local subscribers accept the queued samples of a resource.

        Return None if no such sample is queued.
        """
        return self._publisher_manager.loopback.obstacle(rid)

    def local_receipt(self, number: int) -> Callable[[], Obstacle | None]:
        """Return a function that tells whether a publisher's samples so far still wait for local subscribers.

        The function returns an object to wait on, or None if they do not. Writes that are held are not covered.
        """
        return self._publisher_manager.loopback.receipt(self.publisher(number))

    def deliver_locally(self, now: float) -> None:
        """Offer queued samples to this node's own subscribers now, instead of at the next call of `housekeep`."""
        self._publisher_manager.loopback.flush(now)

    def discard_local_samples(self) -> None:
        """Discard the samples that are queued for this node's own subscribers. Call this when the node is closing.

        The listener is notified of the reliable samples of declared publishers that no subscriber has received.
        """
        self._publisher_manager.loopback.discard_all()
        self.report_losses()

    def spill_ended(self, publisher: int) -> None:
        """Let a publisher send its samples directly again, because its overflow (spill) queue is now empty."""
        self._publisher_manager.spill_ended(publisher)

    def flush(self, now: float) -> None:
        """Send all partly filled datagrams now, without waiting for further samples to fill them."""
        for writer in self.transmission.busy():
            writer.conduit.flush()
            self._collect(writer, now)

    def subscribe(
        self,
        rid: int,
        handler: Handler,
        now: float,
        guard: Guard = (),
        mode: SubscriptionMode = SubscriptionMode.PUSH,
        period: Period | None = None,
        history: int = 0,
    ) -> int:
        """Declare a subscriber and return its number. Raises `SettingError`."""
        return self.subscriber_manager.subscribe(rid, handler, now, guard, mode, period, history)

    def unsubscribe(self, subscription: int, now: float) -> None:
        """Remove a subscriber. Raises `KeyError` if it does not exist."""
        self.subscriber_manager.unsubscribe(subscription, now)

    def seek(self, addresses: Sequence[Hashable]) -> None:
        """Replace the addresses to which discovery messages are sent by unicast."""
        self._housekeeper.seek(addresses)
        self.wake()

    def restart_scouting(self) -> None:
        """Start sending discovery messages to peers again, unless discovery is disabled.

        Call this when the network has become usable, because earlier discovery messages may never have left the
        machine.
        """
        self._housekeeper.restart_scouting()
        self.wake()

    def close_session(self, reason: str, *, peer_id: bytes | None = None, address: Hashable = None) -> None:
        """Close the session with the peer that has this ID or address. Raises `UnknownPeerError`.

        With `peer_id`, the node also forgets the durable subscriptions of that peer's ended sessions, so that
        publishers stop waiting for them. If it had any, no error is raised even if the peer has no session now.
        """
        was_awaited = peer_id is not None and self.declarations.routing.forget_absent(peer_id)
        try:
            self.sessions.close(reason, peer_id=peer_id, address=address)
        except UnknownPeerError:
            if not was_awaited:
                raise
        self.wake()

    def connection_lost(self, address: Hashable, reason: str) -> None:
        """Suspend or end the session with the peer at `address`, because the connection to it is lost.

        The node does not wait for the session's timeout (lease). Nothing happens if the address has no session.
        """
        self.sessions.interrupt(address, reason)
        self.wake()

    def rotate(self, keys: Mapping[int, bytes], key_id: int) -> None:
        """Accept datagrams signed with any of `keys`, and sign with `key_id`. Raises `SettingError`."""
        if self.authenticator is None:
            raise SettingError("authentication is not enabled: specify keys when creating the node")
        self.authenticator.rotate(keys, key_id)

    def admit(self, devices: Sequence[Device]) -> None:
        """Replace the list of devices that may connect to this node. Raises `SettingError`.

        The session of a device ends if the device is no longer listed or has lost a permission. Call `housekeep`
        afterward to clean up those sessions.
        """
        receiver = self.datagram_receiver
        if receiver.gate is None:
            if not devices:
                return
            if self.authenticator is None or self.settings.group is not None:
                raise SettingError("devices need a node that was started with keys and without multicast: restart it")
            receiver.gate = Gate(self.sessions, self.authenticator, self.wake)
        receiver.gate.replace(devices, self.declarations.widen)
        if not devices:
            receiver.gate = None
            self.sessions.sender = None

    def acknowledge_all(self, now: float) -> None:
        """Queue acknowledgements to each peer for the samples received so far.

        Calling this before `shutdown` keeps the senders from reporting those samples as lost. An acknowledgement is
        still held back while a subscriber is storing its samples.
        """
        for peer in self.sessions.peers:
            self._outbox += self._dispatch.answers(peer, self.reception.acknowledge_all(peer, now), now)

    def release(self, hold: Hold, now: float) -> None:
        """Record that a subscriber has stored its samples, and send the acknowledgements that waited for that."""
        for peer, answer in self.reception.release(hold):
            self._outbox += self._dispatch.answers(peer, [answer], now)

    def shutdown(self) -> None:
        """Close all sessions. The next `housekeep` notifies the peers."""
        for peer in self.sessions.peers:
            peer.expire("the node is shutting down", CloseReason.OK)
        self.wake()

    def admits(self, guard: Guard) -> bool:
        """Return whether there is transmit window space for the samples that a subscriber will publish.

        A subscriber's handler can declare in advance what it will publish. `guard` is that list, as pairs of publisher
        number and payload size.
        """
        return self._publisher_manager.admits(guard)

    def send(self, peer: Peer, messages: Sequence[Unnumbered], now: float) -> None:
        """Send messages such as declarations and queries on the channel that leads only to this peer.

        Messages that are too large are dropped and counted. If too many earlier messages are still waiting for the
        peer, its session is ended.
        """
        writer = self.transmission.find(-peer.index - 1)
        if writer is None:
            return
        if writer.waiting >= self.settings.declarations.max_unsent:
            peer.expire("the peer is not acknowledging messages", CloseReason.NO_RESOURCES)
            self.wake()
            return
        if peer.device:
            messages = self.declarations.outbound(peer, peer.device, messages, now)
        fitting = writer.fitting(MESSAGE_ENCODER, messages)
        self.oversized += len(messages) - len(fitting)
        writer.write(MESSAGE_ENCODER, fitting, now, large=writer.check(MESSAGE_ENCODER, fitting))
        writer.conduit.flush()
        self._collect(writer, now)

    def check(self, peer: Peer, message: Unnumbered) -> None:
        """Raise `SampleTooLargeError` if the message is too large for the peer."""
        writer = self.transmission.find(-peer.index - 1)
        if writer is not None:
            writer.check(MESSAGE_ENCODER, [message])

    def has_room(self, peer: Peer) -> bool:
        """Return whether another control message, such as a declaration, can be sent to a peer now.

        The result is False while an earlier control message waits for space in the transmit window. Samples that wait
        for space are ignored.
        """
        writer = self.transmission.find(-peer.index - 1)
        return writer is not None and not writer.messages_waiting

    def mark(self, peer: Peer, now: float, *, unicast: bool = False) -> Barrier:
        """Flush the channels to a peer, and return an object that tells when their queued data is acknowledged.

        With `unicast`, this covers only the channel that leads to this peer alone.
        """
        writers = self.transmission.to(peer)[-1 if unicast else 0 :]
        for writer in writers:
            writer.conduit.flush()
            self._collect(writer, now)
        return Barrier(writers, peer.index)

    def agreement(self, peer: Peer) -> Extras:
        """Return the protocol extensions negotiated with a peer."""
        return peer.extras

    def emit(self, event: DeclarationEvent) -> None:
        """Report a declaration event to the listener."""
        self._listener.declaration_changed(event)

    def report(self, peer: Peer, kind: ProblemKind, cause: str) -> None:
        """Record a problem with a peer."""
        self.sessions.problems.record(kind, peer.address, peer.peer_id, cause)

    def wake(self) -> None:
        """Make housekeeping due immediately."""
        self._woken = True

    def add_peer(self, peer: Peer, now: float) -> None:
        """Set up conduits and declarations for a newly established session."""
        self.transmission.join(peer)
        # The SYNCHs go first, so that every conduit is usable once the peer has the declarations.
        for writer in self.transmission.to(peer):
            self._collect(writer, now)
        self.declarations.add_peer(peer, now)

    def remove_peer(self, peer: Peer, now: float) -> None:
        """Discard the conduits and declarations of an ended session."""
        self.declarations.remove_peer(peer)
        self.transmission.leave(peer, now)
        self.reception.remove_peer(peer)
        if peer.device and peer.close_reason is not None:
            close = AddressedMessage(self.sessions.close_message(peer.close_reason), peer.address, peer.peer_id)
            self._outbox += self._dispatch.addressed([close], now, peer.device)

    def suspend_peer(self, peer: Peer, now: float) -> None:
        """Stop sending to a peer whose session is suspended."""
        self.transmission.suspend(peer)
        self.declarations.suspend_peer(peer, now)

    def resume_peer(self, peer: Peer, now: float) -> None:
        """Continue a suspended session."""
        self.transmission.resume(peer)
        self.declarations.resume_peer(peer, now)

    def notify(self, event: PeerEvent) -> None:
        """Report a session event to the listener."""
        self._listener.peer_changed(event)

    def _check_silence(self, now: float) -> None:
        check = self._silence.check(now)
        for peer in check.to_ping:
            self._outbox += self._dispatch.addressed([AddressedMessage(Ping(0), peer.address, peer.peer_id)], now)
        for peer in check.silent:
            cause = f"no answer for {self._silence.limit:g} s while acknowledgements were due"
            self.report(peer, ProblemKind.SILENT, f"{cause}: check its power, and that this node's datagrams reach it")
            peer.unresponsive = True
            peer.interrupt(cause)

    def _owing_peers(self) -> list[Peer]:
        slots = self.transmission.owing()
        return [peer for peer in self.sessions.peers if peer.index in slots] if slots else []

    def _collect(self, writer: ConduitWriter, now: float) -> None:
        self._outbox += self._dispatch.outgoing(writer.conduit.take(now), now)
        self.transmission.use(writer)
