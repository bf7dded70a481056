"""One scripted fleet, with a browser and a bridge, against Mosquitto and against its imported configuration."""

import ssl
import subprocess
from contextlib import ExitStack, closing

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer as WebServer

from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from integration.store_access.clients import SERVER_NAMES
from integration.store_mqtt.clients import Paho
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.peers.browser import run_chromium
from support.peers.mosquitto import run_mosquitto
from support.peers.npm_tracker import DIRECTORY
from support.store.from_mosquitto import imported_store

pytestmark = pytest.mark.slow
MQTT_JS = DIRECTORY / "node_modules/mqtt/dist/mqtt.min.js"
PASSWORD = "sécret"
ACL = """
topic read public/#

pattern write plant/%u/#
pattern write status/%c
pattern read commands/%u
pattern read public/#
pattern deny plant/+/calibration

user operator
topic #

user dashboard
topic read plant/#
topic deny plant/+/recipe
topic write commands/+

user site
topic sites/north/#
"""
BRIDGE = """
allow_anonymous true
connection hub
address 127.0.0.1:{port}
remote_clientid north
remote_username site
remote_password {password}
topic # both 1
"""
OPEN_DASHBOARD = """async ([url, password, protocolVersion]) => {
    const options = {username: "dashboard", password, protocolVersion, reconnectPeriod: 0, connectTimeout: 120000};
    window.client = await mqtt.connectAsync(url, options, false);
    const seen = [];
    window.finished = new Promise(resolve => client.on("message", (topic, payload) => {
        topic === "public/end" ? resolve(seen) : seen.push([topic, payload.length]);
    }));
    await client.subscribeAsync("#", {qos: 1});
    await client.publishAsync("commands/oven", "x".repeat(200000), {qos: 1});
}"""


def write_installation(directory, ports, authority):
    """Write Mosquitto's files, and return its settings."""
    (passwords := directory / "passwd").touch()
    for name in ("operator", "dashboard", "site", "oven", "oven.2", "+"):
        scheme = "sha512" if name == "oven" else "sha512-pbkdf2"
        subprocess.run(["mosquitto_passwd", "-H", scheme, "-b", passwords, name, PASSWORD], check=True)
    (directory / "acl").write_text(ACL)
    tls = authority.write(directory / "tls", "broker", *SERVER_NAMES)
    certificate = f"certfile {tls}/tls.crt\nkeyfile {tls}/tls.key\n"
    websockets = "protocol websockets\nsocket_domain ipv4\n"
    return (
        f"allow_anonymous true\npassword_file {passwords}\nacl_file {directory}/acl\n"
        f"listener {ports['mqtts']} 127.0.0.1\n{certificate}"
        f"listener {ports['ws']} 127.0.0.1\n{websockets}"
        f"listener {ports['wss']} 127.0.0.1\n{websockets}{certificate}"
    )


def topics_before(client, end):
    found = []
    while (message := client.receive()).topic != end:
        found.append(message.topic + " (retained)" * message.retain)
    return found


class Fleet(ExitStack):
    """Each part of the script returns what its clients have observed."""

    def __init__(self, ports, authority):
        super().__init__()
        self.ports = ports
        self.tls = ssl.create_default_context(cadata=authority.pem.decode())

    def connect(self, name, password=PASSWORD, *, port=None, **options):
        client = Paho(port or self.ports["mqtt"], name and f"id-{name}", login=name and (name, password), **options)
        return self.enter_context(closing(client))

    async def run(self, page):
        self.operator = self.connect("operator")
        self.operator.subscribe("#", noLocal=True)
        return {
            "logins": [self.connect(*each).code == 0 for each in (["oven"], ["oven", "wrong"], ["stranger"], [""])],
            "publishing": self.publishing(),
            "sleeping": self.sleeping(),
            "ws": await self.browsing(page, "ws", 4),
            "wss": await self.browsing(page, "wss", 5),
            "bridge": await self.bridging(),
        }

    def publishing(self):
        topics = ("plant/oven/calibration", "plant/oven/2/t", "plant/oven.2/t", "status/id-oven")
        clients = self.connect("oven.2", port=self.ports["mqtts"], tls=self.tls), self.connect("+"), self.connect("")
        codes = [[client.publish(each) for each in topics] for client in clients]
        self.connect("oven.2", will="status/id-oven").drop()
        oven = self.connect("oven", version=4, will="plant/oven/gone")
        for topic in topics:
            oven.publish(topic)
        oven.drop()
        return codes, topics_before(self.operator, "plant/oven/gone")

    def sleeping(self):
        with closing(self.connect("oven", version=4, persistent=True)) as oven:
            oven.subscribe("#")
        for topic in ("commands/oven.2", "commands/oven", "public/news", "plant/oven/calibration"):
            self.operator.publish(topic, retain=True)
        (visitor := self.connect("")).subscribe("#")
        self.operator.publish("public/end")
        woken = self.connect("oven", version=4, persistent=True)
        found = [topics_before(each, "public/end") for each in (woken, visitor)]
        self.operator.publish("public/news", b"", retain=True)
        return found

    async def browsing(self, page, scheme, version):
        await page.evaluate(OPEN_DASHBOARD, [f"{scheme}://127.0.0.1:{self.ports[scheme]}/mqtt", PASSWORD, version])
        command = self.operator.receive()
        for topic in ("plant/oven/recipe", "plant/oven/image", "public/end"):
            self.operator.publish(topic, bytes(100_000))
        seen = await page.evaluate("finished")
        await page.evaluate("client.endAsync()")
        return command.topic, len(command.payload), seen

    async def bridging(self):
        self.operator.publish("sites/north/ready", retain=True)
        async with run_mosquitto(BRIDGE.format(port=self.ports["mqtt"], password=PASSWORD)) as site:
            (local := self.connect("", port=site.port)).subscribe("#", noLocal=True, retainAsPublished=True)
            topics_before(local, "sites/north/ready")
            for topic in ("sites/south/t", "sites/north/t", "sites/north/up"):
                local.publish(topic)
            at_hub = topics_before(self.operator, "sites/north/up")
            for topic in ("sites/south/limit", "sites/north/limit", "sites/north/down"):
                self.operator.publish(topic, retain=True)
            return at_hub, topics_before(local, "sites/north/down")


@pytest.fixture
async def page(tmp_path):
    if not MQTT_JS.exists():
        missing("needs MQTT.js: npm ci --ignore-scripts in tests/support/peers/npm")
    application = web.Application()
    application.router.add_static("/", MQTT_JS.parent, show_index=True)
    async with WebServer(application) as site, run_chromium() as browser:
        page = await browser.new_page(ignore_https_errors=True)
        await page.goto(str(site.make_url("/")), timeout=120_000)
        await page.add_script_tag(url=MQTT_JS.name)
        yield page


async def test_fleet_gets_the_same_results_after_the_import(page, tmp_path):
    ports, authority = {name: free_port() for name in ("mqtts", "ws", "wss")}, CertificateAuthority()
    async with run_mosquitto(write_installation(tmp_path, ports, authority)) as mosquitto:
        ports["mqtt"] = mosquitto.port
        import_files([mosquitto.configuration], tmp_path / "store", "", Output.JSON)
        with Fleet(ports, authority) as fleet:
            expected = await fleet.run(page)
    assert expected["bridge"] == (["sites/north/t"], ["sites/north/limit (retained)"])
    assert expected["wss"][2] == [["plant/oven/calibration", 1], ["plant/oven/image", 100_000]]
    server = imported_store(tmp_path / "store")
    try:
        await server.start()
        with Fleet(ports, authority) as fleet:
            assert await fleet.run(page) == expected
    finally:
        await server.close()
    assert "Traceback" not in server.log_text()


async def test_bridge_needs_no_setting_and_no_permission_for_its_state(server, paho):
    topics = [{"exchange": "amq.topic", "write": "^north[.]", "read": "^north[.]"}]
    server.user("site", PASSWORD, permissions=[{"write": ".*", "read": ".*", "topics": topics}])
    await server.applied()
    (hub := paho()).subscribe("#", noLocal=True)
    for topic in ("south/ready", "north/ready"):
        hub.publish(topic, retain=True)
    async with run_mosquitto(BRIDGE.format(port=server.mqtt_port, password=PASSWORD)) as site:
        (local := paho(port=site.port)).subscribe("#")
        assert local.receive().topic == "north/ready"
        local.publish("north/t")
        assert hub.receive().topic == "north/t"
