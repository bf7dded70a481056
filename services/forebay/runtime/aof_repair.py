"""Commands that recover the embedded and the managed Valkey from a damaged append-only file.

The repair is a shell script because the image of a managed Valkey need not contain Python.
"""

from collections.abc import Sequence
from importlib.resources import files

_REPAIR = files("forebay.runtime").joinpath("repair_aof.sh").read_text()
_SUPERVISE = """
data=$1
shift
"$@" &
pid=$!
trap 'kill -TERM "$pid"; wait "$pid"; exit $?' TERM INT
wait "$pid"
status=$?
[ "$status" = 1 ] && repair_aof "$1" "$data" && exec "$@"
exit "$status"
"""
STRICT_LOADING = {"aof-load-truncated": "no"}
"""Options that make Valkey refuse to start if its append-only file is truncated.

By default, Valkey would cut off the incomplete end of the file without keeping a backup.
"""


def repair_command(server: str, directory: str) -> tuple[str, ...]:
    """Return a command line that repairs the append-only files of a stopped Valkey server.

    The command exits with status 0 only if it has repaired them.
    """
    return "/bin/sh", "-c", f'{_REPAIR}repair_aof "$@"', "sh", server, directory


def with_repair(command: Sequence[str], directory: str) -> tuple[str, ...]:
    """Wrap a server's command line: if the server fails on damaged files, repair them and start it again."""
    return "/bin/sh", "-c", _REPAIR + _SUPERVISE, "sh", directory, *command
