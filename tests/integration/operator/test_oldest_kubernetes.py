"""The CRDs and the operator on the oldest Kubernetes that the chart allows. No pods run."""

import pytest

from integration.operator.conftest import running_operator
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.kube.access import OLDEST_PROGRAMS
from support.kube.apiserver import ApiServer, missing_prerequisites
from support.kube.operator_namespace import resource

pytestmark = pytest.mark.external


@pytest.fixture
def oldest(tmp_path_factory):
    if reason := missing_prerequisites():
        missing(reason)
    if not OLDEST_PROGRAMS.is_dir():
        missing(f"needs {OLDEST_PROGRAMS}: run tests/cluster/binaries.sh")
    server = ApiServer(tmp_path_factory.mktemp("oldest"), OLDEST_PROGRAMS)
    try:
        server.start()
        yield server
    finally:
        server.stop()


async def test_the_operator_creates_the_pods_of_every_service_and_of_a_job(oldest, tmp_path):
    store = {"name": "main"}
    archive = {"archive": {"queues": ["orders"]}, "output": "/lake", "volumes": [{"claim": "lake", "path": "/lake"}]}
    async with running_operator(oldest, tmp_path, None) as cluster:
        await cluster.apply(
            resource("Spill", "main", managed={}),
            resource("Outfeed", "main", spillRef={"name": "main"}),
            resource("Store", "main", mirrors=1),
            resource("StoreQueue", "orders", storeRef=store),
            *(resource(kind, "main") for kind in ("Announcer", "Router", "ConduitNode")),
            resource("Compaction", "main", job="archive", engine="Job", targetRef=store | {"kind": "Store"}, **archive),
        )

        async def created():
            pods = await cluster.client.list("Pod", cluster.namespace)
            owners = {pod["metadata"]["ownerReferences"][0]["name"] for pod in pods}
            assert len(owners) == 7, owners
            return all([(await cluster.condition(*each))["status"] for each in await cluster.resources()])

        await eventually(created, within=180, every=0.5)
        assert not cluster.operator.logged_errors()
