"""Variable-length integers: base 128, least significant group first, with the top bit marking continuation.

The last octet of a multi-octet integer is never zero. On the wire, a resource ID is doubled, and a selection ID is
doubled plus one. In memory they are distinguished by sign, so that an ID is always a plain integer.
"""

MORE = 0x80
"""The continuation bit."""
_OCTETS = {number: bytes((number,)) for number in range(MORE)}


def vle(number: int) -> bytes:
    """Encode a non-negative integer."""
    if number < MORE:
        return _OCTETS[number]
    if number < 1 << 14:
        return bytes((number & 0x7F | MORE, number >> 7))
    if 1 << 21 <= number < 1 << 28:
        # Almost every long sequence number.
        return bytes((number & 0x7F | MORE, number >> 7 & 0x7F | MORE, number >> 14 & 0x7F | MORE, number >> 21))
    octets = bytearray()
    while number >= MORE:
        octets.append(number & 0x7F | MORE)
        number >>= 7
    octets.append(number)
    return bytes(octets)


def vle_size(number: int) -> int:
    """Return the encoded size of an integer in bytes."""
    return max(1, (number.bit_length() + 6) // 7)


def id_to_wire(rid: int) -> int:
    """Convert an ID to the non-negative integer that is sent on the wire.

    A resource ID becomes an even number. The ID of a URI pattern (a selection) is negative in memory, and becomes an
    odd number.
    """
    return rid << 1 if rid >= 0 else ~rid << 1 | 1


def id_from_wire(number: int) -> int:
    """Return the resource ID or (negative) selection ID for a wire value."""
    return ~(number >> 1) if number & 1 else number >> 1
