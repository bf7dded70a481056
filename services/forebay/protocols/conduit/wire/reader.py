"""Sequential reader for the fields of one datagram."""

from forebay.protocols.conduit.wire.vle import MORE, id_from_wire

MAX_VLE = 1 << 64
"""Exclusive upper bound for integers that have no other limit."""


class UnreadableError(Exception):
    """A field cannot be decoded. Internal to this package: the decoder turns it into `Malformed`."""


class Reader:
    """A cursor in a datagram. Each method reads one field, or raises `UnreadableError` with the field's `name`."""

    __slots__ = ("at", "data", "numbers")

    def __init__(self, data: bytes, numbers: int) -> None:
        self.data = data
        self.at = 0
        """Offset of the next field."""
        self.numbers = numbers
        """Exclusive upper bound for sequence numbers."""

    def octet(self, name: str) -> int:
        """Read one octet."""
        at = self.at
        if at >= len(self.data):
            raise UnreadableError(f"the datagram ends before {name}")
        self.at = at + 1
        return self.data[at]

    def vle(self, name: str, limit: int = MAX_VLE) -> int:
        """Read a variable-length integer that is less than `limit`."""
        octet = self.octet(name)
        if octet < MORE:
            number = octet
        else:
            number, shift = octet & 0x7F, 7
            while octet >= MORE:
                octet = self.octet(name)
                number |= (octet & 0x7F) << shift
                shift += 7
                if number >= limit:
                    break
            if not octet:
                raise UnreadableError(f"{name} has a non-minimal encoding")
        if number >= limit:
            raise UnreadableError(f"{name} must be less than {limit}")
        return number

    def low_bits(self, name: str, bits: int) -> int:
        """Read a variable-length integer of any size and return its lowest `bits` bits."""
        start = self.at
        while self.octet(name) >= MORE:
            pass
        octets = self.data[start : min(self.at, start + bits // 7 + 1)]
        number = 0
        for octet in reversed(octets):
            number = number << 7 | octet & 0x7F
        return number & (1 << bits) - 1

    def number(self) -> int:
        """Read a sequence number."""
        return self.vle("the sequence number", self.numbers)

    def id(self, name: str) -> int:
        """Read a resource ID, or a selection ID, which is negative."""
        return id_from_wire(self.vle(name))

    def octets(self, name: str) -> bytes:
        """Read a length-prefixed byte string."""
        size = self.vle(name)
        start = self.at
        end = start + size
        if end > len(self.data):
            raise UnreadableError(
                f"{name} is {size} bytes long, but only {len(self.data) - start} remain in the datagram"
            )
        self.at = end
        return self.data[start:end]

    def text(self, name: str) -> str:
        """Read a string. Any bytes are accepted; the caller validates the content."""
        return self.octets(name).decode("latin-1")

    def count(self, name: str) -> int:
        """Read the number of items in a list.

        Each item takes at least one byte, so `UnreadableError` is raised if the number exceeds the bytes that remain.
        """
        found = self.vle(name)
        left = len(self.data) - self.at
        if found > left:
            raise UnreadableError(f"{name} is {found}, but only {left} bytes remain in the datagram")
        return found
