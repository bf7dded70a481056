"""Simulated nodes with the settings of real ones: no multicast group, and all extensions."""

from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extra, Extras

RID = 7
RESUME_PERIOD = 60.0
OFFERED = Extra.FRAGMENTS | Extra.HISTORY | Extra.LIVELINESS | Extra.QUERIES | Extra.SELECTIVE_ACKS | Extra.DISCARDS


def start(net, name, *peers, group=None, session=None, **options):
    session = {"extras": Extras(OFFERED, LONG_NUMBER_BITS, 4 << 20), "resume_period": RESUME_PERIOD, **(session or {})}
    return net.start(name, group=group, peers=peers, session=session, **options)


def subscribe(net, source, *sinks, rid=RID):
    """Subscribe, and wait until the source knows and its declarations are acknowledged."""
    for sink in sinks:
        sink.subscribe(rid)
    net.run_until(lambda: len(source.node.declarations.subscribers(rid)) == len(sinks) and source.node.settled)


def pair(net, **options):
    """Return a device and the hub that it dials, which subscribes."""
    hub, device = start(net, "hub", **options), start(net, "device", "hub", **options)
    subscribe(net, device, hub)
    return device, hub


class Feeder:
    """A writer that offers numbered samples as fast as they are accepted."""

    def __init__(self, node, publisher, size=200, batch=10):
        self.written = 0
        self.running = True
        self._node, self._publisher, self._size, self._batch = node, publisher, size, batch
        self._feed()

    def _feed(self):
        net = self._node.net
        while self.running:
            samples = [b"%0*d" % (self._size, self.written + each) for each in range(self._batch)]
            self.written += self._batch
            write = self._node.write(self._publisher, *samples)
            if write.pending:
                write.done = lambda _: net.at(net.now, self._feed)
                return
