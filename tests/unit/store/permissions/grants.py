"""Single permissions as text, and the StoreUsers that have a set of them.

A grant is `PERMISSION RESOURCE`, `PERMISSION EXCHANGE KEY` for a topic, or a tag. The key `*` stands for all topics.
"""

import re

EXCHANGES = "events", "audit", "amq.topic"
RESOURCES = *EXCHANGES, "amq.default", "jobs", "new", "amq.share.group/new"
KEYS = "old", "new", "*"
TAGS = "administrator", "monitoring", "impersonator"
ALL = frozenset(
    [f"{permission} {name}" for permission in ("configure", "write", "read") for name in RESOURCES]
    + [f"{permission} {name} {key}" for permission in ("write", "read") for name in EXCHANGES for key in KEYS]
    + list(TAGS)
)


def all_but(grant):
    """Return all grants that do not imply this one."""
    assert grant in ALL
    return ALL - {grant, f"{grant.rpartition(' ')[0]} *"}


def add_user(store, name, grants):
    def pattern(prefix, candidates):
        granted = [each for each in candidates if f"{prefix} {each}" in grants]
        return ".*" if "*" in granted else "|".join(f"^{re.escape(each)}$" for each in granted)

    permissions = {each: pattern(each, RESOURCES) for each in ("configure", "write", "read")}
    permissions["topics"] = [
        {"exchange": each, "write": pattern(f"write {each}", KEYS), "read": pattern(f"read {each}", KEYS)}
        for each in EXCHANGES
    ]
    store.user(name, permissions, tags=[each for each in TAGS if each in grants])
