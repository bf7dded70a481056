"""The commands and the console remove what clients have left behind, also under names with control characters."""

import html
import re

import pytest
from yarl import URL

from forebay.client import Store
from integration.cli.command import forebay
from support.common.console import console_session
from support.common.served_directory import serving
from support.peers.mqtt_client import connect_mqtt

pytestmark = pytest.mark.slow

PAGE = "/r/Store/default/main"
NAME, SHOWN = "a\nb\x1b[2J", r"a\nb\x1b[2J"


@pytest.fixture
async def site(tmp_path):
    """Provide a Store with one of each kind of leftover, and check that the test removes them."""
    await forebay("init", "mqtt", tmp_path)
    async with (
        serving(tmp_path) as site,
        Store.connect(site.address("main")) as store,
        connect_mqtt(site.ports["main"]["mqtt"]) as device,
    ):
        await store.declare_queue(NAME)
        await store.declare_exchange(NAME)
        await store.bind(NAME, NAME, NAME, arguments={"a": 1})
        await store.publish(NAME, b"x", exchange=NAME)
        device.publish(1, "plant/old", b"x", 1, retain=True)
        await device.read()
        yield site
        assert NAME not in [each.name for each in await store.queues()] + [
            each.name async for each in store.exchanges()
        ]
        assert not [each async for each in store.retained()]
        with pytest.raises(ConnectionError):
            await device.read()


async def test_commands_delete_each_kind_of_leftover_and_report_a_typo(site):
    async def command(*arguments):
        result = await forebay(*arguments, "--address", site.address("main"))
        return result.out + result.err

    assert re.search(r"/ +retained messages +1 ", await command("store", "status"))
    binding = "store", "delete-binding", NAME, NAME, NAME
    assert "has no binding" in await command(*binding)
    assert f"from {SHOWN} to" in await command(*binding, "--arguments", '{"a": 1}')
    await command("store", "delete-exchange", NAME)
    assert "Ready messages: 1." in await command("store", "delete-queue", NAME)
    await command("store", "delete-retained", "plant/#")
    await command("store", "close-connection", "--user", "local")
    assert SHOWN in await command("detached", "list")
    assert "DetachedData" not in await command("status")


async def test_console_links_lead_to_forms_that_delete_each_kind_of_leftover(site):
    async def link(page, part):
        async with visitor.session.get(page) as response:
            return URL(html.unescape(re.search(f'href="([^"]*{part}[^"]*)"', await response.text())[1]), encoded=True)

    async with console_session(site.url) as visitor:
        await visitor.sees(PAGE, SHOWN, "/ retained messages 1", "Close")
        for action in ("delete-binding", "delete-exchange", "close-connection", "delete-retained"):
            form = await link(f"{PAGE}/retained" if action == "delete-retained" else PAGE, action)
            assert "".join(form.query.values()).isprintable()
            assert (await visitor.submit(form, **form.query, confirm="main"))[0] == 200
        queue = await link(PAGE, "StoreQueue/default/main")
        assert "Ready messages: 1." in (await visitor.submit(await link(queue, "/delete(?!-)"), confirm=SHOWN))[1]
