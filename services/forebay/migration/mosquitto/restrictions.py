"""Refuses the settings of Mosquitto that keep clients out, and that a Store cannot enforce."""

import re
from collections.abc import Iterable

from forebay.common.command_errors import InputError
from forebay.migration.mosquitto.files import Setting

_PLUGIN = "put its logins into a password_file, and its topic rules into an acl_file"
_CIPHERS = "a Store offers Python's default ciphers"
_PROXY = "a Store does not require a proxy, so let only the proxy reach its port"
_ADVICE = {
    "crlfile": "after the import, list the revoked devices' names in spec.devices.revoked of their StoreUser",
    "clientid_prefixes": "a Store accepts every client ID, so give the clients passwords or certificates",
    "allow_zero_length_clientid": "a Store assigns an ID to a client that has none",
    "accept_protocol_versions": "a Store accepts MQTT 3.1, 3.1.1 and 5",
    "tls_version": "a Store also accepts TLS 1.2",
    "ciphers": _CIPHERS,
    "ciphers_tls1.3": _CIPHERS,
    "enable_proxy_protocol": _PROXY,
    "proxy_protocol_v2_require_tls": _PROXY,
    **dict.fromkeys(("plugin", "auth_plugin", "global_plugin", "plugin_load"), _PLUGIN),
}
"""What the user must know or do before removing a setting, by the setting's name."""


def refuse_restrictions(settings: Iterable[Setting]) -> None:
    """Raise `InputError`, which names every such line, if a Store would admit more clients without a setting."""
    if found := [setting for setting in settings if _restricts(setting)]:
        places = ", ".join(f"{setting.name} ({setting.file}:{setting.line})" for setting in found)
        advice = "".join(dict.fromkeys(f"{setting.name}: {_ADVICE[setting.name]}. " for setting in found))
        problem = f"the Store would admit clients that Mosquitto refuses, because it cannot enforce {places}"
        raise InputError(problem, f"Import a copy without these lines, and note the following. {advice}".strip())


def _restricts(setting: Setting) -> bool:
    match setting.name:
        case "allow_zero_length_clientid":
            return not setting.flag()
        case "proxy_protocol_v2_require_tls":
            return setting.flag()
        case "tls_version":
            return setting.word == "tlsv1.3"
        case "accept_protocol_versions":
            return not {"3", "4", "5"} <= set(re.split(r"[\s,]+", setting.value.partition("#")[0]))
        case name:
            return name in _ADVICE
