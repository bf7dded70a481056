"""Chooses which of Mosquitto's listeners become listeners of the Store.

A listener is skipped if a Store does not support its settings, or if it conflicts with another listener. Converting it
anyway could give some client more access than it had in Mosquitto.
"""

from ipaddress import ip_address

from forebay.common.command_errors import InputError
from forebay.common.network.address import Address
from forebay.migration.mosquitto.configuration import Listener
from forebay.migration.mosquitto.files import Notes

LOOPBACK = "127.0.0.1"


def is_local(listener: Listener) -> bool:
    """Return whether a listener's address is a loopback address, which only its own machine can reach."""
    if interface := listener.value("bind_interface"):  # It takes precedence over the address.
        return interface.split()[0] in ("lo", "lo0")
    return Address(listener.address.lower(), 0).is_loopback


def has_logins(listener: Listener) -> bool:
    """Return whether a listener authenticates any client, by password or certificate."""
    return listener.identifies_by_certificate or "password_file" in listener.settings


def select_listeners(listeners: list[Listener], notes: Notes) -> dict[str, Listener]:
    """Choose the Mosquitto listeners to convert, and return them by their names in the Store.

    A Store has one listener of each kind, and each skipped listener gets a note. Raises `InputError`.
    """
    selected: dict[str, Listener] = {}
    for listener in sorted(listeners, key=is_local):
        kind = _kind(listener)
        problem = _unsupported(listener) or _conflict(listener, list(selected.values()))
        if kind in selected:
            problem = f"a Store has one {kind} listener, and port {selected[kind].port} became that"
        if problem:
            notes.append(listener.start.note(f"port {listener.port} is skipped: {problem}"))
        else:
            selected[kind] = listener
    return selected


def _kind(listener: Listener) -> str:
    protocol = listener.settings.get("protocol")
    if protocol and protocol.word not in ("mqtt", "websockets", "http_api"):
        raise protocol.invalid("mqtt or websockets")
    for name, other in ("certfile", "keyfile"), ("keyfile", "certfile"):
        if name in listener.settings and other not in listener.settings:
            raise listener.settings[name].invalid(f"a {other} for the same listener")
    plain = protocol.word.replace("websockets", "ws") if protocol else "mqtt"
    return f"{plain}s" if "certfile" in listener.settings else plain


def _unsupported(listener: Listener) -> str:
    has_tls = listener.settings.keys() >= {"certfile", "cafile"}
    problems = {
        "the Store has no Unix sockets": not listener.port,
        "the Store does not have Mosquitto's HTTP API": _kind(listener).startswith("http"),
        "use a virtual host in place of mount_point": "mount_point" in listener.settings,
        "the Store has no pre-shared keys": "psk_hint" in listener.settings,
        "require_certificate needs cafile, certfile and keyfile": listener.flag("require_certificate") and not has_tls,
        "a device is named by its common name, not by its whole subject": (
            listener.flag("use_subject_as_username") and not listener.identifies_by_certificate
        ),
    }
    return next((problem for problem, applies in problems.items() if applies), "")


def _conflict(listener: Listener, others: list[Listener]) -> str:
    for other in others:
        if other.port == listener.port:
            return "another listener has that port"
        shared = {
            "acl_file": has_logins(listener) and has_logins(other),
            "password_file": listener.value("password_file") and other.value("password_file"),
            "cafile": listener.identifies_by_certificate and other.identifies_by_certificate,
        }
        for name, applies in shared.items():
            if applies and listener.value(name) != other.value(name):
                return f"logins apply to all listeners, and port {other.port} has another {name}"
    return ""


def check_reach(login: str, homes: list[Listener], other: Listener) -> None:
    """Raise `InputError` if the logins of the listeners `homes` would admit further clients on the listener `other`.

    A Store accepts a login on all its listeners. That adds nothing if each client of `other` could use one of `homes`.
    """
    are_local = all(map(is_local, homes))  # Their StoreUser is then restricted to loopback.
    for home in homes:
        is_reachable = are_local or is_local(other) or _network(home) in ("", _network(other))
        needs_certificate = home.flag("require_certificate") and not home.identifies_by_certificate
        has_certificate = other.flag("require_certificate") and other.value("cafile") == home.value("cafile")
        if is_reachable and (has_certificate or not needs_certificate):
            return
    problem = f"the {login} of port {homes[0].port} would also log in on port {other.port}, which admits more clients"
    remedy = "A Store accepts a login on every listener. Import the two listeners into separate Stores, with --name."
    raise InputError(f"{other.start.file}:{other.start.line}: {problem}", remedy)


def _network(listener: Listener) -> str:
    """Return the interface or address to which a listener is restricted, or an empty string."""
    address = listener.address.lower()
    return listener.value("bind_interface") or ("" if address in ("0.0.0.0", "::") else address)  # noqa: S104


def bind_address(listener: Listener, notes: Notes) -> str | None:
    """Return the IP address that the Store's listener should bind to, converted from a Mosquitto listener.

    If Mosquitto's listener has a host name or an interface, the result is the loopback address. If it has no
    address or interface at all, the result is None, which selects the Store's default.
    """
    if not (listener.address or listener.value("bind_interface")):
        reason = f"outside Kubernetes it listens on {LOOPBACK}, until you set its address to 0.0.0.0"
        notes.append(listener.start.note(reason))
        return None
    stated = "" if listener.value("bind_interface") else listener.address
    try:
        address = ip_address(LOOPBACK if stated.lower() == "localhost" else stated)
    except ValueError:
        notes.append(listener.start.note(f"changed to {LOOPBACK}: set its address to an IP address, or remove that"))
        return LOOPBACK
    if not address.is_unspecified:
        notes.append(listener.start.note(f"it listens only on {address}: remove its address for Kubernetes"))
    return str(address)
