"""Reads mosquitto.conf, and assigns each setting to its listener or to the whole broker."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from forebay.common.command_errors import InputError
from forebay.migration.mosquitto.files import Files, Notes, Setting, settings_of
from forebay.migration.mosquitto.restrictions import refuse_restrictions

Settings = dict[str, Setting]

LIMITS = (
    *("max_queued_messages", "max_queued_bytes", "message_size_limit", "max_packet_size"),
    *("persistent_client_expiration", "max_inflight_messages"),
)
DEFAULTS = {"max_queued_messages": 1000, "max_queued_bytes": 0, "max_inflight_messages": 20, "message_size_limit": 0}
"""The limits that Mosquitto 2 applies unless they are configured. 0 means no limit."""
SECURITY = ("allow_anonymous", "password_file", "acl_file")
"""Names of Mosquitto's authentication and authorization settings.

They apply to the whole broker, or to a single listener if `per_listener_settings` is true.
"""
OF_LISTENER = (
    *("protocol", "certfile", "keyfile", "cafile", "require_certificate", "use_identity_as_username"),
    *("use_subject_as_username", "mount_point", "psk_hint", "max_connections", "bind_interface"),
    *("listener_allow_anonymous", "websockets_origin", "use_username_as_clientid"),
)
_OF_BRIDGE = (
    *("address", "bridge_", "cleansession", "clientid", "idle_timeout", "keepalive_interval", "local_", "notification"),
    *("password", "remote_", "restart_timeout", "round_robin", "start_type", "threshold", "topic", "try_private"),
    "username",
)
_WITHOUT_EQUIVALENT = (
    *("accept_protocol_versions", "allow_zero_length_clientid", "auto_id_prefix", "disable_client_cert_date_checks"),
    *("enable_control_api", "global_max_", "http_dir", "listener_auto_id_prefix", "max_keepalive", "max_topic_alias"),
    *("packet_buffer_size", "proxy_protocol_", "psk_file", "retain_expiry_interval"),
    *("retained_persistence", "retry_interval", "set_tcp_nodelay", "socket_domain", "store_clean_interval"),
    *("websockets_headers_size", "ffdc_output", "max_log_entries", "trace_"),
)
_REASONS = {
    ("persistence", "autosave_"): "the Store always syncs to disk; `forebay migrate mosquitto` loads mosquitto.db",
    ("queue_qos0_messages",): "a session collects only messages with QoS 1 or 2 while it is offline",
    ("log_", "connection_messages", "websockets_log_level"): "the Store logs to standard error",
    _OF_BRIDGE: "part of an outgoing bridge",
    ("connection",): "the Store opens no bridges: configure this one on the other broker",
    ("include_dir",): "as in Mosquitto, an included file cannot include others",
    ("user", "pid_file"): "the pod or the service manager runs the process",
    ("sys_interval",): "there is no $SYS tree: use the Store's metrics",
    ("capath",): "put those certificates into one file, and name it as cafile",
    ("tls_", "dhparamfile"): "the Store offers TLS 1.2 and 1.3 with Python's default ciphers",
    ("memory_limit",): "set spec.memory.limit, which covers the whole process",
    ("max_inflight_bytes",): "a client may have 4 MiB of unacknowledged messages",
    ("upgrade_outgoing_qos",): "a message is delivered, and kept for an offline session, only with its publisher's QoS",
    ("max_qos", "maximum_qos", "retain_available"): "clients may use every QoS, and retained messages",
    ("allow_duplicate_messages",): "a client with overlapping subscriptions gets a message once",
    ("check_retain_source",): "a retained message outlasts the permissions of its publisher",
    ("plugin_", "auth_opt_", "auth_plugin_deny_special_chars"): "a Store has no plugins",
    _WITHOUT_EQUIVALENT: "the Store has no equivalent",
}
"""Explanations of why Mosquitto settings are not converted. Each key is a tuple of prefixes of setting names.

The import refuses any other setting that it does not convert, because that might restrict access.
"""


@dataclass(eq=False)
class Listener:
    """A listener in Mosquitto's configuration, with its port, address and security settings."""

    start: Setting
    port: int = 1883
    address: str = ""
    settings: Settings = field(default_factory=dict)
    origins: list[str] = field(default_factory=list)

    def flag(self, name: str) -> bool:
        """Return the value of one of the listener's Boolean settings, or False if it is not set."""
        return name in self.settings and self.settings[name].flag()

    def value(self, name: str) -> str:
        """Return a setting's text; empty if it is not set."""
        return self.settings[name].value if name in self.settings else ""

    @property
    def identifies_by_certificate(self) -> bool:
        """Whether the common name of a client's certificate is its user name."""
        return self.flag("require_certificate") and self.flag("use_identity_as_username")

    @property
    def allows_anonymous(self) -> bool:
        """Whether this Mosquitto listener accepts clients that have no user name."""
        name = "listener_allow_anonymous" if "listener_allow_anonymous" in self.settings else "allow_anonymous"
        return self.flag(name) and not self.identifies_by_certificate


@dataclass
class Configuration:
    """The parsed configuration of a Mosquitto broker.

    If a setting is repeated, the last one applies, except that `listener` and `websockets_origin` lines add up.
    """

    listeners: list[Listener]
    settings: Settings
    """The broker-wide settings, which belong to no listener."""


def read_configuration(paths: list[Path], files: Files, notes: Notes) -> Configuration:
    """Parse Mosquitto's configuration files in order, and return the listeners and broker-wide settings.

    A warning is added to `notes` for each setting that has no equivalent in a Store. Raises `InputError`.
    """
    settings = list(_with_includes(paths, files))
    refuse_restrictions(settings)
    per_listener = any(line.name == "per_listener_settings" and line.flag() for line in settings)
    default = Listener(Setting(paths[0], 1, "listener", ""))
    found = Configuration([default], {})
    for setting in settings:
        current = found.listeners[-1]
        if setting.name == "listener":
            address = "".join(setting.value.partition("#")[0].split()[1:2])
            found.listeners.append(Listener(setting, _port(setting), address))
        elif setting.name == "websockets_origin":
            current.origins.append(setting.word)
        elif setting.name in OF_LISTENER or (per_listener and setting.name in SECURITY):
            current.settings[setting.name] = setting
        else:
            found.settings[setting.name] = setting
            if setting.name not in (*SECURITY, *LIMITS, "per_listener_settings", "port", "bind_address"):
                notes.append(setting.note(f"dropped: {_reason(setting)}"))
    for name, value in DEFAULTS.items():
        found.settings.setdefault(name, Setting(paths[0], 0, name, str(value)))
    for listener in found.listeners:
        listener.settings |= {name: found.settings[name] for name in SECURITY if name in found.settings}
    _complete_default(found, notes)
    return found


def _complete_default(found: Configuration, notes: Notes) -> None:
    """Set up or remove Mosquitto's implicit default listener, whose settings precede the first `listener` line."""
    default = found.listeners[0]
    port = found.settings.get("port")
    address = found.settings.get("bind_address")
    if start := port or address:
        default.start = start
        default.port = _port(port) if port else default.port
        default.address = address.word if address else ""
    elif len(found.listeners) > 1:
        del found.listeners[0]
        own = (setting for name, setting in default.settings.items() if name not in found.settings)
        notes += (setting.note("dropped: it precedes the first listener") for setting in own)
    else:
        default.address = "localhost"
        if "password_file" not in default.settings:
            default.settings.setdefault("allow_anonymous", default.start._replace(name="allow_anonymous", value="true"))


def _with_includes(paths: Iterable[Path], files: Files) -> Iterator[Setting]:
    """Yield the settings of Mosquitto's configuration files, including the files that `include_dir` names.

    Each file is read only once. As in Mosquitto, an included file cannot include others.
    """
    for path in paths:
        for setting in _unless_read(path, files):
            if setting.name != "include_dir":
                yield setting
                continue
            included = files.require(setting, Path.is_dir).glob("*.conf")
            for file in sorted(filter(Path.is_file, included), key=lambda file: (file.name.lower(), file.name)):
                yield from _unless_read(file, files)


def _unless_read(path: Path, files: Files) -> Iterable[Setting]:
    return () if path.resolve() in files.used else settings_of(path, files.read(path))


def _port(setting: Setting) -> int:
    if not 0 <= setting.number() <= 0xFFFF:
        raise setting.invalid("a port from 1 to 65535")
    return setting.number()


def _reason(setting: Setting) -> str:
    """Return why a setting is dropped. Raises `InputError` if it is unknown."""
    if reason := next((text for starts, text in _REASONS.items() if setting.name.startswith(starts)), ""):
        return reason
    problem = f"{setting.file}:{setting.line}: the setting {setting.name} is unknown, and might restrict access"
    raise InputError(problem, "Correct its name, or remove the line if the Store can do without it.")
