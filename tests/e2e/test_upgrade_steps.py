"""A user upgrades a cluster from the last release, and follows only the changelog and the page on upgrades."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from compat.released_code import extract
from e2e.archives import RUN_SECONDS, table_rows, until_archiving
from e2e.cluster import Cluster, until
from e2e.conftest import TEST_TIMEOUT_SECONDS
from e2e.mirrored_store import PORT
from e2e.namespace import ClusterNamespace, condition
from e2e.release import IMAGE, SPARK_IMAGE, Release, image_values, in_new_namespaces
from e2e.released_site import TABLE, Site
from e2e.s3_pod import s3_pod
from e2e.store_client import StoreClient, client_in
from support.common.environment import CHECKOUT
from support.common.manual import shell_script
from support.common.prerequisites import missing
from support.common.releases import COMMITS, LAST_RELEASE
from support.common.upgrade_steps import fill_in, step_code
from support.kube.apiserver import install_crds
from support.kube.helm_chart import chart_of
from support.peers import seaweedfs

pytestmark = pytest.mark.long("test_store_upgrade.py upgrades a cluster in every run")

NAMESPACE = "forebay-e2e-upgrade"
READY_SECONDS = 900
ARTICLES = 200
TORRENT = "0123456789abcdef0123456789abcdef01234567"


@pytest.fixture
def site(cluster: Cluster, code_of, tmp_path: Path) -> Iterator[Site]:
    if reason := seaweedfs.lacking():
        missing(reason)
    extract(LAST_RELEASE, tmp_path, "examples")
    with in_new_namespaces(Release(cluster, [NAMESPACE], NAMESPACE, "forebay")) as release:
        try:
            install_crds(cluster.kubeconfig, chart_of(LAST_RELEASE, tmp_path / "old") / "files" / "crds")
            release.install(COMMITS[LAST_RELEASE])
            with s3_pod(release, ClusterNamespace(cluster, NAMESPACE, tmp_path)) as bucket:
                yield Site(release, tmp_path, code_of(LAST_RELEASE), bucket)
            release.assert_no_logged_errors()
        finally:
            install_crds(cluster.kubeconfig)  # The other tests share them.
            release.helm("uninstall", release.helm_name, "--ignore-not-found")


def ask(site: Site, command: str):
    return json.loads(site.run(f"kubectl forebay {command} --output json"))


def start_release(site: Site) -> None:
    site.apply_manifests()
    site.until_ready(READY_SECONDS)
    site.run("kubectl forebay conduit subscriptions create plant readings '/plant/**'")
    site.apply(*site.program_pods())
    until(lambda: all(site.pod_ready(name) for name in ("till", "prices", "device")))


def confirmed_readings(site: Site) -> int:
    last_numbers = re.findall(r"to (\d+) confirmed", site.run("kubectl logs device"))
    return int(last_numbers[-1]) + 1 if last_numbers else 0


def check_programs(site: Site, till: StoreClient) -> None:
    """Assert that each program does some more work, and has never crashed."""
    readings = confirmed_readings(site)
    till.until("settled", len(till.numbers("settled")) + 5)
    until(lambda: "400" in site.run("kubectl forebay router send office prices quote rope --reply 30s"))
    until(lambda: confirmed_readings(site) > readings)
    for name in "prices", "device":
        assert not site.get("pod", name)["status"]["containerStatuses"][0]["restartCount"]


def send_orders(site: Site, when: str) -> list[str]:
    """Send an order on each of the tour's three ways to the queue `inbox`."""
    orders = [f"{way} {when}" for way in ("web", "phone", "shelf")]
    site.run(f"""
        kubectl forebay store publish shop orders.web --body '{orders[0]}'
        kubectl forebay router send office desk orders.phone '{orders[1]}' --handled 60s
        kubectl forebay conduit pub plant /orders/shelf-7 '{orders[2]}' --durable
    """)
    return orders


def until_archived(site: Site, orders: list[str]) -> None:
    until(lambda: sorted(body for _, body in table_rows(site, TABLE)) == sorted(orders), RUN_SECONDS, every=10)


def offer_articles(site: Site) -> None:
    site.run(f"sed s/20_000/{ARTICLES}/ examples/tour/articles.py | python | kubectl forebay outfeed offer news -")


def fill_services(site: Site) -> None:
    """Leave messages waiting in the queue `main`, in the tracker, and for the peers `east` and `main`."""
    site.run(f"""
        kubectl forebay store publish main main --body published
        kubectl forebay router send main desk note shoveled --handled 60s
        kubectl forebay announcer announce tracker {TORRENT} --left 0
        kubectl forebay outfeed pause news east
    """)
    offer_articles(site)


def back_up(site: Site) -> None:
    """Wait for one more run of the ScheduledBackup."""

    def last_backup() -> dict | None:
        return site.get("scheduledbackup", "main")["status"].get("lastBackup")

    site.until_ready(READY_SECONDS)
    before = last_backup()
    site.run("kubectl forebay backup-now main")
    until(lambda: last_backup() != before, RUN_SECONDS)


def follow_steps_before_the_chart(site: Site) -> None:
    """Take the backups, and keep one service on its image, as "Upgrade one service first" describes."""
    site.spec("Outfeed/news")["image"] = site.release.image
    site.apply_manifests()
    back_up(site)
    site.run("kubectl forebay backup store/main main.tar")


def upgrade_commands(heading: str) -> str:
    return shell_script("operations/upgrade", heading).replace("--namespace forebay", f"--namespace {NAMESPACE}")


def upgrade_chart(site: Site) -> None:
    install_crds(site.cluster.kubeconfig)
    site.released_code = None
    (site.directory / "charts").symlink_to(CHECKOUT / "charts")
    command, _status = upgrade_commands("Upgrade the chart").splitlines()
    tags = f"image.tag={image_values(IMAGE)['tag']},spark.image.tag={image_values(SPARK_IMAGE)['tag']}"
    site.run(f"{command} --set {tags}")


def until_upgraded(site: Site) -> None:
    def check() -> bool:
        for body in site.cluster.items("statefulsets", NAMESPACE):
            pod = site.get("pod", f"{body['metadata']['name']}-0")
            assert {container["image"] for container in pod["spec"]["containers"]} == {IMAGE}, pod["metadata"]["name"]
        for body in site.cluster.items("spills", NAMESPACE):
            assert condition(body, "Progressing").get("status") != "True", body["status"]
        return True

    until(check, READY_SECONDS, every=5)
    site.until_ready(READY_SECONDS)


def follow_steps_after_the_chart(site: Site) -> None:
    del site.spec("Outfeed/news")["image"]
    site.apply_manifests()
    for store in "shop", "main":
        site.run(fill_in(step_code("maxSessionMessages"), NAME=store))
    until_upgraded(site)
    assert site.stored_specs() == site.specs_of_a_new_installation(), "the last release has stored a former default"


def check_archive_was_replaced(site: Site, run: str) -> None:
    job = site.get("job", until_archiving(site, "archive", other_than=run))
    assert job["spec"]["template"]["spec"]["containers"][0]["image"] == SPARK_IMAGE


def check_waiting_messages(site: Site) -> None:
    assert [message["body"] for message in ask(site, "store browse main main")] == ["published", "shoveled"]
    assert [swarm["info_hash"] for swarm in ask(site, "announcer swarms tracker")] == [TORRENT]

    # The Outfeed `main` gets every article from the Peerfeed `partner`, and keeps it for its unreachable peer.
    offer_articles(site)
    site.run("kubectl forebay outfeed resume news east")

    def waiting(outfeed: str) -> list[int]:
        return [peer["queue_length"] + peer["backlog"]["entries"] for peer in ask(site, f"outfeed peers {outfeed}")]

    until(lambda: waiting("news") == [0, 0] and waiting("main") == [2 * ARTICLES], every=5)


def check_readings(site: Site) -> None:
    confirmed = confirmed_readings(site)
    stored = ask(site, "conduit subscriptions show plant readings")["samples"]
    lines = site.run(f"kubectl forebay conduit sub plant '/plant/**' --durable readings --raw --limit {stored}")
    assert set(range(confirmed)) <= {json.loads(line)["number"] for line in lines.splitlines()}


@pytest.mark.timeout(3 * TEST_TIMEOUT_SECONDS)
def test_upgrade_by_the_changelog_loses_nothing_and_leaves_no_former_default(site: Site):
    start_release(site)
    with client_in(site, "till", f"main-store.{NAMESPACE}.svc:{PORT}") as till:
        check_programs(site, till)
        orders = send_orders(site, "before")
        run = until_archiving(site, "archive")
        until_archived(site, orders)
        fill_services(site)

        follow_steps_before_the_chart(site)
        upgrade_chart(site)
        follow_steps_after_the_chart(site)

        check_programs(site, till)
        till.end()

    till.assert_no_loss([int(message["body"]) for message in ask(site, "store browse main orders --limit 100000")])
    check_waiting_messages(site)
    check_readings(site)
    check_archive_was_replaced(site, run)
    until_archived(site, orders + send_orders(site, "after"))
    back_up(site)
    site.run("forebay restore main.tar --verify-only")
