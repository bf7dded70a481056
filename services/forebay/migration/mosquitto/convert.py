"""Builds the Store, its users and their Secrets from Mosquitto's files."""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from forebay.api.password_file import parse_password_file
from forebay.api.v1alpha1 import API_VERSION
from forebay.common.command_errors import InputError
from forebay.migration.mosquitto.acl import Acl
from forebay.migration.mosquitto.configuration import Listener, read_configuration
from forebay.migration.mosquitto.files import Files, Notes, Setting, is_configuration, settings_of
from forebay.migration.mosquitto.limits import session_limits, store_limits, stricter_limits
from forebay.migration.mosquitto.listeners import bind_address, check_reach, has_logins, is_local, select_listeners

Manifest = dict[str, Any]

SECRET_BYTES = 200_000
"""Approximate maximum number of bytes to put into one generated Secret.

`kubectl apply` copies the whole Secret into an annotation, and annotations are limited to 256 KiB.
"""
ANONYMOUS = "anonymous"
PASSWORDS, CERTIFICATES = "passwords", "certificates"
ALL_TOPICS = {"configure": "^amq[.]share[.]", "write": "^amq[.]topic$", "read": "^amq[.](topic$|share[.])"}


class MosquittoImport:
    """Converts Mosquitto's configuration files to the manifests of a Store, its users and their Secrets.

    The constructor does the conversion, and raises `InputError` or `OSError`.
    """

    def __init__(self, sources: Mapping[Path, str], name: str, read: Callable[[Path], str]) -> None:
        self.users: list[Manifest] = []
        self.secrets: list[Manifest] = []
        self.notes: Notes = []
        self._name = name
        paths = [path for path, text in sources.items() if is_configuration(path, text)]
        if not paths:
            raise InputError(f"{next(iter(sources))} cannot be imported alone", "Specify mosquitto.conf too.")
        paths.sort(key=lambda path: path.name.lower() != "mosquitto.conf")
        self._files = Files(sources, paths[0].parent, read, self.notes)
        configuration = read_configuration(paths, self._files, self.notes)
        self._settings = configuration.settings
        self._listeners = select_listeners(configuration.listeners, self.notes)
        if not self._listeners:
            place, _, reason = self.notes[-1]
            raise InputError(f"no listener can be imported; {place}: {reason}", "Change it, or add another.")
        self.store = _manifest("Store", name, self._store_spec())
        if not self.users:
            reason = "no client can log in: add a StoreUser or, for Mosquitto 1.x, import with allow_anonymous true"
            self.notes.append((str(paths[0]), "allow_anonymous", reason))
        self._note_origin_rules()
        self.notes += stricter_limits(str(paths[0]), self._settings)
        unused = (path for path in sources if path.resolve() not in self._files.used)
        self.notes += ((str(path), "(skipped)", "no imported setting names this file") for path in unused)

    def _store_spec(self) -> Manifest:
        self._add_devices()
        mqtt: Manifest = {"dropRefusedMessages": True} | self._add_anonymous()
        if named := [kind for kind, one in self._listeners.items() if one.flag("use_username_as_clientid")]:
            mqtt["usernameAsClientIdListeners"] = named
        return {
            "listeners": {kind: self._listener(kind, listener) for kind, listener in self._listeners.items()},
            "mqtt": mqtt | session_limits(self._settings, self.notes),
            **store_limits(self._settings, self._listeners.values(), self.notes),
        }

    def _listener(self, kind: str, listener: Listener) -> Manifest:
        spec: Manifest = {"port": listener.port}
        if address := bind_address(listener, self.notes):
            spec["address"] = address
        if listener.origins and kind.startswith("ws"):
            spec["allowedOrigins"] = listener.origins
        if "certfile" in listener.settings:
            keys = {"tls.crt": "certfile", "tls.key": "keyfile"}
            spec["tls"] = {}
            if listener.flag("require_certificate"):
                keys["ca.crt"] = "cafile"
                spec["tls"]["requireClientCertificate"] = True
            elif authority := listener.settings.get("cafile"):
                self.notes.append(authority.note("dropped: if it has intermediate certificates, add them to tls.crt"))
            secret = self._add_pem_secret(kind, {key: listener.settings[name] for key, name in keys.items()})
            spec["tls"]["secretRef"] = {"name": secret}
        return spec

    def _note_origin_rules(self) -> None:
        """Warn about each WebSocket listener on which the Store will be stricter about origins than Mosquitto was.

        A Store does not let a web page from another host log in with a certificate or as a loopback-only user, unless
        `allowedOrigins` lists that host.
        """
        has_local_user = any(user["spec"].get("loopbackOnly") for user in self.users)
        for kind, listener in self._listeners.items():
            if (
                kind.startswith("ws")
                and not listener.origins
                and (has_local_user or listener.identifies_by_certificate)
            ):
                login = "as a user with loopbackOnly" if has_local_user else "with a certificate"
                problem = f"stricter than Mosquitto: a web page from another host cannot log in {login}"
                remedy = f"list it in spec.listeners.{kind}.allowedOrigins"
                self.notes.append(listener.start._replace(name="websockets_origin").note(f"{problem}: {remedy}"))

    def _add_devices(self) -> None:
        """Add the StoreUser `devices`, or two StoreUsers if only one kind of login is restricted to loopback."""
        listeners = list(filter(has_logins, self._listeners.values()))
        homes = {
            PASSWORDS: [one for one in listeners if not one.identifies_by_certificate],
            CERTIFICATES: [one for one in listeners if one.identifies_by_certificate],
        }
        by_locality: dict[bool, Manifest] = {}
        for login, own in homes.items():
            if own:
                by_locality.setdefault(bool(_locality(own)), {}).update(self._logins(login, own[0]))
                self._check_other_listeners(login, own)
        acl = self._acl(listeners[0]) if listeners else None
        for is_loopback, devices in by_locality.items():
            name = "local-devices" if is_loopback and len(by_locality) > 1 else "devices"
            locality = {"loopbackOnly": True} if is_loopback else {}
            self._add_user(name, {"devices": devices} | locality, acl.device_rules() if acl else None)

    def _logins(self, login: str, listener: Listener) -> Manifest:
        if login == PASSWORDS:
            secrets = self._add_passwords(listener.settings["password_file"])
            return {"passwordsFrom": [{"secretRef": {"name": name, "key": "passwords"}} for name in secrets]}
        secret = self._add_pem_secret("devices-ca", {"ca.crt": listener.settings["cafile"]})
        return {"caFrom": {"secretRef": {"name": secret, "key": "ca.crt"}}}

    def _check_other_listeners(self, login: str, homes: list[Listener]) -> None:
        """Note each listener that did not accept a kind of login in Mosquitto, since the Store's will."""
        source = ", from loopback addresses" if _locality(homes) else ""
        for other in self._listeners.values():
            if other not in homes and (login == PASSWORDS or "certfile" in other.settings):
                check_reach(login, homes, other)
                self.notes.append(other.start.note(f"the {login} of other listeners also log in here{source}"))

    def _add_anonymous(self) -> Manifest:
        """Add the StoreUser that represents anonymous MQTT clients, if any Mosquitto listener allows them.

        Returns the fields to set in the Store's `spec.mqtt` to admit those clients.
        """
        listeners = {kind: listener for kind, listener in self._listeners.items() if listener.allows_anonymous}
        if not (first := next(iter(listeners.values()), None)):
            return {}
        for kind, listener in list(listeners.items()):
            if listener.value("acl_file") != first.value("acl_file"):
                reason = f"anonymous clients are refused here, because port {first.port} gives them other topics"
                self.notes.append(listeners.pop(kind).start.note(reason))
        acl = self._acl(first)
        spec = _locality(listeners.values())
        self._add_user(ANONYMOUS, spec, acl.anonymous_rules(ANONYMOUS) if acl else None)
        # The Store's default would leave out the listeners that other machines can reach.
        fields: Manifest = {"anonymousUser": ANONYMOUS, "anonymousListeners": list(listeners)}
        if not any(map(has_logins, listeners.values())):
            fields["ignoreUnknownLogins"] = True
            if setting := first.settings.get("acl_file"):
                self.notes.append(setting.note("a name without a password gets only the topics of anonymous clients"))
        else:
            reason = "a name that is in no password file is refused here too, since another listener checks names"
            unchecked = (other.start for other in listeners.values() if not has_logins(other))
            self.notes += (start._replace(name="allow_anonymous").note(reason) for start in unchecked)
        return fields

    def _acl(self, listener: Listener) -> Acl | None:
        """Return the topic access rules for a listener's clients, or None if they are unrestricted."""
        if setting := listener.settings.get("acl_file"):
            path = self._files.require(setting)
            return Acl(settings_of(path, self._files.read(path)), self.notes)
        return None

    def _add_user(self, username: str, spec: Manifest, rules: list[Manifest] | None) -> None:
        permissions = [{"mqtt": rules} if rules else dict(ALL_TOPICS)]
        spec = {"storeRef": {"name": self._name}, "username": username, **spec, "permissions": permissions}
        self.users.append(_manifest("StoreUser", f"{self._name}-{username}", spec))

    def _add_passwords(self, setting: Setting) -> list[str]:
        """Copy the entries of Mosquitto's password file into Secrets, and return the names of those Secrets.

        A large file is split across several Secrets.
        """
        parts: list[list[str]] = [[]]
        if path := self._files.find(setting):
            hashes, problems = parse_password_file(self._files.read(path))
            self.notes += ((f"{path}:{number}", "(skipped)", problem) for number, problem in problems)
            size = 0
            for name, hashed in hashes.items():
                if size > SECRET_BYTES * len(parts):
                    parts.append([])
                parts[-1].append(f"{name}:{hashed}\n")
                size += len(parts[-1][-1].encode())
        else:
            reason = f"not found, so nobody can log in with a password: put it in the Secret {self._name}-passwords-1"
            self.notes.append(setting.note(reason))
        return [self._add_secret(f"passwords-{at}", {"passwords": "".join(part)}) for at, part in enumerate(parts, 1)]

    def _add_pem_secret(self, suffix: str, settings: Mapping[str, Setting]) -> str:
        values = {}
        for key, setting in settings.items():
            if path := self._files.find(setting):
                values[key] = self._files.read(path)
                if "-----BEGIN " not in values[key]:
                    raise setting.invalid("a PEM file")
            else:
                self.notes.append(setting.note(f"not found: add it as {key} to the Secret {self._name}-{suffix}"))
        return self._add_secret(suffix, values)

    def _add_secret(self, suffix: str, values: dict[str, str]) -> str:
        name = f"{self._name}-{suffix}"
        self.secrets.append({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": values})
        return name


def _locality(listeners: Iterable[Listener]) -> Manifest:
    """Return the `loopbackOnly` field for a user's spec if all given listeners are local.

    Otherwise return an empty dict.
    """
    return {"loopbackOnly": True} if all(map(is_local, listeners)) else {}


def _manifest(kind: str, name: str, spec: Manifest) -> Manifest:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}
