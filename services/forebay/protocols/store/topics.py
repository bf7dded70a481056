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


def binding_key(topic_filter: str) -> str:
    """Convert an MQTT topic or filter to the routing key pattern that matches the same messages."""
    return ".".join("*" if word == "+" else word for word in swap_separators(topic_filter).split("."))


def intended_filter(pattern: str) -> str:
    """Return the MQTT filter that a routing key pattern seems to be meant as, or "" if it looks like a pattern.

    A `/` can be right, because it stands for a `.` in a topic.
    """
    words = pattern.split(".")
    if "+" in words:
        return swap_separators(pattern).replace("*", "+")
    return pattern if pattern.count("/") >= max(1, len(words) - 1) and {"*", "#"}.isdisjoint(words) else ""


def is_plain_name(name: str) -> bool:
    """Return whether a name is safe to use as one level of an MQTT topic.

    It must not be empty, start with `$`, or contain a slash or a wildcard (`+`, `#` or `*`).
    """
    return bool(name) and not name.startswith("$") and set(name).isdisjoint("/+#*")
