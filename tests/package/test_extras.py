"""Each extra alone, added with the command that Forebay suggests. These tests need a package index."""

import asyncio
import json
from pathlib import Path

import pytest

from forebay.client.sync import SyncStore
from forebay.testing import TemporaryStore
from package.executors import install_executor
from package.imports import missing_libraries
from package.shell import LONG_TIMEOUT, PROGRAMS, TIMEOUT, project, warnings_in
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.conduit.zenoh_program import NO_SCOUTING, program
from support.kube.apiserver import ApiServer, missing_prerequisites
from support.kube.client import KubeClient
from support.kube.operator_namespace import IMAGE, store_manifest
from support.peers.fake_aws import LOCATION, FakeCloud
from support.peers.otlp_collector import collector
from support.peers.s3_proxy import serving
from support.spark.jvm import write_python_wrapper

pytestmark = pytest.mark.timeout(1800)
QUICKSTART_COMMAND = "forebay up -f demo --offer demo/articles --pace 30 --start-later west=1 --until-delivered"


def test_every_extra_has_a_test():
    tested = {name.split("_")[1] for name in globals() if name.startswith("test_")}
    assert project(CHECKOUT)["optional-dependencies"].keys() - tested == {"dev"}


def test_aws_extra_gets_the_keys_of_a_role(installed):
    with serving(cloud := FakeCloud()) as url:
        installed.environment |= {
            "AWS_ENDPOINT_URL_S3": url,
            "AWS_ENDPOINT_URL_STS": url,
            "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/lake",
            "AWS_WEB_IDENTITY_TOKEN_FILE": "token",
            "FOREBAY_S3_CREDENTIALS": "web-identity",
        }
        (installed.directory / "token").write_text("identity")
        installed(installed.remedy(f"forebay backup list {LOCATION}", 1))
        assert installed(f"forebay backup list {LOCATION}").stderr == ""
    assert cloud.used[-1] == (f"key{len(cloud.asked)}", f"token{len(cloud.asked)}")


async def test_tracing_extra_exports_spans(installed):
    async with collector() as (endpoint, spans):
        up = f"forebay up --traces {endpoint}"
        installed(installed.remedy(up, 1))
        async with installed.serving(up, "Console: "):
            installed("forebay store queues")
    assert any(span.name.endswith("/ListQueues") for span in spans)


async def test_zenoh_extra_forwards_the_samples_of_a_device(installed):
    node, router = f"udp/127.0.0.1:{free_port()}", f"tcp/127.0.0.1:{free_port()}"
    (installed.directory / "zenoh.json5").write_text(json.dumps({"mode": "client", "scouting": NO_SCOUTING}))
    bridge = f"forebay conduit bridge --listen {node} --connect {router} --zenoh-config zenoh.json5"
    installed(installed.remedy(bridge, 2))
    async with program(router) as zenoh, installed.serving(bridge, "zenoh session opened"):
        device = installed.start(f'python "$CHECKOUT/examples/conduit/edge.py" {node}', "device.log")
        try:
            key, _ = await asyncio.wait_for(zenoh.received.get(), 240)
        finally:
            device.stop()
    assert key.startswith("edge/")


@pytest.fixture
def apiserver(tmp_path_factory):
    """A real API server without controllers, so no pod is ever created."""
    if reason := missing_prerequisites():
        missing(reason)
    server = ApiServer(tmp_path_factory.mktemp("apiserver"))
    try:
        server.start(controllers=False)
        yield server
    finally:
        server.stop()


async def test_operator_extra_becomes_the_leader_and_reconciles_a_store(installed, apiserver):
    command = f"forebay-operator --settings settings.json --http 127.0.0.1:{free_port()}"
    installed(installed.remedy(command, 1))
    assert not missing_libraries(installed, "operator")
    namespace, system = apiserver.namespace(), apiserver.namespace("system")
    settings = {"image": {"name": IMAGE}, "namespaces": [namespace], "leaderElection": True}
    (installed.directory / "settings.json").write_text(json.dumps(settings))
    installed.environment |= {"KUBECONFIG": str(apiserver.kubeconfig), "POD_NAMESPACE": system}

    async with KubeClient(apiserver.admin) as kube, installed.serving(command, "") as operator:

        async def is_reconciled():
            store = await kube.get("Store", namespace, "shop")
            assert store.get("status", {}).get("observedGeneration") == 1, operator.tail()
            return await kube.find("StatefulSet", namespace, "shop-store")

        await kube.create("Store", namespace, store_manifest("shop"))
        stateful_set = await eventually(is_reconciled, within=TIMEOUT, every=0.5)
        assert stateful_set["spec"]["template"]["spec"]["containers"][0]["image"] == IMAGE
        assert (await kube.get("Secret", namespace, "shop-store-client-kubectl"))["data"]["tls.crt"]
        [lease] = await kube.list("Lease", system)
        assert lease["spec"]["holderIdentity"]
    assert not warnings_in(operator.log.read_text())


def hide_java(shell):
    """Replace the system's directories in the PATH with one that has all their programs but Java."""
    for each in Path("/usr/bin").iterdir():
        if each.name not in ("java", "uv"):
            (shell.directory / "tools" / each.name).symlink_to(each)
    shell.environment["PATH"] = shell.environment["PATH"].removesuffix(":/usr/bin:/bin")
    shell.environment.pop("JAVA_HOME", None)


@pytest.mark.long("a further installation, which builds PySpark; `make run` also uses the included Java")
def test_spark_extra_runs_the_jobs_and_the_connector_on_its_own_java(installed, client_wheel):
    hide_java(installed)
    installed("forebay init outfeed demo")
    assert "pyspark" in installed.remedy("python -m forebay_spark --help", 1)
    remedy = installed.remedy("forebay spark verify --data .forebay", 2)
    # Alone, because uv may download and build it again to learn its dependencies.
    installed("uv pip install --no-deps pyspark", timeout=LONG_TIMEOUT)
    installed(remedy, timeout=LONG_TIMEOUT)
    assert not missing_libraries(installed, "spark")

    report = json.loads(installed(f"{QUICKSTART_COMMAND} --compact -o json", timeout=LONG_TIMEOUT).stdout)
    assert report["compaction"]["problem"] == ""
    figures = report["compaction"]["figures"]
    assert figures["entriesIn"] == figures["entriesOut"] > 50
    assert 0 < figures["storedBytesAfter"] < figures["storedBytesBefore"]
    west = report["peers"][1]
    assert west["offered"] == west["accepted"] > 50

    python = write_python_wrapper(installed.directory, installed.directory / "venv/bin/python")
    installed.environment["PYSPARK_PYTHON"] = str(python)
    light_python = install_executor(installed, client_wheel)
    hint = installed(f"{light_python} -c 'from forebay.common.extras import *; print(install_hint(\"aws\"))'").stdout
    assert "botocore" in hint
    installed.environment["LIGHT_PYTHON"] = str(write_python_wrapper(installed.directory / "executor", light_python))
    with TemporaryStore(["orders", "clicks", "readings"]) as server, SyncStore(server.address) as store:
        store.publish("clicks", '{"page": 1}')
        assert "page BIGINT" in installed(f"forebay spark preview --store {server.address} --queue clicks").stdout
        jobs = installed(f"python {PROGRAMS}/spark_extra.py {server.address} $PWD 2>&1", timeout=LONG_TIMEOUT)
    assert "WARNING" not in jobs.stdout
    seen = json.loads((installed.directory / "seen.json").read_text())
    assert (seen["archived"], seen["replayed"], len(seen["read"]), seen["streamed"]) == (3, 2, 2, 1)
    assert "<svg" in (installed.directory / "report.html").read_text()
