"""Converts between MQTT topics and Store addresses, and checks names that are used in topics."""

BRIDGE_STATES = "$SYS/broker/connection/"
"""Prefix of the topics on which a Mosquitto bridge publishes its connection state by default."""
_SWAP = str.maketrans("/.", "./")
_SWAP_BYTES = bytes.maketrans(b"/.", b"./")


def swap_separators(text: str) -> str:
    """Convert an MQTT topic to a Store routing key, or back, by swapping the separators `/` and `.`."""
    if text.isascii():  # Bytes are translated several times as fast.
        return text.encode().translate(_SWAP_BYTES).decode()
    return text.translate(_SWAP)


def is_plain_name(name: str) -> bool:
    """Return whether a name is safe to use as one level of an MQTT topic.

    It must not be empty, start with `$`, or contain a slash or a wildcard (`+`, `#` or `*`).
    """
    return bool(name) and not name.startswith("$") and set(name).isdisjoint("/+#*")
