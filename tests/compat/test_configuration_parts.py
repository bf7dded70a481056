"""The mounted Secrets of a configuration in parts, as 0.5.0 first stored them. Never record the file again.

The Store `shop` has the queue `orders`, whose piece is beside the index, and the user `meters`, whose password file
takes several pieces.
"""

from compat.fixtures import unpack
from forebay.api.password_file import parse_password_file
from forebay.hosting.pod import read_document
from forebay_operator.queue import Depth
from support.common.environment import DATA
from support.kube.operator_harness import SHOP, OperatorHarness, secret

FIXTURE = DATA / "configuration-parts-v1.tar.xz"


def test_pod_reads_the_recorded_parts(tmp_path):
    unpack(FIXTURE, tmp_path)
    document = read_document(tmp_path / "config")
    assert [each["metadata"]["name"] for each in document.manifests] == ["shop", "orders", "meters"]
    assert list(parse_password_file(document.secrets["news/meters"]["passwords"].reveal()).hashes) == [
        f"m{number}" for number in range(50)
    ]


async def test_operator_reads_the_recorded_parts(tmp_path):
    facts = unpack(FIXTURE, tmp_path)
    harness = OperatorHarness()
    harness.apply(*(secret(name) | {"data": data} for name, data in facts["secrets"].items()))
    stored = await harness.world.configurations.read(SHOP, Depth.VERIFY)
    assert stored.composition.at(stored.revision) == read_document(tmp_path / "config")
