"""examples/several-stores with `forebay up` and the real archive job, but no JVM: the tutorials start one."""

import pytest
import yaml

from forebay.client import Store, make_message
from support.common.commands import start_command
from support.common.environment import CHECKOUT, TESTS
from support.common.eventually import eventually
from support.common.ports import free_port
from support.spark.archives import table_rows

pytestmark = pytest.mark.slow

MANIFEST = CHECKOUT / "examples" / "several-stores" / "stores.yaml"
ORDERS = [("east", 1), ("east", 2), ("west", 3)]
WITHOUT_JVM = """
import sys
from forebay.hosting import archives

archives.COMMAND = (sys.executable, "-m", "support.programs.without_jvm")
"""


def write_with_free_ports(file):
    """Write the example with other ports, and return the address of each Store."""
    bodies = list(yaml.safe_load_all(MANIFEST.read_text()))
    addresses = {}
    for store in (body for body in bodies if body["kind"] == "Store"):
        listeners = store["spec"]["listeners"]
        for listener in listeners.values():
            listener["port"] = free_port()
        addresses[store["metadata"]["name"]] = f"127.0.0.1:{listeners['grpc']['port']}"
    file.write_text(yaml.safe_dump_all(bodies))
    return addresses


async def test_orders_of_both_stores_reach_one_table_with_their_origin(tmp_path):
    file = tmp_path / "stores.yaml"
    table = tmp_path / "data" / "volumes" / "lake" / "orders"
    addresses = write_with_free_ports(file)
    output = tmp_path / "output"
    output.touch()
    command = ["forebay", "up", "-f", file, "--data", tmp_path / "data", "--no-console"]
    up = await start_command(command, {"PYTHONPATH": str(TESTS)}, tmp_path / "log", WITHOUT_JVM, output)

    def is_archived():
        assert any(table.glob("queue=*")), up.tail()
        assert table_rows(table, "store", "order_id") == ORDERS, up.tail()
        return True

    try:
        await eventually(lambda: "Services (data in" in output.read_text() or not up.running)
        assert up.running, up.tail()
        for name, number in ORDERS:
            async with Store.connect(addresses[name]) as store, store.publisher() as publisher:
                await publisher.publish(make_message("orders", b'{"order_id": %d, "total": 9.50}' % number))
        await eventually(is_archived, within=280, every=1)
    finally:
        up.stop(within=120)
