"""The Lua scripts, and how they are called: by their digest, or by their text where Redis does not know them yet."""

from collections.abc import Iterator, Sequence
from hashlib import sha1
from importlib.resources import files

BATCH_ENTRIES = 1000
BATCH_BYTES = 1_000_000


Argument = str | bytes | int | float
Command = tuple[Argument, ...]


class Script:
    """One script; its source lies in `lua/`."""

    def __init__(self, name: str, common: str) -> None:
        flags, _, body = _source(name).partition("\n")
        self.text = f"{flags}\n{common}{body}"
        self.digest = sha1(self.text.encode(), usedforsecurity=False).hexdigest()

    def call(self, keys: Sequence[str], args: Sequence[Argument] = ()) -> Command:
        """The command that runs it."""
        return ("EVALSHA", self.digest, len(keys), *keys, *args)


def with_text(command: Command) -> Command:
    """The same call with the script's text, after which Redis knows it."""
    return ("EVAL", _TEXTS[command[1]], *command[2:])


def _source(name: str) -> str:
    return files("forebay.spill").joinpath("lua", f"{name}.lua").read_text()


_COMMON = _source("common")
ACQUIRE = Script("acquire", _COMMON)
APPEND = Script("append", _COMMON)
CHECKPOINT = Script("checkpoint", _COMMON)
COMPACT = Script("compact", _COMMON)
FENCE = Script("fence", "")
FORGET = Script("forget", _COMMON)
LIMIT = Script("limit", _COMMON)
MOVE = Script("move", _COMMON)
PROBE = Script("probe", "")
PROMOTE = Script("promote", _COMMON)
PURGE = Script("purge", _COMMON)
REGISTER = Script("register", "")
RELEASE = Script("release", _COMMON)
RENEW = Script("renew", _COMMON)
REPAIR = Script("repair", _COMMON)
STAGE = Script("stage", "")
STAGE_DROPPED = Script("stage_dropped", "")
TIMETABLE_PUT = Script("timetable_put", _COMMON)
TIMETABLE_REPAIR = Script("timetable_repair", _COMMON)
TIMETABLE_STRIKE = Script("timetable_strike", _COMMON)

_ALL = (
    ACQUIRE,
    APPEND,
    CHECKPOINT,
    COMPACT,
    FENCE,
    FORGET,
    LIMIT,
    MOVE,
    PROBE,
    PROMOTE,
    PURGE,
    REGISTER,
    RELEASE,
    RENEW,
    REPAIR,
    STAGE,
    STAGE_DROPPED,
    TIMETABLE_PUT,
    TIMETABLE_REPAIR,
    TIMETABLE_STRIKE,
)
_TEXTS: dict[Argument, str] = {script.digest: script.text for script in _ALL}


def batches(entries: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    """Cut into runs of at most 1,000 entries and, unless a single one is larger, 1,000,000 octets."""
    for start in range(0, len(entries), BATCH_ENTRIES):
        yield from _halved(entries[start : start + BATCH_ENTRIES])


def _halved(entries: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    if len(entries) == 1 or sum(map(len, entries)) <= BATCH_BYTES:
        yield entries
        return
    middle = len(entries) // 2
    yield from _halved(entries[:middle])
    yield from _halved(entries[middle:])
