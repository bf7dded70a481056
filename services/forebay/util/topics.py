"""The names in MQTT topics, and the addresses of those topics."""

BRIDGE_STATES = "$SYS/broker/connection/"
"""Below this, a Mosquitto bridge reports its connection, unasked."""
_SWAP = str.maketrans("/.", "./")
_SWAP_BYTES = bytes.maketrans(b"/.", b"./")


def swap_separators(text: str) -> str:
    """Convert a topic to its address, or an address to its topic."""
    if text.isascii():  # Bytes are translated several times as fast.
        return text.encode().translate(_SWAP_BYTES).decode()
    return text.translate(_SWAP)


def is_plain_name(name: str) -> bool:
    """Return whether a name can stand in a topic without reaching those of other names, or the Store's own."""
    return bool(name) and not name.startswith("$") and set(name).isdisjoint("/+#*")
