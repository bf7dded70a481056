"""A Store's users decide whether its gRPC clients must log in on loopback."""

import asyncio
import os
from pathlib import Path

import pytest

from forebay.cli.manifests.apply import ApplyMode, apply_files
from forebay.cli.options import Output
from forebay.client import ConfigClient
from forebay.common.errors import UnauthenticatedError
from forebay.common.private_sockets import private_address
from forebay.testing import TemporaryServices
from support.common.local_group import grpc_address, manifest, run_group, write_manifests
from support.common.ports import free_port

SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "app"}, "stringData": {"password": "boat-hook"}}


def store(name="main"):
    return manifest("Store", name, listeners={each: {"port": free_port()} for each in ("grpc", "health")})


def user(**spec):
    password = {"secretRef": {"name": "app", "key": "password"}}
    return manifest("StoreUser", "app", storeRef={"name": "main"}, passwordFrom=password, **spec)


async def is_open(address):
    async with ConfigClient.connect(address) as client:
        try:
            await client.status()
        except UnauthenticatedError:
            return False
    return True


async def test_first_user_for_other_machines_closes_its_store_until_a_restart(tmp_path_factory):
    async def apply(*users):
        files = write_manifests(directory, main, other, SECRET, *users)
        await apply_files(files, [], directory / "data", None, Output.JSON, ApplyMode())

    directory, main, other = tmp_path_factory.mktemp("up"), store(), store("other")
    async with run_group(directory, main, other, SECRET, user(loopbackOnly=True)):
        assert await is_open(grpc_address(main))
        await apply(user())
        assert [await is_open(grpc_address(each)) for each in (main, other)] == [False, True]
        await apply()
        assert not await is_open(grpc_address(main))
    async with run_group(directory, main):
        assert await is_open(grpc_address(main))
        assert private_address(grpc_address(main), directory / "data") == grpc_address(main)


async def test_commands_use_only_a_live_socket_that_their_user_has_chosen(tmp_path_factory, monkeypatch):
    directory, main = tmp_path_factory.mktemp("up"), store()
    address = grpc_address(main).replace("127.0.0.1", "localhost")
    monkeypatch.chdir(directory)
    (directory / ".forebay").symlink_to("data")
    async with run_group(directory, main, SECRET, user()):
        assert await is_open(private_address(address))
        with monkeypatch.context() as patch:
            patch.setattr(os, "geteuid", lambda: os.getuid() + 1)
            assert private_address(address) == address
    assert private_address(address) == address


@pytest.mark.quick("long")
@pytest.mark.parametrize("name", ["d" * 110, "50% of #1?"], ids=["long", "unusual"])
async def test_commands_find_a_socket_that_does_not_fit_in_the_data_directory(tmp_path, name):
    (directory := tmp_path / name).mkdir()
    async with run_group(directory, main := store(), SECRET, user()):
        address = private_address(grpc_address(main), directory / "data")
        assert await is_open(address)
        sockets = Path(address.removeprefix("unix:")).parent
        assert sockets.stat().st_mode & 0o077 == 0
    assert not sockets.exists()


@pytest.mark.slow
async def test_temporary_store_with_a_user_gives_the_test_its_private_socket():
    async with TemporaryServices(store(), SECRET, user()) as services:
        assert not await is_open(services.address_of("Store", listener="grpc"))
        assert await is_open(services.address_of("Store"))
        assert await is_open((services.secret("Store") / "FOREBAY_ADDRESS").read_text())
        await asyncio.to_thread(lambda: services.store().declare_queue("jobs"))
