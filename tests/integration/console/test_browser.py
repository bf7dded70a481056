"""The console of one `forebay up` with every kind of resource, in Chromium."""

import re
from contextlib import AsyncExitStack

import pytest
import pytest_asyncio
from playwright.async_api import expect
from yarl import URL

from forebay.client import AnnouncerClient, OutfeedClient, Store
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process
from forebay.pb.announcer.v1.announcer_pb2 import ClientAnnounce
from integration.console.installation import PASSKEY, Installation, queue
from support.common.eventually import eventually
from support.outfeed.articles import compose_article
from support.peers.browser import run_chromium
from support.peers.recording_peer import RecordingPeer

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
shared = pytest_asyncio.fixture(scope="module", loop_scope="module")
MARKUP = "<img src=x onerror=alert(1)><script>alert(2)</script>"
QUEUES = 60


@shared
async def north():
    peer = RecordingPeer()
    await peer.start()
    yield peer
    await peer.stop()


@shared
async def installation(tmp_path_factory, north):
    installation = Installation(tmp_path_factory.mktemp("console"))
    installation.add_everything(north.port, QUEUES)
    installation.service("Store", "late")
    installation.manifests.append(queue("waiting", "late"))
    async with installation.up("--console", "127.0.0.1:0", "--start-later", "late=3600"):
        await offer(installation, "first")
        yield installation


@shared
async def tab(installation):
    expect.set_options(timeout=60_000)
    async with run_chromium() as browser:
        tab = await browser.new_page(base_url=str(URL(installation.url).origin()))
        tab.set_default_timeout(60_000)
        tab.page_problems = []
        tab.on("pageerror", lambda error: tab.page_problems.append(error))
        tab.on("dialog", lambda dialog: tab.page_problems.append(dialog.message))
        tab.on("console", lambda entry: "Content Security" in entry.text and tab.page_problems.append(entry.text))
        await tab.goto(installation.url)
        yield tab


@pytest_asyncio.fixture(loop_scope="module")
async def page(tab):
    """The shared tab. A script error or a violation of the content security policy fails the test."""
    tab.page_problems.clear()
    await tab.set_viewport_size({"width": 1280, "height": 900})
    yield tab
    # The answer to a form would interrupt the next test's navigation.
    await expect(tab.locator("form[aria-busy=true]")).to_have_count(0)
    assert not tab.page_problems


@pytest_asyncio.fixture(loop_scope="module")
async def store(installation):
    async with Store.connect(installation.address("main")) as store:
        yield store


async def offer(installation, name):
    async with OutfeedClient.connect(installation.address("hub")) as client:
        return [verdict async for verdict in client.offer([compose_article(name).content])]


def link(page, name):
    return page.get_by_role("link", name=name, exact=True)


def button(page, name):
    return page.get_by_role("button", name=name, exact=True)


def tile(page, label):
    return page.locator(".tiles div").filter(has=page.get_by_text(label, exact=True)).locator("dd")


async def act(page, label, **fields):
    """Open an action's form from an item's page, fill it in and submit it."""
    await link(page, label).click()
    for name, value in fields.items():
        await page.locator(f"[name={name}]").fill(value)
    if label.startswith("Replay"):
        await button(page, "Count").click()
    await button(page, label).click()


async def test_the_overview_starts_with_problems_and_their_remedies(page):
    await page.goto("/")
    assert "token" not in page.url
    failed = page.locator("#problems .failed.callout")
    await expect(failed.filter(has_text="Peerfeed south")).to_contain_text("check that the peer is running")
    await expect(failed.filter(has_text="Store late")).to_contain_text("--start-later")
    assert (await page.locator("#problems").bounding_box())["y"] < (await page.locator("#topology").bounding_box())["y"]


async def test_the_topology_shows_health_and_leads_to_the_resource(page):
    await page.goto("/")
    await expect(page.locator(".node.ok", has_text="Peerfeed north")).to_contain_text("connected")
    await expect(page.locator(".node", has_text=re.compile(r"5\d more"))).to_be_visible()
    await page.locator(".node.failed", has_text="south").click()
    await expect(page.locator("#state")).to_have_class("state failed")


async def test_queue_page_of_an_unreachable_store_shows_no_stats_or_purge_link(page):
    await page.goto("/r/StoreQueue/default/waiting")
    await expect(page.locator("#problems")).to_contain_text("Store late")
    await expect(tile(page, "Ready")).to_have_text("–")
    await expect(link(page, "Purge")).to_have_count(0)


async def test_numbers_and_charts_update_without_a_reload(page, store):
    await page.goto("/r/StoreQueue/default/tenant-0001")
    await expect(tile(page, "Ready")).to_have_text("0")
    await page.locator("#spec summary").click()
    for _ in range(3):
        await store.publish("tenant-0001", b"x")
    await expect(tile(page, "Ready")).to_have_text("3")
    await expect(page.locator("#chart-1 .u-series", has_text="Ready").locator(".u-value")).to_have_text("3")
    await expect(page.locator("#chart-1 canvas")).to_have_count(1)
    await expect(page.locator("#spec pre")).to_be_visible()


async def test_a_table_is_searched_sorted_and_paged_from_the_keyboard(page, store):
    for _ in range(9):
        await store.publish("tenant-0042", b"x")
    await page.goto("/r/StoreQueue")
    names = page.locator("tbody th")
    await expect(names).to_have_count(25)
    await link(page, "Next").press("Enter")
    await expect(page.get_by_text("Page 2 of 3")).to_be_visible()
    await expect(link(page, "Next")).to_be_focused()
    search = page.get_by_label("Search queues")
    await search.press_sequentially("TENANT-004")
    await expect(names).to_have_count(10)
    await expect(search).to_be_focused()
    await link(page, "Ready").press("Enter")
    await expect(names.first).to_have_text("tenant-0042")
    await page.keyboard.press("/")
    await page.keyboard.type("upstream\n")
    await expect(names).to_have_text(["upstream"])


async def test_a_published_message_is_browsed_as_text_and_downloaded_exactly(page, store):
    await page.goto("/r/StoreQueue/default/orders")
    await act(page, "Publish", body=f"{MARKUP}\né", headers=f"note: {MARKUP}")
    await expect(page.locator("#notice")).to_contain_text("orders.test")
    await store.publish("orders.binary", b"\x00\xff")
    await link(page, "Browse").click()
    await expect(page.locator(".messages summary").last).to_contain_text("00 ff")
    await page.locator(".messages summary").first.press("Enter")
    await expect(page.locator(".messages pre").first).to_have_text(f"{MARKUP}\né")
    await expect(page.locator("main img, main script")).to_have_count(0)
    async with page.expect_download() as download:
        await link(page, "Download the body").first.click()
    assert (await (await download.value).path()).read_bytes() == f"{MARKUP}\né".encode()
    assert [dict(each.message.headers) for each in await store.get("orders", 9)] == [{"note": MARKUP}, {}]


async def test_publish_form_keeps_its_input_after_an_error(page):
    await page.goto("/r/Store/default/main")
    await act(page, "Publish", address="nowhere", body="\nkeep me")
    await expect(page.locator("main [role=alert]")).to_contain_text("no queue is bound")
    await expect(page.get_by_label("Body", exact=True)).to_have_value("\nkeep me")


async def test_form_keeps_its_input_if_the_console_would_refuse_it(page, installation, store):
    await page.goto("/r/StoreQueue/default/tenant-0010/publish")
    body = page.get_by_label("Body", exact=True)
    await body.evaluate("field => field.value = '%'.repeat(1_500_000)")
    await button(page, "Publish").click()
    await expect(page.locator("#offline")).to_contain_text(
        "Nothing was sent. The form is larger than the limit of 4 MiB"
    )
    await body.fill("keep me")
    await page.context.clear_cookies()  # A restart also ends the session, and replaces the form's token.
    await page.locator("[name=csrf]").evaluate("field => field.value = 'outdated'")
    await button(page, "Publish").click()
    await expect(page.locator("#offline")).to_contain_text("Nothing was sent. Open the console with the URL")
    await page.request.get(installation.url)
    await button(page, "Publish").click()
    await expect(page.locator("#notice")).to_contain_text("confirmed")
    assert [each.message.body for each in await store.get("tenant-0010", 9)] == [b"keep me"]


async def test_focused_link_closes_its_own_connection_after_a_row_has_gone(page, installation):
    async with AsyncExitStack() as stack:
        consumers = {}
        for name in "abc":  # They may reach the Store in another order.
            client = await stack.enter_async_context(Store.connect(installation.address("main")))
            consumers[name] = await stack.enter_async_context(client.consume("tenant-0011", consumer=name))
        await page.goto("/r/Store/default/main")
        rows = page.locator("#table-connections tbody tr")
        await expect(rows).to_have_count(3)
        peers = await rows.locator("th").all_inner_texts()
        close = rows.nth(1).get_by_role("link", name="Close")
        await rows.nth(1).locator("th").scroll_into_view_if_needed()
        await expect(close).to_be_in_viewport(ratio=1)
        await close.focus()
        names = {each.peer: each.name for each in (await client.queue("tenant-0011")).consumers}
        await consumers[names[peers[0]]].close()
        await expect(rows).to_have_count(2)
        await page.keyboard.press("Enter")
        await expect(page.locator("h1")).to_have_text("Close connection")
        await expect(page.locator("main dl")).to_contain_text(peers[1])


@pytest.mark.parametrize(("name", "uses_mouse"), [("tenant-0020", True), ("tenant-0021", False)])
async def test_page_stays_live_while_its_content_has_the_focus(page, store, name, uses_mouse):
    await page.goto(f"/r/StoreQueue/default/{name}")
    await (page.locator("h1").click() if uses_mouse else link(page, "Skip to content").press("Enter"))
    await expect(page.locator("main")).to_be_focused()
    await store.publish(name, b"x")
    await expect(tile(page, "Ready")).to_have_text("1")


async def test_focus_follows_a_queue_whose_row_moves(page, store):
    await page.goto("/r/StoreQueue?queues.q=tenant-003")
    await link(page, "Ready").click()
    await expect(page.locator("[aria-sort=descending]")).to_be_visible()
    await link(page, "tenant-0031").focus()
    await store.publish("tenant-0038", b"x")
    await expect(page.locator("tbody th").first).to_have_text("tenant-0038")
    await page.keyboard.press("Enter")
    await expect(page.locator("h1")).to_have_text("tenant-0031")


async def test_error_leads_to_its_messages_and_back_never_widens_a_replay(page, store):
    errors = ["no  customer\n" + "x" * 300, "out of stock", "out of stock"]
    for _ in errors:
        await store.publish("jobs", b"job")
    async with store.consume("jobs") as consumer:
        for error in errors:
            (await anext(aiter(consumer))).reject(error=error)

    async def has_dead_letters(count):
        return (await store.queue("rejects")).status.ready == count

    await eventually(lambda: has_dead_letters(3))
    await page.goto("/r/StoreQueue/default/rejects/errors")
    await page.locator("tr", has_text="no customer").get_by_role("link", name="Replay").press("Enter")
    await expect(page.locator("#counted")).to_contain_text("Selected: 1.")
    await button(page, "Replay").press("Enter")
    await expect(page.locator("#notice")).to_have_text("Replayed: 1.")
    await page.go_back()
    await expect(page.locator("#counted")).to_contain_text("Selected: 0.")
    await expect(button(page, "Replay")).to_have_count(0)

    await page.go_back()
    await page.locator("tr", has_text="out of stock").get_by_role("link", name="Browse").click()
    await expect(page.locator(".messages summary")).to_have_count(2)
    await page.locator(".messages summary").first.click()
    await link(page, "Delete").first.click()
    await expect(page.locator("#counted")).to_contain_text("Selected: 1.")
    await page.get_by_label("At position").fill("")
    await expect(page.locator("#counted")).to_have_count(0)
    await page.get_by_label("Error contains").fill("stock")
    await page.keyboard.press("Enter")
    await expect(page.locator("#counted")).to_contain_text("Selected: 2.")
    assert await has_dead_letters(2)
    await page.locator("#confirm").fill("rejects")
    await button(page, "Delete messages").click()
    await expect(page.locator("#notice")).to_have_text("Deleted: 2.")
    assert len(await store.get("jobs", 9)) == 1


async def test_page_says_that_a_selection_pauses_its_updates(page):
    await page.goto("/r/StoreQueue/default/orders")
    await page.locator("h1").select_text()
    await expect(page.locator("#selected")).to_be_visible()
    await page.evaluate("getSelection().empty()")
    await expect(page.locator("#selected")).to_be_hidden()


async def test_purge_requires_the_queue_name_and_spares_later_messages(page, store):
    await store.publish("tenant-0002", b"x")
    await page.goto("/r/StoreQueue/default/tenant-0002")
    await act(page, "Purge", confirm="tenant-0003")
    await expect(page.locator("main [role=alert]")).to_contain_text("Nothing was deleted")
    assert (await store.queue("tenant-0002")).status.ready == 1
    await store.publish("tenant-0002", b"after the count")
    await page.locator("#confirm").fill("tenant-0002")
    await button(page, "Purge").click()
    await expect(page.locator("#notice")).to_have_text("Purged: 1.")
    assert [each.message.body for each in await store.get("tenant-0002")] == [b"after the count"]


async def test_console_replay_requeues_dead_letters_and_leaves_other_messages(page, store):
    for body in (b"one", b"two"):
        await store.publish("jobs", body, headers={"a": "b"})
    async with store.consume("jobs") as consumer:
        async for delivery in consumer:
            delivery.reject()
            if delivery.body == b"two":
                break

    async def arrived():
        return (await store.queue("rejects")).status.ready == 2

    await eventually(arrived)
    await store.publish("rejects", b"not a dead letter")
    await page.goto("/r/StoreQueue/default/rejects")
    await act(page, "Replay")
    await expect(page.locator("#notice.warning")).to_contain_text("Replayed: 2. Not dead letters: 1")
    replayed = [(each.message.body, dict(each.message.headers)) for each in await store.get("jobs", 9)]
    assert replayed == [(b"one", {"a": "b"}), (b"two", {"a": "b"})]
    assert [each.message.body for each in await store.get("rejects", 9)] == [b"not a dead letter"]


async def test_console_pauses_and_resumes_a_peer(page, installation, north):
    await page.goto("/r/Peerfeed/default/north")
    await button(page, "Pause").click()
    await expect(page.locator("#state")).to_have_text("paused")
    await page.goto("/r/Outfeed/default/hub")
    await act(page, "Offer an article", article=compose_article("held").content.decode())
    await expect(page.locator("#notice")).to_contain_text("accepted")
    await link(page, "north").click()
    await expect(tile(page, "Waiting")).to_have_text("1")
    await button(page, "Resume").click()
    await expect(page.locator("#state")).to_have_text("connected")
    await eventually(lambda: b"<held@forebay.example>" in north.articles)


async def test_dead_letters_of_a_peer_are_listed_and_replayed(page, installation, north):
    north.check_reply = b"431"
    await offer(installation, "deferred")
    await page.goto("/r/Peerfeed/default/north")
    await expect(page.locator("#table-dead-letters")).to_contain_text("<deferred@forebay.example>")
    north.check_reply = b""
    await act(page, "Replay dead letters")
    await expect(page.locator("#notice")).to_have_text("Replayed: 1.")
    await eventually(lambda: b"<deferred@forebay.example>" in north.articles)


async def test_an_article_is_explained_for_each_peer(page):
    await page.goto("/r/Outfeed/default/hub")
    await act(page, "Explain an article", article=compose_article("new").content.decode().partition("\r\n\r\n")[0])
    await expect(page.locator("#table-peers tbody tr")).to_have_text([re.compile("wanted")] * 3)
    await page.locator("[name=article]").fill(" <first@forebay.example>\n")
    await button(page, "Explain an article").click()
    await expect(page.locator("dl")).to_contain_text("<first@forebay.example>")


async def test_detached_data_is_reattached_or_purged(page, installation, store):
    for name in ("tenant-0005", "tenant-0007"):
        await store.publish(name, b"kept")
        installation.manifests.remove(queue(name))
    installation.reload()
    await page.goto("/r/DetachedData")
    await link(page, "tenant-0005").click()
    await expect(tile(page, "Messages")).to_have_text("1")
    await act(page, "Reattach", target="tenant-0oo6")
    await expect(page.locator("#notice.warning")).to_contain_text("tenant-0oo6 does not exist")
    await page.locator("#table-detached-data").get_by_role("link", name=re.compile("tenant-0(oo6|005)")).click()
    await act(page, "Reattach", target="tenant-0006")
    await expect(page.locator("#notice")).to_contain_text("tenant-0006 now serves")
    assert [each.message.body for each in await store.get("tenant-0006")] == [b"kept"]
    await page.locator("#table-detached-data").get_by_role("link", name="tenant-0007").click()
    await act(page, "Purge", confirm="tenant-0007")
    await expect(page.locator("#notice")).to_contain_text("Messages: 1")
    await expect(page.locator("#table-detached-data", has_text="tenant-0007")).to_have_count(0)


async def test_console_sends_a_message_to_a_thread_and_clears_its_alarm(page, installation):
    received = []

    async def on_message(thread, message):
        received.append(message.body)

    async with Process.connect([installation.address("chat")], "worker") as process:
        thread = await process.thread("printer", on_message)
        thread.raise_alarm("paper-jam", MARKUP)
        await page.goto("/r/Router/default/chat")
        await expect(page.locator("#table-threads")).to_contain_text("printer@home")
        await act(page, "Send a message", recipient="printer", name="print", body="hello")
        await expect(page.locator("#notice")).to_contain_text("printer")
        assert await eventually(lambda: received) == [b"hello"]
        await expect(page.locator("#table-alarms")).to_contain_text(MARKUP)
        await link(page, "Clear").click()
        await button(page, "Clear alarm").click()
        await expect(page.locator("#notice")).to_have_text("Cleared paper-jam.")
        await expect(page.locator("#table-alarms")).not_to_contain_text("paper-jam")


async def test_a_subscription_stores_a_published_sample_until_it_is_deleted(page, installation):
    async with ConduitClient.connect(installation.address("press")) as client:
        await client.create_subscription("archive", "/plant/**")
        await page.goto("/r/ConduitNode/default/press")
        await act(page, "Publish", uri="/plant/force", body="17")
        await link(page, "archive").click()
        await expect(tile(page, "Waiting")).to_have_text("1")
        await act(page, "Delete", confirm="archive")
        await expect(page.locator("#notice")).to_contain_text("Samples: 1")
        assert await client.subscriptions() == []


async def test_a_failing_forwarder_shows_its_error_but_not_its_passkey(page, installation):
    async with AnnouncerClient.connect(installation.address("lan")) as client:
        await client.announce([ClientAnnounce(info_hash=bytes(20), peer_id=bytes(20), port=6881, event=1)])
    await page.goto("/r/Forwarder/default/upstream")
    await expect(page.locator("#problems .callout")).to_contain_text("refused")
    await expect(page.locator("#state")).to_have_class("state failed")
    assert PASSKEY not in await page.content()
    await button(page, "Enable").click()
    await expect(page.locator("#notice")).to_contain_text("enabled")
    await link(page, "Announcer lan").click()
    await expect(page.locator("#table-swarms")).to_contain_text("0" * 40)


async def test_console_pages_fit_a_phone_screen_without_horizontal_scrolling(page):
    await page.set_viewport_size({"width": 390, "height": 844})
    kinds = ("Store/default/main", "Peerfeed/default/south", "Spill/default/main", "Compaction/default/nightly")
    for path in ("/", "/problems", "/r/StoreQueue/default/orders/publish", *(f"/r/{each}" for each in kinds)):
        assert (await page.goto(path)).ok
        assert await page.evaluate("document.documentElement.scrollWidth") <= 390, path


async def test_the_theme_follows_the_system_unless_one_is_chosen(page):
    await page.goto("/problems")
    await page.emulate_media(color_scheme="dark")
    await expect(page.locator("html")).to_have_css("color-scheme", "dark")
    await button(page, "Theme: auto").click()
    await page.reload()
    await expect(page.locator("html")).to_have_css("color-scheme", "light")


async def test_page_shows_an_outdated_banner_while_the_browser_is_offline(page):
    await page.goto("/problems")
    await page.context.set_offline(True)
    await expect(page.locator("#offline")).to_contain_text("outdated")
    await page.context.set_offline(False)
    await expect(page.locator("#offline")).to_be_hidden()


async def test_status_page_highlights_a_failing_peer(page, installation):
    await page.goto(f"http://{installation.address('hub', 'health')}/status")
    await expect(page.locator(".callout.failed")).to_contain_text("Peer south is failing")
    colors = await page.locator("td.state").evaluate_all("cells => cells.map(cell => getComputedStyle(cell).color)")
    assert colors[2] not in colors[:2]
