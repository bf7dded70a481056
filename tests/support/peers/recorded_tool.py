"""Records the HTTP requests of a tool that takes minutes to compile, so that CI can replay them without the tool.

A replay cannot run the tool's parser. It requires the status, and every field with its type, of the response that the
tool accepted. `RECORD_REQUESTS=1 make test-peers` writes the recordings again.
"""

import json
import os
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection

import yaml

from forebay.store.management.node import NODE
from support.common.environment import DATA
from support.common.yaml_text import load_yaml
from support.peers.s3_proxy import Request, Response, serving

RECORDINGS = DATA / "recorded_requests"
PORT = "PORT"
"""Stands for the server's port in commands and paths."""


def send(port: int, request: Request) -> Response:
    with closing(HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(request.method, request.path, request.body or None, request.headers)
        response = connection.getresponse()
        headers = {name.lower(): value for name, value in response.getheaders() if name != "Transfer-Encoding"}
        return Response(response.status, headers, response.read())


def typed_fields(value: object, path: str = "") -> set[str]:
    """Return the path and the type of each leaf of a JSON value."""
    if value and isinstance(value, dict):
        return {field for key, each in value.items() for field in typed_fields(each, f"{path}.{key}")}
    if value and isinstance(value, list):
        return {field for each in value for field in typed_fields(each, f"{path}.*")}
    return {f"{path}={type(value).__name__}"}


def fields_of(response: Response) -> set[str]:
    return typed_fields(json.loads(response.body)) if response.body else set()


class Recorder:
    """Passes a real tool's requests to the server on a port."""

    def __init__(self, tool: str, port: int) -> None:
        self._file = RECORDINGS / f"{tool}.yaml"
        self._port = port
        self._commands: list[dict] = []

    @contextmanager
    def command(self, words: str) -> Iterator[int]:
        """Yield the port to which the tool must connect."""
        if not os.environ.get("RECORD_REQUESTS"):
            yield self._port
            return
        self._commands.append({"command": words, "requests": []})
        with serving(self._forward) as url:
            yield int(url.rpartition(":")[2])
        text = yaml.safe_dump(self._commands, sort_keys=False, default_flow_style=None, width=100)
        self._file.write_text(f"# Written by tests/support/peers/recorded_tool.py. Do not edit.\n{text}")

    def _forward(self, request: Request) -> Response:
        response = send(self._port, request)
        recorded = {
            "method": request.method,
            "path": re.sub(rf"\b{self._port}\b", PORT, request.path.replace(NODE, "NODE")),
            "headers": {name: value for name, value in request.headers.items() if name != "host"},
            "body": request.body.decode(),
            "status": response.status,
            "fields": sorted(fields_of(response)),
        }
        self._commands[-1]["requests"].append(recorded)
        return response


class Replayer:
    """A fake of a tool, which knows only the recorded commands, in their order."""

    def __init__(self, tool: str, port: int) -> None:
        self._port = port
        self._commands = load_yaml((RECORDINGS / f"{tool}.yaml").read_text())

    def command(self, words: str) -> dict[str, Response]:
        """Send the requests of the next command, and return the checked responses by path."""
        recorded = self._commands.pop(0)
        assert recorded["command"] == words, "the recording is outdated: run RECORD_REQUESTS=1 make test-peers"
        return {each["path"]: self._replay(each) for each in recorded["requests"]}

    def _replay(self, recorded: dict) -> Response:
        path = recorded["path"].replace(PORT, str(self._port)).replace("NODE", NODE)
        response = send(self._port, Request(recorded["method"], path, recorded["headers"], recorded["body"].encode()))
        assert response.status == recorded["status"], (path, response)
        lacking = set(recorded["fields"]) - fields_of(response)
        assert not lacking, (path, lacking, response)
        return response
