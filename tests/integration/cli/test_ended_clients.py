"""`forebay apply` and its dry run say that a change ends connected clients."""

import json

import pytest

from integration.cli.command import forebay
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running

pytestmark = pytest.mark.slow


def manifest(kind, name, **spec):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def user(name, **spec):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"password": name}}
    password = {"secretRef": {"name": name, "key": "password"}}
    return [secret, manifest("StoreUser", name, storeRef={"name": "main"}, passwordFrom=password, **spec)]


async def test_apply_warns_of_the_first_user_and_of_a_removed_one_but_of_no_other(tmp_path):
    file, data = tmp_path / "all.yaml", tmp_path / "data"
    store = manifest("Store", "main", listeners={name: {"port": free_port()} for name in ("grpc", "health")})

    def write(*resources):
        file.write_text("\n---\n".join(map(json.dumps, (store, *resources))))

    async def warnings(*options):
        result = await forebay("apply", "-f", file, "--data", data, *options)
        assert result.status == 0, result.err
        return result.err

    write()
    process = Running([FOREBAY, "up", "-f", file, "--data", data, "--no-console"], tmp_path / "log", {})
    try:
        await eventually(lambda: "ready" in process.log.read_text().lower() or not process.running, within=180)
        write(*user("local", loopbackOnly=True))
        assert not await warnings("--dry-run")
        write(*user("shop"))
        for options in ["--dry-run"], []:
            assert "Store main: gRPC clients without a login are disconnected" in await warnings(*options)
        write(*user("shop"), *user("billing"))
        assert not await warnings("--dry-run")
        write(*user("billing"))
        assert (await warnings("--dry-run")).startswith("Warning: StoreUser shop: the change takes access away")
    finally:
        assert process.stop() == 0, process.tail()
