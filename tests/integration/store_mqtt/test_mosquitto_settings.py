"""After an import and a load, a device gets what a restarted Mosquitto would give it, whatever the settings."""

import json
import ssl
from contextlib import closing
from typing import NamedTuple
from unittest.mock import patch

import pytest
import yaml

from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.migrate.mosquitto import Job, migrate_mosquitto, read_database
from forebay.cli.options import Output
from forebay.migration.mosquitto.configuration import LIMITS, OF_LISTENER, SECURITY
from integration.store_access.clients import SERVER_NAMES
from integration.store_mqtt.clients import Paho, Raw
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port
from support.peers.mosquitto import password_line, run_mosquitto
from support.store.from_mosquitto import imported_store

pytestmark = pytest.mark.slow
PASSWORD = "secret"
ACL = "topic read to/#\npattern read to/%u/#\npattern read to/%c/#\npattern read end\nuser app\ntopic #\n"
LOGINS = "password_file {directory}/passwords\n"
SECURED = LOGINS + "acl_file {directory}/acl\n"
TLS = "certfile {directory}/tls/tls.crt\nkeyfile {directory}/tls/tls.key\n"
CERTIFICATES = TLS + "cafile {directory}/tls/ca.crt\nrequire_certificate true\nuse_identity_as_username true\n"
SECOND = "listener {port} 127.0.0.1\n"
"""The devices use this listener if there is one."""
OPEN = "allow_anonymous true\n"
END = "end"


class Case(NamedTuple):
    settings: str
    name: str = "oven"
    """The device's user name."""
    count: int = 3
    size: int = 10
    """The number and the size of the messages with QoS 1 that are published for it."""


CASES = {
    "anonymous": Case(OPEN + "persistent_client_expiration 1d\nmax_connections 10\n", ""),
    "name without a password file": Case(OPEN),
    "anonymous with an ACL": Case(OPEN + SECURED.replace("acl\n", "open-acl\n"), ""),
    "passwords and an ACL": Case(SECURED),
    "user name as client ID": Case(SECURED + "use_username_as_clientid true\n"),
    "certificate as client ID": Case(SECURED + SECOND + CERTIFICATES + "use_username_as_clientid true\n"),
    "settings per listener": Case("per_listener_settings true\n" + LOGINS + SECOND + TLS + LOGINS),
    "WebSocket": Case(LOGINS + SECOND + "protocol websockets\nsocket_domain ipv4\n"),
    "full session": Case(OPEN, count=1100),
    "full by count": Case(OPEN + "max_queued_messages 5\nmax_inflight_messages 2\n", count=20),
    "full by bytes": Case(OPEN + "max_queued_bytes 2000\nmax_queued_messages 0\n", count=300),
    "largest messages": Case(
        OPEN + "message_size_limit 5000\nmax_packet_size 6000\nmax_queued_bytes 9000\n", size=5000
    ),
    "queued QoS 0": Case(OPEN + "queue_qos0_messages true\n"),
    "upgraded QoS": Case(OPEN + "upgrade_outgoing_qos true\n"),
    "other dropped settings": Case(
        OPEN + "allow_duplicate_messages false\ncheck_retain_source false\nmax_keepalive 65535\n"
        "max_inflight_bytes 100000\nsys_interval 0\nmax_topic_alias 0\n"
    ),
}
SKIPPED = {"use_subject_as_username", "mount_point", "psk_hint"}
"""The import leaves out a listener that has one of these."""
NOT_SAVED = {"bind_interface", "listener_allow_anonymous", "websockets_origin"}
"""They only decide who can connect. Debian's Mosquitto lacks the last two."""


class Site:
    """The files of one Mosquitto, and its clients."""

    def __init__(self, directory, case):
        self.directory = directory
        self.case = case
        self.manifests = directory / "store"
        self._second_port = free_port() if SECOND in case.settings else 0
        (directory / "passwords").write_text("".join(password_line(each, PASSWORD) for each in ("app", "oven")))
        (directory / "acl").write_text(ACL.partition("\n")[2])
        (directory / "open-acl").write_text(f"topic read {END}\n{ACL}")
        self._tls = self._write_certificates() if TLS in case.settings else None
        self.settings = f"persistence true\npersistence_location {directory}/\nset_tcp_nodelay true\n"
        self.settings += case.settings.format(directory=directory, port=self._second_port)

    def _write_certificates(self):
        authority = CertificateAuthority()
        authority.write(self.directory / "tls", "broker", *SERVER_NAMES)
        context = ssl.create_default_context(cadata=authority.pem.decode())
        if CERTIFICATES in self.case.settings:
            own = authority.write(self.directory / "oven", "oven")
            context.load_cert_chain(own / "tls.crt", own / "tls.key")
        return context

    def device(self, port, client_id="id-oven"):
        login = (self.case.name, PASSWORD) if self.case.name and CERTIFICATES not in self.case.settings else None
        transport = "websockets" if "websockets" in self.case.settings else "tcp"
        options = {"version": 4, "persistent": True, "login": login, "tls": self._tls, "transport": transport}
        return Paho(self._second_port or port, client_id, **options)

    def application(self, port):
        return closing(Paho(port, "id-app", login=("app", PASSWORD)))

    async def fill(self):
        """Let Mosquitto collect messages for the sleeping device, import its settings, and stop it."""
        async with run_mosquitto(self.settings) as mosquitto:
            device = self.device(mosquitto.port)
            device.subscribe("to/oven/#")
            device.subscribe(END)
            device.close()
            device.ended()
            with self.application(mosquitto.port) as application:
                application.publish("to/oven/setting", b"retained", retain=True)
                application.publish("to/oven/hint", b"unacknowledged", qos=0)
                for number in range(self.case.count):
                    application.publish("to/oven/command", b"%0*d" % (self.case.size, number))
            import_files([mosquitto.configuration], self.manifests, "", Output.JSON)
            mosquitto.stop()
        return mosquitto.port

    def return_of_the_device(self, port):
        """Report its session, its queued messages, and what reaches its subscriptions afterwards."""
        with closing(self.device(port)) as device, self.application(port) as application:
            assert (device.code, device.present) == (0, True)
            seen = [device.receive() for _ in range(3)]
            # Paho acknowledges a message after it has delivered it, but before it reads the next packet. After this
            # round trip, a full session therefore has room for the three messages below.
            device.unsubscribe("to/oven/nothing")
            device.subscribe("to/oven/setting")
            while not seen[-1].retain:
                seen.append(device.receive())
            application.publish("to/oven/command", b"new")
            application.publish(END)
            while seen[-1].topic != END:
                seen.append(device.receive())
        # The two brokers put a retained message at different places in a backlog.
        seen.sort(key=lambda each: each.retain)
        return [(each.topic, each.payload, each.qos, each.retain) for each in seen]

    def job(self, *, dry_run=False):
        return Job(self.directory, dry_run, False, 120, Output.JSON, [self.manifests] if dry_run else ())


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
async def test_device_gets_what_a_restarted_mosquitto_would_give_it(tmp_path, case):
    site = Site(tmp_path, case)
    port = await site.fill()
    server = imported_store(site.manifests)
    try:
        await server.start()
        await migrate_mosquitto(server.address, None, site.job())
        found = site.return_of_the_device(port)
    finally:
        await server.close()
    async with run_mosquitto(site.settings) as mosquitto:
        assert found == site.return_of_the_device(mosquitto.port)


async def test_revoked_device_is_refused_after_the_remedy_for_a_crlfile(tmp_path):
    site = Site(tmp_path, Case(LOGINS + SECOND + CERTIFICATES))
    port = free_port()
    # Only the listener with certificates is for other machines, so the import makes two StoreUsers.
    settings = f"listener {port} 127.0.0.1\n{site.settings.replace(' 127.0.0.1', '')}"
    (configuration := tmp_path / "mosquitto.conf").write_text(f"{settings}crlfile ca.crl\n")
    with pytest.raises(InputError, match="crlfile") as refusal:
        import_files([configuration], site.manifests, "", Output.JSON)
    assert ("spec.devices.revoked" in refusal.value.remedy, site.manifests.exists()) == (True, False)

    configuration.write_text(settings)
    import_files([configuration], site.manifests, "", Output.JSON)
    server = imported_store(site.manifests)
    try:
        await server.start()
        with closing(site.device(port)) as device, site.application(port) as application:
            assert (device.code, application.code) == (0, 0)
        server.users["main-devices"]["devices"]["revoked"] = ["oven"]
        await server.applied()
        with closing(site.device(port)) as device:
            assert device.code != 0
    finally:
        await server.close()


def test_every_converted_setting_has_a_case():
    tested = {line.split()[0] for case in CASES.values() for line in case.settings.splitlines()}
    assert {*LIMITS, *OF_LISTENER, *SECURITY} - tested == SKIPPED | NOT_SAVED


async def test_dry_run_shows_what_the_store_would_refuse_or_drop(tmp_path, capsys):
    """Mosquitto applies `user` lines to a name without a password, and a Store does not."""
    site = Site(tmp_path, Case(OPEN + "acl_file {directory}/acl\n", count=5))
    await site.fill()
    file = site.manifests / "store.yaml"
    store = yaml.safe_load(file.read_text())
    store["spec"]["mqtt"]["maxSessionMessages"] = 4
    file.write_text(yaml.safe_dump(store))
    capsys.readouterr()

    with pytest.raises(IncompleteError, match="2 items would be refused"):
        await migrate_mosquitto(f"127.0.0.1:{free_port()}", None, site.job(dry_run=True))

    report = json.loads(capsys.readouterr().out)
    assert "raise spec.mqtt.maxSessionMessages" in str(report["state"])
    dropped, unreachable = report["warnings"]
    assert dropped.startswith("4 queued messages will be dropped: the client 'id-oven'")
    assert unreachable.startswith("the real load would fail now")


async def test_dry_run_shows_the_differences_that_no_loaded_message_reveals(tmp_path, capsys):
    settings = OPEN + "acl_file {directory}/acl\nqueue_qos0_messages true\nupgrade_outgoing_qos true\n"
    site = Site(tmp_path, Case(settings + f"listener {free_port()} 127.0.0.1\nmount_point old/\n"))
    await site.fill()
    capsys.readouterr()

    await migrate_mosquitto(f"127.0.0.1:{free_port()}", None, site.job(dry_run=True))

    notes = json.loads(capsys.readouterr().out)["notes"]
    assert {"acl_file", "queue_qos0_messages", "upgrade_outgoing_qos"} <= {each["subject"] for each in notes}
    assert any("is skipped" in each["reason"] for each in notes)


async def test_session_that_filled_up_while_its_client_was_connected_fits(tmp_path):
    """By default, Mosquitto 2.1 then saves 1,040 messages as unsent. Debian's version needs a higher limit for that."""
    site = Site(tmp_path, Case(OPEN))
    async with run_mosquitto(site.settings + "max_queued_messages 1020") as mosquitto:
        with closing(Raw(mosquitto.port, "slow").subscribe("jobs")), closing(Raw(mosquitto.port)) as publisher:
            publisher.publish_all("jobs", [b"%d" % number for number in range(1100)])
            mosquitto.stop()
    (configuration := tmp_path / "mosquitto.conf").write_text(f"listener {mosquitto.port} 127.0.0.1\n{OPEN}")
    import_files([configuration], site.manifests, "", Output.JSON)
    database = read_database(tmp_path)
    [session] = database.sessions
    session.queued = {number: each._replace(packet_id=0) for number, each in session.queued.items()}
    assert len(session.queued) == 1040
    server = imported_store(site.manifests)
    try:
        await server.start()
        with patch("forebay.cli.migrate.mosquitto.read_database", return_value=database):
            await migrate_mosquitto(server.address, None, site.job())
        with closing(Paho(mosquitto.port, "slow", version=4, persistent=True)) as device:
            assert device.payloads(1040) == [b"%d" % number for number in range(1040)]
    finally:
        await server.close()
