"""Checks on connect."""

import pytest

from forebay.spill import SpillCheckError, SpillUnavailableError
from forebay.spill.redis.address import Deployment
from forebay.spill.redis.replies import parse_info
from forebay.spill.redis.session import check_server, check_sync

GOOD = {
    "redis_version": "7.2.4",
    "loading": "0",
    "role": "master",
    "aof_enabled": "1",
    "maxmemory_policy": "noeviction",
    "cluster_enabled": "0",
}


def test_redis_info_reply_is_parsed_into_a_dictionary() -> None:
    info = parse_info(b"# Server\r\nredis_version:7.2.4\r\nexecutable:/a:b\r\n\r\n")
    assert info == {"redis_version": "7.2.4", "executable": "/a:b"}


@pytest.mark.parametrize("version", ["7.2.0", "7.4.1", "8.0.0", "10.1"])
def test_supported_redis_versions_pass_the_server_check(version: str) -> None:
    check_server(GOOD | {"redis_version": version}, Deployment.SINGLE)


@pytest.mark.parametrize(
    ("found", "setting", "remedy"),
    [
        pytest.param({"redis_version": "7.0.15"}, "redis_version", "7.2 or later", id="old"),
        pytest.param({"redis_version": ""}, "redis_version", "7.2 or later", id="no version"),
        pytest.param({"aof_enabled": "0"}, "appendonly", "set appendonly yes", id="no log"),
        pytest.param({"maxmemory_policy": "allkeys-lru"}, "maxmemory-policy", "noeviction", id="evicts"),
        pytest.param({"cluster_enabled": "1"}, "cluster-enabled", "redis+cluster://", id="a cluster"),
    ],
)
def test_misconfigured_server_error_names_the_setting_and_the_fix(
    found: dict[str, str], setting: str, remedy: str
) -> None:
    with pytest.raises(SpillCheckError) as caught:
        check_server(GOOD | found, Deployment.SINGLE)
    assert caught.value.setting == setting
    assert remedy in caught.value.remedy
    assert setting in str(caught.value)


@pytest.mark.parametrize("found", [{"loading": "1"}, {"role": "slave"}], ids=["loading", "replica"])
def test_loading_server_or_replica_is_reported_as_unavailable(found: dict[str, str]) -> None:
    with pytest.raises(SpillUnavailableError):
        check_server(GOOD | found, Deployment.SINGLE)


def test_redis_with_appendfsync_no_is_rejected() -> None:
    check_sync("everysec")
    with pytest.raises(SpillCheckError, match="appendfsync is 'no': set it to everysec or always"):
        check_sync("no")


def test_standalone_server_fails_the_cluster_check() -> None:
    with pytest.raises(SpillCheckError, match="redis://"):
        check_server(GOOD, Deployment.CLUSTER)
