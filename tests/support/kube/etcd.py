"""Copies entries between etcd servers, through their JSON gateway."""

import json
from base64 import b64encode
from urllib.request import Request

from support.common.direct import urlopen

Entry = dict[str, str]
"""A `key` and its `value`, both in Base64."""


def is_healthy(url: str) -> bool:
    try:
        read_entries(url, "/none")
    except OSError:
        return False
    return True


def read_entries(url: str, directory: str) -> list[Entry]:
    """Return the entries whose keys begin with `directory` and a slash."""
    first, end = (b64encode(f"{directory}{character}".encode()).decode() for character in "/0")  # 0 follows the slash
    found = _call(url, "range", {"key": first, "range_end": end})
    return [{"key": each["key"], "value": each["value"]} for each in found.get("kvs", [])]


def write_entries(url: str, entries: list[Entry]) -> None:
    for entry in entries:
        _call(url, "put", entry)


def _call(url: str, method: str, body: dict[str, str]) -> dict:
    request = Request(f"{url}/v3/kv/{method}", json.dumps(body).encode())  # noqa: S310
    with urlopen(request, timeout=180) as answer:
        return json.load(answer)
