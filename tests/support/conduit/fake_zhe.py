"""A fake zhe program on a simulated network without loss. It refuses what the C program refuses."""

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import conduit_marker, encode
from forebay.protocols.conduit.wire.messages import (
    VERSION,
    AckNack,
    Close,
    CloseReason,
    Commit,
    Data,
    Declare,
    Open,
    PublisherDeclaration,
    ResourceDeclaration,
    Result,
    ResultStatus,
    Role,
    Scout,
    SubscriberDeclaration,
    Synch,
)


class FakeZhe:
    """Connects to `hub`, a `SimNode` on a network that keeps datagrams. Call `exchange` to let it react."""

    def __init__(self, hub, name, *, client, room=20):
        self.hub, self.name, self.client, self.room = hub, name, client, room
        self.resources, self.published, self.wanted = {}, set(), set()
        self.received = []
        """Pairs of ID and payload."""
        self._number = self._read = 0
        if client:
            self._send(Scout(Role.BROKER))
        self._send(Open(VERSION, name.encode(), 0, (), ()))
        self._send(Synch(0, True, False, 0, None))
        self.exchange()

    def declare(self, resources=None, publishes=(), subscribes=()):
        """Send one declaration transaction. Only a client declares its publishers."""
        self.resources |= resources or {}
        self.published.update(publishes)
        declarations = [ResourceDeclaration(rid, uri) for rid, uri in (resources or {}).items()]
        declarations += map(PublisherDeclaration, publishes if self.client else ())
        self._declare(*declarations, *map(SubscriberDeclaration, subscribes), Commit(0))
        self.exchange()

    def write(self, rid, payload):
        if rid in self.wanted:
            self._send_numbered(Data(0, True, False, 0, rid, None, payload))

    def exchange(self):
        for _ in range(4):
            self.hub.net.run(0.015)
            sent, self._read = self.hub.sent[self._read :], len(self.hub.sent)
            for address, datagram, *_ in sent:
                for message in decode(datagram, 14)[0] if address == self.name else ():
                    self._handle(message)

    def _handle(self, message):
        if isinstance(message, Data):
            self.received.append((message.rid, message.payload))
        elif isinstance(message, Declare):
            status = max(map(self._apply, message.declarations))
            if isinstance(commit := message.declarations[-1], Commit):
                self._declare(Result(commit.commit_id, status, message.declarations[0].rid if status else None))
            elif status:
                self._send(Close(self.name.encode(), CloseReason.INCOMPATIBLE_DECLARATION))
        if isinstance(message, (Data, Declare)):
            self._send(AckNack(message.conduit, (message.number + 1) % (1 << 14), None))

    def _apply(self, declaration):
        if isinstance(declaration, ResourceDeclaration):
            if len(self.resources.keys() | {declaration.rid}) > self.room:
                return ResultStatus.NO_SPACE
            self.resources[declaration.rid] = declaration.uri
        elif isinstance(declaration, SubscriberDeclaration):
            if self.client and declaration.rid not in self.published:
                return ResultStatus.INVALID
            self.wanted.add(declaration.rid)
        return ResultStatus.OK

    def _declare(self, *declarations):
        self._send_numbered(Declare(0, False, False, 0, declarations))

    def _send_numbered(self, message):
        self._number += 1
        self._send(message._replace(number=self._number - 1))

    def _send(self, message):
        out = bytearray(conduit_marker(getattr(message, "conduit", 0)))
        encode(out, message)
        self.hub.node.receive(bytes(out), self.name, self.hub.net.now)
        self.hub.net.pump(self.hub)
