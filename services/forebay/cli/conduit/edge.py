"""Settings and error handling for the embedded node that `pub` and `sub` run with `--join`."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from ipaddress import IPv4Address

from forebay.cli.conduit.bridge import as_input_error, parse_key
from forebay.cli.errors import InputError
from forebay.client.conduit import ConduitNodeSettings
from forebay.conduit.core.errors import ConduitError


def edge_settings(listen: str, join: Sequence[str], keys: Sequence[str]) -> ConduitNodeSettings:
    """Build the node settings from `--udp`, `--join` and `--key`. Raises `InputError`, `OSError`."""
    groups = [endpoint for endpoint in join if _is_group(endpoint)]
    if len(groups) > 1:
        raise InputError("--join specifies several multicast groups", "A node can join only one group.")
    peers = tuple(endpoint for endpoint in join if endpoint not in groups)
    group, known = groups[0] if groups else None, dict(map(parse_key, keys))
    return as_input_error(lambda: ConduitNodeSettings(f"udp/{listen}", group, peers=peers, keys=known))


def _is_group(endpoint: str) -> bool:
    try:
        return IPv4Address(endpoint.removeprefix("udp/").partition(":")[0]).is_multicast
    except ValueError:
        return False


@contextmanager
def edge_errors() -> Iterator[None]:
    """Convert the errors of an embedded node to `InputError`."""
    try:
        yield
    except ConduitError as error:
        raise InputError(str(error)) from error
    except OSError as error:
        raise InputError(
            f"the node cannot listen: {error.strerror or error}", "Choose another address with --udp."
        ) from error
