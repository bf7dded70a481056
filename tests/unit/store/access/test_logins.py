"""Each way to log in, against each restriction and each revocation. TLS handshakes run in memory."""

import asyncio
import hashlib
import ssl
import time
from base64 import b64encode
from contextlib import suppress
from functools import cache
from tempfile import NamedTemporaryFile
from types import SimpleNamespace

import pytest

from forebay.common.errors import ServiceError, UnauthenticatedError
from forebay.common.network.address import Address
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security import peer_certificates
from forebay.runtime.security.secret import Secret
from forebay.store.access.authenticator import FREE_GUESSES, Authenticator
from forebay.store.access.hashing import PasswordChecker
from forebay.store.access.principal import Permission
from forebay.store.listeners import connections
from forebay.store.listeners.connections import Connection
from forebay.store.listeners.tls import ListenerTls, subject_and_expiry
from support.common.certificate_authority import CertificateAuthority, mount
from support.common.fake_clock import FakeClock
from support.common.manifests import NAMESPACE, manifest
from support.store.budget import connections_with

CLIENTS, FLEET, OTHER = map(CertificateAuthority, ("clients", "fleet", "other"))
SERVER = dict(zip(("tls.crt", "tls.key"), CLIENTS.issue("store"), strict=True))
SALT = bytes(12)


def source(key):
    return {"secretRef": {"name": "secret", "key": key}}


def password_file(**passwords):
    def hashed(password):
        return b"$6$%b$%b" % (b64encode(SALT), b64encode(hashlib.sha512(password + SALT).digest()))

    return b"\n".join(b"%b:%b" % (name.encode(), hashed(password)) for name, password in passwords.items())


DEVICES = {"caFrom": source("fleet"), "passwordsFrom": [source("file")]}
USER = {
    "storeRef": {"name": "main"},
    "passwordFrom": source("first"),
    "secondPasswordFrom": source("second"),
    "certificateName": "app",
    "devices": DEVICES,
    "permissions": [{"virtualHost": "shop", "read": ".*"}],
}
SECRET = {
    "first": b"first",
    "second": b"second",
    "file": password_file(meter=b"meter"),
    "fleet": FLEET.pem,
    "ca.crt": CLIENTS.pem,
}
METHODS = {
    "password": {"name": "app", "password": b"first"},
    "second password": {"name": "app", "password": b"second"},
    "certificate": {"certificate": (CLIENTS, "app")},
    "device password": {"name": "meter", "password": b"meter"},
    "device certificate": {"certificate": (FLEET, "sensor")},
    "anonymous": {"name": "app"},
}
ALL = set(METHODS)
BY_DEVICE = {"device password", "device certificate"}
BY_CERTIFICATE = {"certificate", "device certificate"}


@cache
def client_context(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(cadata=CLIENTS.pem.decode())
    if certificate:
        authority, name = certificate
        with NamedTemporaryFile(buffering=0) as file:
            file.write(b"".join(authority.issue(name)))
            context.load_cert_chain(file.name)
    return context


def handshake(context, certificate):
    """Return the server's end of a TLS connection. Raises `ssl.SSLError`."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client, server = client_context(certificate).wrap_bio(down, up), context.wrap_bio(up, down, server_side=True)
    for side in (client, server, client):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    server.do_handshake()
    return server


HANDSHAKES = {}
"""The results by listener settings and client certificate, because handshakes would take most of the time."""


class Endpoint:
    """Stands in for both the transport and the protocol of a connection."""

    ended = False

    def __init__(self, tls, host):
        self.get_extra_info = {"ssl_object": tls, "peercert": tls.getpeercert(), "peername": (host, 1)}.get

    def end(self, error):
        self.ended = True

    def __getattr__(self, name):
        return lambda *_, **__: None


class Listener:
    """A TLS listener with the user `app`, which has every kind of credentials."""

    def __init__(self):
        self.authenticator = Authenticator(clock := FakeClock())
        self.connections = connections_with(self.authenticator, 1 << 30, clock)
        self.tls = ListenerTls("tls")
        self._tls_settings = None
        self.configure()

    def configure(self, user=(), secret=(), hosts=("shop",), name="app", requires_certificate=False, others=()):
        """Apply the default configuration with some changes, and check the open connections."""
        store = manifest("Store", "main", {"virtualHosts": [{"name": each} for each in hosts]})
        values = {key: Secret(value.decode()) for key, value in (SERVER | SECRET | dict(secret)).items()}
        manifests = store, *others, manifest("StoreUser", name, USER | dict(user))
        document = ConfigDocument(1, manifests, {f"{NAMESPACE}/secret": values})
        self.authenticator.replace(self.authenticator.users.updated(document, (NAMESPACE, "main"), lambda _: None))
        self.tls.fleets = frozenset(self.authenticator.users.by_authority)
        self.tls.requires_certificate = requires_certificate
        if (settings := (values["ca.crt"].reveal(), self.tls.fleets, requires_certificate)) != self._tls_settings:
            self._tls_settings = settings
            self.tls.use_secret(document, NAMESPACE, "secret")
        self.connections.tick()

    async def connect(self, name="", password=None, certificate=None, host="192.0.2.1", listener="mqtts"):
        """Log in and open the virtual host `shop`. Returns the connection and its principal."""
        connection = Connection(self.connections, listener, Address(host, 1))
        if (key := (self._tls_settings, certificate)) not in HANDSHAKES:
            HANDSHAKES[key] = handshake(self.tls.context, certificate)
        connection.protocol, connection.tls = Endpoint(HANDSHAKES[key], host), self.tls
        connection.connection_made(connection.protocol)
        self.connections.pending[connection] = None
        anonymous = name and password is None
        principal = await (connection.login_anonymously(name) if anonymous else connection.login(name, password))
        connection.opened("shop")
        return connection, principal

    async def connect_all(self):
        return {method: (await self.connect(**login))[0] for method, login in METHODS.items()}

    async def admits(self, **login):
        try:
            await self.connect(**login)
        except ServiceError, ssl.SSLError:
            return False
        return True

    async def refused(self, **options):
        """Return the methods that cannot log in."""
        return {method for method, login in METHODS.items() if not await self.admits(**login, **options)}


@pytest.fixture
def listener(monkeypatch):
    monkeypatch.setattr(connections, "FAILURE_SECONDS", 0)
    return Listener()


def ended_among(opened):
    return {method for method, connection in opened.items() if connection.protocol.ended}


def with_rule(name):
    return [USER["permissions"][0] | {"mqtt": [{"usernames": [name], "subscribe": ["news"]}]}]


REVOKED = {"user": {"devices": DEVICES | {"revoked": ["meter", "sensor"]}}}
CHANGES = {
    "none": ({}, set()),
    "user removed": ({"name": "other", "user": {"certificateName": "other", "devices": None}}, ALL),
    "user invalid": ({"user": {"tags": ["unknown"]}}, ALL),
    "loopback only": ({"user": {"loopbackOnly": True}}, ALL),
    "other virtual host": ({"user": {"permissions": [{"virtualHost": "/"}]}}, ALL),
    "virtual host removed": ({"hosts": ()}, ALL),
    "first password changed": ({"secret": {"first": b"new"}}, {"password"}),
    "second password removed": ({"user": {"secondPasswordFrom": None}}, {"second password"}),
    "device password changed": ({"secret": {"file": password_file(meter=b"new")}}, {"device password"}),
    "device removed": ({"secret": {"file": password_file(other=b"meter")}}, {"device password"}),
    "device added": ({"secret": {"file": password_file(meter=b"meter", other=b"other")}}, set()),
    "devices revoked": (REVOKED, BY_DEVICE),
    "authority replaced": ({"secret": {"ca.crt": OTHER.pem}}, {"certificate"}),
    "authority added": ({"secret": {"ca.crt": CLIENTS.pem + OTHER.pem}}, set()),
    "certificate name changed": ({"user": {"certificateName": "other"}}, {"certificate"}),
    "certificate required": ({"requires_certificate": True}, ALL - BY_CERTIFICATE),
}
"""A change of the configuration, and the methods that it locks out."""
NEW_USER_VERSIONS = {
    "permissions narrowed": ({"user": {"permissions": [{"virtualHost": "shop"}]}}, set()),
    "fleet authority replaced": ({"secret": {"fleet": OTHER.pem}}, {"device certificate"}),
    "both passwords changed": ({"secret": {"first": b"a", "second": b"b"}}, {"password", "second password"}),
}
"""The same, for changes after which all of the user's clients have to log in again."""


@pytest.mark.quick("user invalid", "device removed", "certificate name changed", "certificate required")
@pytest.mark.parametrize("case", CHANGES | NEW_USER_VERSIONS)
async def test_change_ends_and_refuses_exactly_the_logins_that_it_concerns(listener, case):
    change, locked_out = (CHANGES | NEW_USER_VERSIONS)[case]
    opened = await listener.connect_all()
    listener.connections.tick()
    listener.configure(**change)
    assert ended_among(opened) == (locked_out if case in CHANGES else ALL)
    assert {method for method, connection in opened.items() if not connection.is_current} == ended_among(opened)
    assert await listener.refused() == locked_out


@pytest.mark.parametrize(
    ("change", "denied"),
    [
        (CHANGES["user removed"][0], ALL),
        (CHANGES["virtual host removed"][0], ALL),
        (REVOKED, BY_DEVICE),
    ],
)
async def test_revocation_applies_to_operations_that_are_under_way(listener, change, denied):
    principals = {method: (await listener.connect(**login))[1] for method, login in METHODS.items()}
    listener.configure(**change)
    assert {method for method, each in principals.items() if not each.may(Permission.READ, "shop::jobs")} == denied


async def test_device_that_leaves_its_password_file_loses_its_permissions(listener):
    user = {"devices": DEVICES | {"caFrom": None}}
    listener.configure(user)
    _, principal = await listener.connect(**METHODS["device password"])
    assert principal.may(Permission.READ, "shop::jobs")
    listener.configure(user, {"file": password_file(other=b"other")})
    assert not principal.may(Permission.READ, "shop::jobs")


@pytest.mark.parametrize(("name", "ended"), [("meter", {"device password"}), ("app", ALL)])
async def test_topic_rule_ends_the_logins_that_it_names_only_when_it_is_removed(listener, name, ended):
    listener.configure({"permissions": with_rule("nobody")})
    opened = await listener.connect_all()
    listener.configure({"permissions": with_rule(name)})
    assert not ended_among(opened)
    listener.configure({"permissions": with_rule("nobody")})
    assert ended_among(opened) == ended


async def test_loopback_user_logs_in_locally_by_every_method(listener):
    listener.configure({"loopbackOnly": True})
    assert await listener.refused(host="127.0.0.1") == set()


async def test_expiry_ends_and_refuses_the_logins_by_certificate(listener, monkeypatch):
    opened = await listener.connect_all()
    monkeypatch.setattr(peer_certificates, "time", SimpleNamespace(time=lambda: time.time() + 2 * 86400))
    listener.connections.tick()
    assert ended_among(opened) == BY_CERTIFICATE
    assert await listener.refused() == BY_CERTIFICATE


@pytest.mark.quick("device password outside MQTT", "device ''", "device '#'", "device 'a\\\\tb'")
@pytest.mark.parametrize(
    "login",
    [
        pytest.param({"name": "app", "password": b""}, id="empty password"),
        pytest.param({"name": "meter", "password": b"first"}, id="device with the password of its user"),
        pytest.param(METHODS["device password"] | {"listener": "amqps"}, id="device password outside MQTT"),
        pytest.param({}, id="no certificate"),
        pytest.param({"certificate": (CLIENTS, "nobody")}, id="unknown certificate name"),
        pytest.param({"certificate": (OTHER, "app")}, id="unknown authority"),
        *(pytest.param({"certificate": (FLEET, name)}, id=f"device {name!r}") for name in ("", "a/b", "#", "a\tb")),
    ],
)
async def test_wrong_credentials_are_refused(listener, login):
    assert not await listener.admits(**login)


async def test_listener_that_requires_a_certificate_fails_the_handshake_without_one(listener):
    listener.configure(requires_certificate=True)
    with pytest.raises(ssl.SSLError):
        handshake(listener.tls.context, None)


async def test_fleet_authority_cannot_issue_the_certificate_of_a_user(listener):
    _, principal = await listener.connect(certificate=(FLEET, "app"))
    assert principal.device == "app"


@pytest.mark.parametrize("method", ["password", "device password"])
async def test_guessing_blocks_the_right_password_at_that_address(listener, method):
    login = METHODS[method]
    for number in range(FREE_GUESSES):
        assert not await listener.admits(**login | {"password": b"%d" % number})
    assert [await listener.admits(**login, host=host) for host in ("192.0.2.1", "192.0.2.2")] == [False, True]


@pytest.mark.parametrize("method", ["password", "device password"])
async def test_right_password_gets_in_while_two_outdated_ones_alternate(listener, method):
    login = METHODS[method]
    for password in (b"spring", b"summer") * FREE_GUESSES:
        assert not await listener.admits(**login | {"password": password})
    assert await listener.admits(**login)


@pytest.mark.slow
async def test_concurrent_guesses_are_throttled_too(listener):
    passwords = [*(b"%d" % number for number in range(FREE_GUESSES)), b"meter"]
    assert not any(await asyncio.gather(*(listener.admits(name="meter", password=each) for each in passwords)))


@pytest.mark.parametrize("case", ["device password changed", "device removed", "devices revoked", "loopback only"])
async def test_change_during_the_check_of_a_device_password_refuses_the_login(listener, monkeypatch, case):
    async def accepts(*_):
        listener.configure(**CHANGES[case][0])
        return True

    monkeypatch.setattr(PasswordChecker, "accepts", accepts)
    with pytest.raises(UnauthenticatedError):
        await listener.connect(**METHODS["device password"])


async def test_authority_that_leaves_the_certificate_files_is_no_longer_trusted(listener, tmp_path):
    listener.tls.use_files(mount(tmp_path / "tls", SERVER | {"ca.crt": CLIENTS.pem}))
    opened = await listener.connect_all()
    mount(tmp_path / "tls", SERVER | {"ca.crt": OTHER.pem})
    listener.tls.refresh()
    listener.connections.tick()
    assert ended_among(opened) == {"certificate"}
    with pytest.raises(ssl.SSLError):
        handshake(listener.tls.context, (CLIENTS, "app"))


@pytest.mark.parametrize(
    ("subject", "name"),
    [
        ([("organizationName", "plant"), ("commonName", "sensor")], "sensor"),
        ([("organizationName", "sensor")], ""),
        ([("commonName", "sensor"), ("commonName", "meter")], ""),
    ],
)
def test_device_is_named_only_by_a_single_common_name(subject, name):
    certificate = {"subject": [(each,) for each in subject], "notAfter": "Jan  1 00:00:00 2030 GMT"}
    assert subject_and_expiry(SimpleNamespace(get_extra_info={"peercert": certificate}.get))[0] == name


@pytest.mark.parametrize(
    ("file", "admitted"),
    [(SECRET["file"], {b"first", b"meter"}), (password_file(other=b"other"), {b"first", b"new meter"})],
    ids=["still listed", "given up"],
)
async def test_another_fleet_gets_a_login_name_only_after_its_owner_has_given_it_up(listener, file, admitted):
    fleet = {key: USER[key] for key in ("storeRef", "permissions")} | {"devices": {"passwordsFrom": [source("new")]}}
    secret = {"file": file, "new": password_file(meter=b"new meter", app=b"new app")}
    user = {"devices": DEVICES | {"caFrom": None}}  # With an authority, it would be read first anyway.
    listener.configure(user)
    listener.configure(user, secret, others=[manifest("StoreUser", "another", fleet)])
    logins = {b"first": "app", b"new app": "app", b"meter": "meter", b"new meter": "meter"}
    assert {each for each, name in logins.items() if await listener.admits(name=name, password=each)} == admitted
