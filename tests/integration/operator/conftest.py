"""A real API server, a stand-in for its node, and the real operator."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest
import pytest_asyncio

from support.common.prerequisites import missing
from support.common.processes import Running
from support.kube import fixtures, pod_network
from support.kube.apiserver import ApiServer
from support.kube.client import Body, KubeClient
from support.kube.operator_namespace import OperatorNamespace, start_node
from support.peers.login_peer import LoginPeer

apiserver = fixtures.apiserver

MakeCluster = Callable[..., Awaitable[OperatorNamespace]]


@pytest.fixture(scope="package")
def node(apiserver: ApiServer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Running]:
    """Start the fake node that runs the pods."""
    if reason := pod_network.missing_network_prerequisites():
        missing(reason)
    directory = tmp_path_factory.mktemp("node")
    process = start_node(apiserver, directory)
    yield process
    process.stop()


@asynccontextmanager
async def running_operator(
    server: ApiServer, directory: Path, values: Body | None, *, forked: bool = True
) -> AsyncIterator[OperatorNamespace]:
    """Provide a namespace with a running operator. The operator's log is included in failure reports."""
    async with KubeClient(server.admin) as client:
        cluster = OperatorNamespace(server, directory, client, values, forked=forked)
        cluster.install()
        try:
            cluster.operator.start()
            yield cluster
        finally:
            print(cluster.operator.log.read_text()[-20_000:])  # noqa: T201 pytest shows it for a failed test
            await cluster.remove()


@pytest.fixture
async def make_cluster(apiserver: ApiServer, node: Running, tmp_path: Path) -> AsyncIterator[MakeCluster]:
    """Provide a factory that installs the operator with the given chart values."""
    async with AsyncExitStack() as stack:

        async def make(values: Body | None = None, *, forked: bool = True) -> OperatorNamespace:
            return await stack.enter_async_context(running_operator(apiserver, tmp_path, values, forked=forked))

        yield make


@pytest.fixture
async def cluster(make_cluster: MakeCluster) -> OperatorNamespace:
    """Provide a namespace and an operator for one test."""
    return await make_cluster()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared_cluster(
    apiserver: ApiServer, node: Running, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[OperatorNamespace]:
    """Provide a namespace and an operator shared by all tests of a module."""
    async with running_operator(apiserver, tmp_path_factory.mktemp("site"), None) as cluster:
        yield cluster


@pytest_asyncio.fixture(loop_scope="module")
async def gated_peer(shared_cluster: OperatorNamespace) -> AsyncIterator[Callable[..., Awaitable[LoginPeer]]]:
    """Make news peers that pods can reach: `await gated_peer(passwords)`."""
    peers: list[LoginPeer] = []

    async def make(passwords: dict[str, str] | None = None) -> LoginPeer:
        peers.append(LoginPeer(await shared_cluster.gateway(), passwords))
        await peers[-1].start()
        return peers[-1]

    yield make
    for peer in peers:
        await peer.stop()
