"""Sequence number arithmetic. Numbers wrap on the wire and are unbounded inside the sender."""

from forebay.protocols.conduit.wire.vle import vle_size


class SequenceSpace:
    """Arithmetic for sequence numbers of a given width."""

    __slots__ = ("bits", "half", "mask", "nbytes")

    def __init__(self, bits: int) -> None:
        self.bits = bits
        self.mask = (1 << bits) - 1
        self.half = 1 << (bits - 1)
        self.nbytes = vle_size(self.mask)
        """Maximum encoded size of a sequence number."""

    def distance(self, number: int, origin: int) -> int:
        """Return how far the sequence number `number` is ahead of `origin`, or a negative value if it is behind.

        The result is correct across a wraparound. Each argument may be a number from the wire or an unbounded one.
        """
        return ((number - origin + self.half) & self.mask) - self.half

    def after(self, number: int, origin: int) -> int:
        """Convert a sequence number from the wire, where it wraps around, to an unbounded one.

        The result is the first matching number at or after the unbounded number `origin`.
        """
        return origin + ((number - origin) & self.mask)
