"""The upgrade steps in the changelog's newest section, and the resources on which the tests try them."""

import re
from textwrap import dedent

from support.common.environment import CHECKOUT
from support.common.manifests import API

NAME = "main"
"""The name of every resource of `shortest_manifests`."""


def newest_section() -> str:
    return (CHECKOUT / "CHANGELOG.md").read_text().split("\n## ")[1]


def step_code(fragment: str) -> str:
    """Return the only script or inline code of the steps that contains `fragment`."""
    found = re.findall(r"^ *```sh\n(.*?)^ *```|`([^`\n]+)`", newest_section(), re.MULTILINE | re.DOTALL)
    matches = {dedent(script or inline).strip() for script, inline in found if fragment in script + inline}
    assert len(matches) == 1, f"the changelog has {len(matches)} commands with {fragment!r}: {matches}"
    return matches.pop()


def fill_in(code: str, **values: str) -> str:
    """Replace the placeholders of a command, such as NAME."""
    return re.sub(r"\b[A-Z]+\b", lambda word: values.get(word[0], word[0]), code)


def shortest_manifests() -> dict[str, dict]:
    """Return a manifest of each kind that also runs on a host, by kind. They leave all that they can to defaults.

    Nothing listens at the addresses of the Peerfeed, the Forwarder and the RouterLink, so their messages wait.
    """
    own = {"name": NAME}
    specs = {
        "Spill": {"managed": {}},
        "Store": {},
        "StoreQueue": {"storeRef": own},
        "StoreExchange": {"storeRef": own},
        "StoreUser": {"storeRef": own},
        "StorePolicy": {"storeRef": own, "pattern": "^limited$"},
        "StoreImport": {"storeRef": own},
        "Outfeed": {"spillRef": own},
        "Peerfeed": {"outfeedRef": own, "hosts": ["127.0.0.1"]},
        "Announcer": {},
        "Forwarder": {"announcerRef": own, "url": "http://127.0.0.1:9/announce"},
        "Router": {},
        "RouterLink": {"routerRef": own, "domain": "west", "addresses": ["127.0.0.1:9"]},
        "ConduitNode": {},
        "Shovel": {"source": {"router": {**own, "thread": "desk"}}, "destination": {"store": {**own, "queue": NAME}}},
    }
    return {kind: {"apiVersion": API, "kind": kind, "metadata": own, "spec": spec} for kind, spec in specs.items()}
