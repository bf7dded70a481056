"""Enumerated option values of `forebay conduit`."""

from enum import StrEnum


class CongestionChoice(StrEnum):
    """Values of `--congestion`."""

    BLOCK = "block"
    DROP = "drop"
    ERROR = "error"
    SPILL = "spill"


class SlowChoice(StrEnum):
    """The values of `--slow`, which says what happens when `forebay conduit sub` reads samples too slowly."""

    DROP = "drop"
    HOLD = "hold"
    END = "end"


class OverflowChoice(StrEnum):
    """The values of `--overflow`, which says what happens when a durable subscription is full."""

    BLOCK = "block"
    DROP_OLDEST = "drop-oldest"


class ModeChoice(StrEnum):
    """Values of `--mode`."""

    PUSH = "push"
    PULL = "pull"


class KindChoice(StrEnum):
    """The values of `--kind`, which limits `forebay conduit declarations` to one kind of declaration."""

    RESOURCE = "resource"
    PUBLISHER = "publisher"
    SUBSCRIBER = "subscriber"
    SELECTION = "selection"
    LIVELINESS = "liveliness"
