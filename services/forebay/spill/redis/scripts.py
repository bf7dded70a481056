"""Loads the Lua scripts, builds their EVALSHA and EVAL commands, and splits entries into batches for them."""

from collections.abc import Iterator, Sequence
from hashlib import sha1
from importlib.resources import files

BATCH_ENTRIES = 1000
BATCH_BYTES = 1_000_000


Argument = str | bytes | int | float
Command = tuple[Argument, ...]


class Script:
    """A script from `forebay/spill/lua`."""

    def __init__(self, name: str, common: str, *, allow_oom: bool = False) -> None:
        """Load the Lua script `name`, and insert the shared code `common` before its body.

        With `allow_oom`, the script may write even if Redis is full. Use that only for a script that declares no flags
        of its own.
        """
        flags, _, body = _source(name).partition("\n")
        flags += " flags=allow-oom" if allow_oom else ""
        self.text = f"{flags}\n{common}{body}"
        self.digest = sha1(self.text.encode(), usedforsecurity=False).hexdigest()

    def call(self, keys: Sequence[str], args: Sequence[Argument] = ()) -> Command:
        """Return the EVALSHA command that runs the script."""
        return ("EVALSHA", self.digest, len(keys), *keys, *args)


def with_text(command: Command) -> Command:
    """Convert an EVALSHA command to EVAL, which also loads the script into Redis."""
    return ("EVAL", _TEXTS[command[1]], *command[2:])


def _source(name: str) -> str:
    return files("forebay.spill").joinpath("lua", f"{name}.lua").read_text()


_COMMON = _source("common")
_SPLITTING = _COMMON + _source("splitting")
_ROWS = _COMMON + _source("timetable_rows")
_STAGING = _source("staging")
ACQUIRE = Script("acquire", _COMMON)
APPEND = Script("append", _COMMON)
APPEND_FORCED = Script("append", _COMMON, allow_oom=True)
CHECKPOINT = Script("checkpoint", _COMMON)
COMPACT = Script("compact", _COMMON)
DECLARE = Script("declare", _COMMON)
DISCARD = Script("discard", _COMMON)
FENCE = Script("fence", "")
FORGET = Script("forget", _COMMON)
INCOMPRESSIBLE = Script("incompressible", _COMMON)
LIMIT = Script("limit", _COMMON)
LIMIT_PACKED = Script("limit_packed", _COMMON)
MEASURE = Script("measure", _COMMON)
MOVE = Script("move", _COMMON)
MOVE_FORCED = Script("move", _COMMON, allow_oom=True)
PRESENCE = Script("presence", _COMMON)
PROBE = Script("probe", "")
PROMOTE = Script("promote", _COMMON)
PURGE = Script("purge", _COMMON)
READER = Script("reader", _COMMON)
REGISTER = Script("register", "")
RELEASE = Script("release", _COMMON)
RENEW = Script("renew", _COMMON)
REPAIR = Script("repair", _COMMON)
REQUEST_SPLIT = Script("request_split", _COMMON)
SEAL = Script("seal", _COMMON)
SPLIT_RESEND = Script("split_resend", _SPLITTING)
SPLIT_UNREAD = Script("split_unread", _SPLITTING)
STAGE = Script("stage", _STAGING)
STAGE_DROPPED = Script("stage_dropped", _STAGING)
STAGE_DROPPED_FORCED = Script("stage_dropped", _STAGING, allow_oom=True)
STAGE_FORCED = Script("stage", _STAGING, allow_oom=True)
TIMETABLE_DECLARE = Script("timetable_declare", _COMMON)
TIMETABLE_EXAMINED = Script("timetable_examined", _COMMON)
TIMETABLE_EXCHANGE = Script("timetable_exchange", _ROWS)
TIMETABLE_PACK = Script("timetable_pack", _COMMON)
TIMETABLE_PUT = Script("timetable_put", _ROWS)
TIMETABLE_PUT_FORCED = Script("timetable_put", _ROWS, allow_oom=True)
TIMETABLE_REPAIR = Script("timetable_repair", _COMMON)
TIMETABLE_RIGHTS = Script("timetable_rights", "")
TIMETABLE_STRIKE = Script("timetable_strike", _ROWS)

_ALL = (
    ACQUIRE,
    APPEND,
    APPEND_FORCED,
    CHECKPOINT,
    COMPACT,
    DECLARE,
    DISCARD,
    FENCE,
    FORGET,
    INCOMPRESSIBLE,
    LIMIT,
    LIMIT_PACKED,
    MEASURE,
    MOVE,
    MOVE_FORCED,
    PRESENCE,
    PROBE,
    PROMOTE,
    PURGE,
    READER,
    REGISTER,
    RELEASE,
    RENEW,
    REPAIR,
    REQUEST_SPLIT,
    SEAL,
    SPLIT_RESEND,
    SPLIT_UNREAD,
    STAGE,
    STAGE_DROPPED,
    STAGE_DROPPED_FORCED,
    STAGE_FORCED,
    TIMETABLE_DECLARE,
    TIMETABLE_EXAMINED,
    TIMETABLE_EXCHANGE,
    TIMETABLE_PACK,
    TIMETABLE_PUT,
    TIMETABLE_PUT_FORCED,
    TIMETABLE_REPAIR,
    TIMETABLE_RIGHTS,
    TIMETABLE_STRIKE,
)
_TEXTS: dict[Argument, str] = {script.digest: script.text for script in _ALL}


def batches(entries: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    """Split entries into batches of at most 1,000 entries and 1,000,000 bytes. A larger entry is its own batch."""
    for start in range(0, len(entries), BATCH_ENTRIES):
        yield from _halved(entries[start : start + BATCH_ENTRIES])


def _halved(entries: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    if len(entries) == 1 or sum(map(len, entries)) <= BATCH_BYTES:
        yield entries
        return
    middle = len(entries) // 2
    yield from _halved(entries[:middle])
    yield from _halved(entries[middle:])
