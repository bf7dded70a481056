"""Maps every key of innfeed.conf(5) to its Peerfeed field."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from forebay.migration.inn.draft import PeerDraft
from forebay.migration.inn.innfeed_conf import Setting

Converter = Callable[[PeerDraft, Setting], None]
"""A function that converts one innfeed.conf setting to fields of the Peerfeed being built.

It raises `ValueError` if the value is invalid for the key.
"""

MAX_CONNECTIONS = 100
MIN_QUEUE_SIZE = 10
METHODS = ("free", "rate", "queue", "both")
"""The Peerfeed's `connections.growth` value for each number that innfeed's `dynamic-method` setting can have."""
MAX_RESPONSE_TIMEOUT = "1h"
MAX_IDLE_TIMEOUT = "1d"
MAX_LIFETIME = "365d"
BOOLEANS = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}


@dataclass(frozen=True)
class KeyMapping:
    """Describes how one key of innfeed.conf is converted to a Peerfeed setting."""

    description: str
    """One line of Markdown that names the Forebay field for this innfeed.conf key.

    If there is no such field, the line says why.
    """
    convert: Converter | None = None
    """The function that converts the key, or None if it is not converted."""
    inherited: bool = True
    """Whether a peer takes the value from its group or the top level."""


def parse_count(setting: Setting) -> int:
    """Return the value of an innfeed.conf setting, which must be a non-negative integer. Raises `ValueError`."""
    if type(setting.value) is not int or setting.value < 0:
        raise ValueError(f"{setting.value!r} is not a non-negative integer")
    return setting.value


def parse_bool(setting: Setting) -> bool:
    """Return the value as a boolean. Raises `ValueError`."""
    if setting.text.lower() not in BOOLEANS:
        raise ValueError(f"{setting.value!r} is neither true nor false")
    return BOOLEANS[setting.text.lower()]


def _number(path: str) -> Converter:
    def convert(draft: PeerDraft, setting: Setting) -> None:
        if isinstance(setting.value, bool | str):
            raise ValueError(f"{setting.value!r} is not a number")
        draft.put(path, setting.value)

    return convert


def _count(path: str) -> Converter:
    return lambda draft, setting: draft.put(path, parse_count(setting))


def _bool(path: str) -> Converter:
    return lambda draft, setting: draft.put(path, parse_bool(setting))


def _seconds(path: str, unlimited: str = "") -> Converter:
    """Return a function that copies an innfeed setting in seconds to the Peerfeed field `path`.

    If `unlimited` is given, it is written in place of a value of 0.
    """

    def convert(draft: PeerDraft, setting: Setting) -> None:
        seconds = parse_count(setting)
        draft.put(path, unlimited if unlimited and not seconds else f"{seconds}s")

    return convert


def _host(draft: PeerDraft, setting: Setting) -> None:
    draft.put("hosts", [setting.text])


def _max_connections(draft: PeerDraft, setting: Setting) -> None:
    wanted = parse_count(setting)
    maximum = min(wanted or MAX_CONNECTIONS, MAX_CONNECTIONS)
    if maximum != wanted:
        draft.note(setting.location, setting.key, f"{wanted} was changed to the maximum, {maximum}")
    draft.put("connections.max", maximum)


def _initial_connections(draft: PeerDraft, setting: Setting) -> None:
    draft.put("connections.initial", min(parse_count(setting), MAX_CONNECTIONS))


def _growth(draft: PeerDraft, setting: Setting) -> None:
    method = parse_count(setting)
    if method >= len(METHODS):
        raise ValueError(f"{method} is not a valid method: expected 0 to {len(METHODS) - 1}")
    draft.put("connections.growth", METHODS[method])


def _queue_size(draft: PeerDraft, setting: Setting) -> None:
    draft.put("queue.size", max(parse_count(setting), MIN_QUEUE_SIZE))


def _backlog_limit(draft: PeerDraft, setting: Setting) -> None:
    if size := parse_count(setting):
        draft.put("backlog.maxBytes", f"{size}B")


def _drop_deferred(draft: PeerDraft, setting: Setting) -> None:
    if parse_bool(setting):
        draft.put("deferral.maxTries", 1)


def _no_backlog(draft: PeerDraft, setting: Setting) -> None:
    if parse_bool(setting):
        draft.put("backlog.enabled", False)


def _username(draft: PeerDraft, setting: Setting) -> None:
    draft.username = setting.text


def _password(draft: PeerDraft, setting: Setting) -> None:
    draft.password = setting.text


def _lifetime(draft: PeerDraft, setting: Setting) -> None:
    seconds = parse_count(setting)
    draft.put("timeouts.lifetime", f"{max(seconds, 60)}s" if seconds else MAX_LIFETIME)


def _dns_expire(draft: PeerDraft, setting: Setting) -> None:
    if "lifetime" not in draft.spec.get("timeouts", {}):
        _lifetime(draft, setting)


def _bind(other: str) -> Converter:
    """Return a function that converts innfeed's `bindaddress` or `bindaddress6` setting to Peerfeed fields.

    The value `none` disables that setting's IP version. The Peerfeed is then restricted to the opposite address family,
    `other`.
    """

    def convert(draft: PeerDraft, setting: Setting) -> None:
        address = setting.text.lower()
        if address == "none":
            draft.put("network.family", other)
        elif address != "any":
            draft.put("network.bind", [*draft.spec.get("network", {}).get("bind", ()), address])

    return convert


def _force_ipv4(draft: PeerDraft, setting: Setting) -> None:
    if parse_bool(setting):
        draft.put("network.family", "ipv4")


OWN_FILES = "not used: all state is in the data directory and Redis"
OWN_LOGS = "not used: logs go to standard error as JSON"
OWN_STATISTICS = "not used: the page `/status`, `forebay top` and `/metrics` show current statistics"
OWN_CHECKPOINTS = "not used: checkpoints are continuous; answered articles are not offered again"
OWN_INPUT = "not used: articles arrive over gRPC or NNTP"
ONE_LIMIT = "not used: `backlog.maxBytes` is an exact limit; the oldest entries are dropped one by one"
IMAP = "not used: Forebay does not deliver over IMAP"

PEER_KEYS: Mapping[str, KeyMapping] = {
    "ip-name": KeyMapping("`hosts`; defaults to the peer's name", _host, inherited=False),
    "port-number": KeyMapping("`port`", _count("port")),
    "max-connections": KeyMapping("`connections.max`; 0 (unlimited) becomes 100", _max_connections),
    "initial-connections": KeyMapping("`connections.initial`", _initial_connections),
    "close-period": KeyMapping("`timeouts.lifetime`; 0 becomes 365 days, below a minute becomes a minute", _lifetime),
    "dynamic-method": KeyMapping("`connections.growth`: 0 `free`, 1 `rate`, 2 `queue`, 3 `both`", _growth),
    "dynamic-backlog-low": KeyMapping("`connections.low`", _number("connections.low")),
    "dynamic-backlog-high": KeyMapping("`connections.high`", _number("connections.high")),
    "dynamic-backlog-filter": KeyMapping("`connections.filter`", _number("connections.filter")),
    "min-queue-connection": KeyMapping("not used: the oldest connection with free capacity gets the article"),
    "max-queue-size": KeyMapping("`window`", _count("window")),
    "streaming": KeyMapping("`streaming`", _bool("streaming")),
    "no-check-high": KeyMapping("`noCheck.high`", _number("noCheck.high")),
    "no-check-low": KeyMapping("`noCheck.low`", _number("noCheck.low")),
    "no-check-filter": KeyMapping("`noCheck.filter`", _number("noCheck.filter")),
    "article-timeout": KeyMapping("`timeouts.idle`; 0 becomes a day", _seconds("timeouts.idle", MAX_IDLE_TIMEOUT)),
    "response-timeout": KeyMapping(
        "`timeouts.response`; 0 becomes an hour", _seconds("timeouts.response", MAX_RESPONSE_TIMEOUT)
    ),
    "username": KeyMapping("`auth.username`", _username, inherited=False),
    "password": KeyMapping("a Secret referenced by `auth.passwordFrom`", _password, inherited=False),
    "drop-deferred": KeyMapping("`deferral.maxTries: 1`, which dead-letters deferred articles", _drop_deferred),
    "backlog-limit": KeyMapping("`backlog.maxBytes`; 0 is no limit", _backlog_limit),
    "backlog-factor": KeyMapping(ONE_LIMIT),
    "backlog-limit-highwater": KeyMapping(ONE_LIMIT),
    "backlog-feed-first": KeyMapping("`backlog.first`", _bool("backlog.first")),
    "no-backlog": KeyMapping("`backlog.enabled: false`", _no_backlog),
    "bindaddress": KeyMapping("`network.bind`; `none` is `network.family: ipv6`, `any` the default", _bind("ipv6")),
    "bindaddress6": KeyMapping("`network.bind`; `none` is `network.family: ipv4`, `any` the default", _bind("ipv4")),
    "force-ipv4": KeyMapping("`network.family: ipv4`", _force_ipv4),
}
"""How to convert each innfeed.conf key that can be set per peer.

These keys may appear in a peer, in a group or at the top level of the file.
"""

PROCESS_KEYS: Mapping[str, KeyMapping] = {
    "host-queue-highwater": KeyMapping("`queue.size` of every peer; below 10 becomes 10", _queue_size),
    "initial-reconnect-time": KeyMapping("`reconnect.initial` of every peer", _seconds("reconnect.initial")),
    "max-reconnect-time": KeyMapping("`reconnect.maximum` of every peer", _seconds("reconnect.maximum")),
    "dns-retry": KeyMapping("not used: names are resolved on every connection attempt"),
    "dns-expire": KeyMapping("`timeouts.lifetime` of every peer without a `close-period`", _dns_expire),
    "backlog-highwater": KeyMapping("not used: articles go to the backlog once `queue.size` is reached"),
    "backlog-directory": KeyMapping("not used: backlogs are stored in the Spill's Redis"),
    "backlog-ckpt-period": KeyMapping(OWN_CHECKPOINTS),
    "backlog-rotate-period": KeyMapping("not used: `backlog.rotateBytes` and `backlog.rotateAge` control rotation"),
    "backlog-newfile-period": KeyMapping("not used: no other program writes to a backlog"),
    "initial-sleep": KeyMapping("`connections.startDelay` of every peer", _seconds("connections.startDelay")),
    "fast-exit": KeyMapping("not used: articles in flight at shutdown are kept in the backlog"),
    "news-spool": KeyMapping(OWN_INPUT),
    "input-file": KeyMapping(OWN_INPUT),
    "use-mmap": KeyMapping(OWN_INPUT),
    "pid-file": KeyMapping(OWN_FILES),
    "log-file": KeyMapping(OWN_LOGS),
    "log-time-format": KeyMapping(OWN_LOGS),
    "debug-level": KeyMapping(OWN_LOGS),
    "debug-shrinking": KeyMapping(OWN_LOGS),
    "status-file": KeyMapping(OWN_STATISTICS),
    "gen-html": KeyMapping(OWN_STATISTICS),
    "connection-stats": KeyMapping(OWN_STATISTICS),
    "stats-period": KeyMapping(OWN_STATISTICS),
    "stats-reset": KeyMapping("not used: counters are never reset while the service runs"),
    "stdio-fdmax": KeyMapping("not used: it applies to systems that Forebay does not support"),
    "deliver-authname": KeyMapping(IMAP),
    "deliver-password": KeyMapping(IMAP),
    "deliver-username": KeyMapping(IMAP),
    "deliver-realm": KeyMapping(IMAP),
    "deliver-rcpt-to": KeyMapping(IMAP),
    "deliver-to-header": KeyMapping(IMAP),
}
"""How to convert each innfeed.conf key that may appear only at the top level of the file."""

KEYS = {**PEER_KEYS, **PROCESS_KEYS}
