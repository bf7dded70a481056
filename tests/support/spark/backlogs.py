"""Builds the contents of a spilled backlog."""

from forebay.spill.keys import Kind
from support.spill.contents import Contents
from support.spill.strategies import EPOCH


def backlog(*segments: list[bytes]) -> Contents:
    rows = [[(b"%d-%d" % (EPOCH, number), data) for number, data in enumerate(segment)] for segment in segments]
    return {Kind.BACKLOG: rows, Kind.DEFERRED: []}
