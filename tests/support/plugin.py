"""The pytest plugin of this suite: reproducible randomness, and the settings of the test processes."""

import fcntl
import gc
import os
import random
import signal
import ssl
from functools import cache
from importlib import import_module
from unittest.mock import patch

import pytest
import redis.utils
import structlog
from hypothesis import HealthCheck, given, settings, strategies
from hypothesis.internal.conjecture import providers

from support.common.environment import EXPLORE, SEED, examples
from support.common.loops import wait_for_closing_connections
from support.common.processes import PRELOADED
from support.suite import safe_environment

pytest_plugins = [
    f"support.suite.{name}"
    for name in (
        "isolation",
        "selection",
        "runner_overhead",
        "file_times",
        "scheduling",
        "completeness",
        "early_failures",
        "process_state",
        "threads",
    )
]

# These helpers hold the checks of their tests, so a failure should show the compared values.
pytest.register_assert_rewrite(
    "support.kube.admission_policy", "support.spill.spool_model", "support.store.variable_queue_machine"
)

GC_THRESHOLD = 50_000
"""Net allocations between garbage collections, as in the services."""

# With fork support enabled, a subprocess can be aborted between fork and exec by a thread that gRPC starts in the
# child, or get a gRPC warning in its log.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"


def pytest_configure(config: pytest.Config) -> None:
    # Background jobs ignore SIGINT, and nohup SIGHUP. The processes that tests start would inherit that; they do not
    # inherit a handler.
    for number in (signal.SIGINT, signal.SIGHUP):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    wait_for_closing_connections()
    safe_environment.install()
    PRELOADED.append("support.suite.warm_up")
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
    # On its first run, Hypothesis looks for a reference to its generator, and would miss one in a frozen object.
    given(strategies.none())(lambda _: None)()
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(GC_THRESHOLD)
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Import a test module in one worker at a time. In a new clone, they would all compile it at once."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    random.seed(SEED)


@pytest.fixture(scope="session", autouse=True)
def _default_fork_support_in_subprocesses() -> None:
    """Let gRPC and the clients read the variable, which they do once, and then remove it."""
    import_module("grpc").insecure_channel("unix:unused").close()
    import_module("forebay.common.grpc.process_checks")
    del os.environ["GRPC_ENABLE_FORK_SUPPORT"]


@pytest.fixture(scope="session", autouse=True)
def _temporary_state_directory(tmp_path_factory: pytest.TempPathFactory):
    """Keep the journals of `forebay channel` out of the user's home."""
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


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
