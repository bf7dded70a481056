"""The pytest plugin of this suite: tiers, reproducible randomness, and the distribution of tests to workers."""

import fcntl
import gc
import os
import random
import re
import signal
import ssl
import time
from functools import cache
from pathlib import Path
from unittest.mock import patch

import pytest
import redis.utils
import structlog
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers
from xdist.scheduler import LoadScopeScheduling

from support.common.environment import EXPLORE, SEED, examples
from support.common.loops import wait_for_closing_connections
from support.sharding import ByShard, belongs_to_another_worker

EXTERNAL_FIXTURES = {"apiserver", "inn_sender", "make_inn", "need_helm", "s3_server", "small_disk", "tiny_disk"}
"""A test that uses one of these gets the marker `external`."""
GROUPS = {
    # These mostly wait, so they get a second API server and node.
    **{
        f"tests/integration/operator/test_{name}": "waiting"
        for name in ("apiserver_outage", "compaction", "idle", "rbac", "watches")
    },
    "tests/integration/operator/": "node",
    "tests/integration/spark/": "spark",
    "tests/integration/chart/": "apiserver",
    "tests/integration/crds/": "apiserver",
    "tests/integration/kubectl/": "apiserver",
}
"""Path prefixes whose tests run in one worker, because they share a fixture that takes seconds to start."""
FIRST = ("tests/unit/", "tests/compat/", "tests/integration/msgstore/", "tests/integration/store")
"""Path prefixes of the tests that guard stored messages. They start before all others if there is a deadline."""
QUICK_TIER = "not slow and not external"
"""The marker expression of `make test`."""
SLOW_MODULE = re.compile(rb"^pytestmark = (\[.*)?pytest\.mark\.(slow|external|inn)(,.*\]|\])?$", re.MULTILINE)
GC_THRESHOLD = 50_000
"""Net allocations between garbage collections, as in the services."""

# Read when gRPC is imported. With fork support enabled, a subprocess can be aborted between fork and exec by a thread
# that gRPC starts in the child, or get a gRPC warning in its log.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"


def is_sharded(config: pytest.Config) -> bool:
    """Whether each worker collects only its share. Every worker would collect a file that is named as an argument."""
    directories = all((config.invocation_params.dir / each).is_dir() for each in config.option.file_or_dir)
    return config.option.markexpr == QUICK_TIER and directories


def pytest_configure(config: pytest.Config) -> None:
    if is_sharded(config):
        config.option.maxworkerrestart = "0"  # A replacement would have no share.
    # Background jobs ignore SIGINT, and nohup SIGHUP. The processes that tests start would inherit that; they do not
    # inherit a handler.
    for number in (signal.SIGINT, signal.SIGHUP):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    wait_for_closing_connections()
    # The default formatter highlights source and local variables, which blocks the event loop for up to seconds.
    structlog.dev.ConsoleRenderer.get_active().exception_formatter = structlog.dev.plain_traceback
    # redis-py would parse its package metadata for every connection.
    redis.utils.get_lib_version = cache(redis.utils.get_lib_version)
    os.environ["SEED"] = str(SEED)  # for the workers
    profile = "explore" if EXPLORE else "reproducible"
    settings.register_profile(
        profile,
        derandomize=not EXPLORE,
        max_examples=examples(100),
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
        print_blob=True,
    )
    settings.load_profile(profile)
    if not EXPLORE:
        # Hypothesis also draws literals from the imported modules, so examples would depend on which tests ran before.
        patch.object(providers, "_get_local_constants", lambda: providers._local_constants).start()


def pytest_report_header() -> str:
    return f"SEED={SEED}"


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from scanning the modules and the collected tests, which live until the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(GC_THRESHOLD)
        gc.enable()


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """In the quick tier, skip importing a module if it is another worker's, or has no quick tests."""
    if config.option.markexpr != QUICK_TIER or not collection_path.match("test_*.py"):
        return None
    if is_sharded(config) and belongs_to_another_worker(collection_path, config):
        return True
    return True if SLOW_MODULE.search(collection_path.read_bytes()) else None


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Import a test module in one worker at a time. In a new clone, they would all compile it at once."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if EXTERNAL_FIXTURES.intersection(item.fixturenames) or item.get_closest_marker("inn"):
            item.add_marker(pytest.mark.external)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    if time.time() > float(os.environ.get("TEST_DEADLINE", "inf")):
        pytest.skip("not run before TEST_DEADLINE")
    random.seed(SEED)


@pytest.fixture(scope="session", autouse=True)
def _skip_system_ca_bundle():
    """Save the 50 ms that each default TLS context of this process would spend on CAs that no test server uses."""
    system_bundle = os.environ.get("SSL_CERT_FILE")
    load = ssl.SSLContext.load_default_certs

    def load_if_overridden(*arguments) -> None:
        if os.environ.get("SSL_CERT_FILE") != system_bundle:
            load(*arguments)

    with patch.object(ssl.SSLContext, "load_default_certs", load_if_overridden):
        yield


class ByGroup(LoadScopeScheduling):
    """Keeps the tests of a group, or else of a file, in one worker."""

    def _split_scope(self, nodeid: str) -> str:
        file = nodeid.partition("::")[0]
        return next((group for prefix, group in GROUPS.items() if file.startswith(prefix)), file)

    def _assign_work_unit(self, node) -> None:
        # The groups take longest, so they go first.
        for group in dict.fromkeys(GROUPS.values()):
            if group in self.workqueue:
                self.workqueue.move_to_end(group, last=False)
        first = next((scope for scope in self.workqueue if scope.startswith(FIRST)), None)
        if first and "TEST_DEADLINE" in os.environ:
            self.workqueue.move_to_end(first, last=False)
        # xdist scans a worker's units after every test, so drop the finished ones.
        units = self.assigned_work[node]
        self.assigned_work[node] = {scope: tests for scope, tests in units.items() if not all(tests.values())}
        super()._assign_work_unit(node)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> ByShard | ByGroup:
    return ByShard(config, log) if is_sharded(config) else ByGroup(config, log)
