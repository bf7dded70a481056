"""Which tests of a release run against this code. Paths are relative to its `tests/integration`."""

import re

COMMITS = {
    "0.4.0": "913130e8",
    "0.5.0": "fe767f64",
    "0.6.0": "7d82d7c8",
    "0.7.0": "22df7d3c",
    "0.8.0": "69ca4d82",
    "0.9.0": "0aecfc50",
}

PUBLIC = {
    "clients": [
        "client",
        "store/test_client.py",
        "store/test_client_safety.py",
        "conduit/test_node.py",
        "conduit/test_publishing.py",
        "conduit/service/test_clients.py",
        "router/test_outcomes.py",
        "router/test_same_domain.py",
        "router/test_simple_api.py",
    ],
    "commands": ["cli", "store/test_cli.py", "../unit/cli/test_commands.py"],
    "examples": [
        "docs/test_client_examples.py",
        "shovel/test_telemetry.py",
        "shovel/test_up.py",
        "test_example_articles.py",
    ],
    "tutorials": ["docs/test_tutorials.py"],
}

_QUICK = [
    "client/test_applications.py::test_worker_example_tests_pass_with_the_shipped_pytest_fixture",
    "client/test_sync.py",
    "client/test_topology.py",
    "client/test_worker.py",
    "conduit/test_publishing.py",
    "router/test_same_domain.py",
    "store/test_cli.py",
    "store/test_client.py",
]
QUICK = {
    "0.4.0": _QUICK,
    "0.5.0": ["client/test_outcomes.py", "client/test_requests.py", *_QUICK],
    "0.6.0": ["client/test_outcomes.py", "client/test_secret.py"],
    "0.7.0": ["client/test_call_limits.py"],
    "0.8.0": ["client/test_sync.py", "client/test_topology.py"],
    "0.9.0": ["client/test_key_order.py", "client/test_outcomes.py", "client/test_sync_worker.py", *_QUICK],
}
"""The part of `PUBLIC` that CI runs. The last release needs `_QUICK`, since the others run only in the part `long`."""

CORRECTED = {
    "0.4.0": {
        "A job that kept failing stalled all jobs behind it.": [
            "client/test_worker.py::test_a_worker_acknowledges_on_return_and_requeues_on_an_exception",
            "client/test_worker.py::test_a_message_that_always_fails_is_retried_slowly",
        ],
        "One invalid message failed the valid messages of its publisher, also those of other callers.": [
            "client/test_publisher.py::test_invalid_argument_error_fails_the_publisher_permanently",
        ],
        "The status reported a queue that was deleted on purpose as a problem, `DetachedData`.": [
            "cli/test_repairs.py::test_commands_delete_each_kind_of_leftover_and_report_a_typo",
        ],
        "The list of connections was empty while gRPC clients were connected.": [
            "client/test_topology.py::test_blocking_client_declares_binds_publishes_and_deletes",
        ],
    },
    "0.5.0": {
        "`publish` raised NotStoredError for a message that was stored under its name and number.": [
            "client/test_outcomes.py::test_single_message_is_not_stored_if_an_earlier_publisher_has_used_its_number",
            "client/test_outcomes.py::test_duplicate_of_a_resent_message_is_trusted_once_the_numbers_are_its_own[False]",
        ],
    },
    "0.6.0": {},
    "0.7.0": {
        "A cut that the worker mended at once made `job.lost` true, so a handler gave up at every cut.": [
            "client/test_interrupted_jobs.py::test_job_is_retried_if_its_handler_gives_up_on_a_lost_message",
            "client/test_interrupted_jobs.py::test_thread_that_gives_up_on_a_lost_message_does_not_acknowledge_it",
            "client/test_interrupted_jobs.py::test_job_outlasts_a_failover",
        ],
    },
    "0.8.0": {},
    "0.9.0": {},
}
"""Wrong results of each release, with the tests that expect them."""

_READS_HISTORY = {
    "It reads an older client from the git history, which the extracted release lacks.": [
        "client/test_reverse_proxies.py::test_client_of_0_5_0_ignores_heartbeats_and_is_kept_open_by_them",
    ],
}
INTERNAL = {
    "0.4.0": {
        "They construct the command's internal class `Replay`.": [
            "client/test_commands.py::test_replay_stops_at_an_unrouted_message_without_using_up_its_delivery_limit",
            "client/test_commands.py::test_interrupted_replay_neither_loses_nor_duplicates_dead_letters",
            "client/test_topology.py::test_replay_keeps_properties_and_uses_the_former_exchange_unless_redirected",
        ],
        "It compares a whole request, which has gained optional fields.": [
            "client/test_consumer.py::test_start_request_carries_the_consumer_options",
        ],
        "It depends on the size of the first request after a reconnect.": [
            "client/test_publisher.py::test_unconfirmed_messages_are_resent_with_the_same_name_and_numbers",
        ],
    },
    "0.5.0": {},
    "0.6.0": {
        "It takes the length of a Redis stream for its number of articles, which a packed stream has in blocks.": [
            "docs/test_tutorials.py::test_tour_without_a_cluster_prints_what_the_page_shows",
        ],
        "It reads an older client from the git history, which the extracted release lacks.": [
            "client/test_reverse_proxies.py::test_client_of_the_last_release_ignores_heartbeats_and_is_kept_open_by_them",
        ],
    },
    "0.7.0": _READS_HISTORY,
    "0.8.0": _READS_HISTORY,
    "0.9.0": _READS_HISTORY,
}
"""Tests of something on which no program can depend, by reason."""

MOVED = (
    "addresses",
    "archives",
    "embedded_valkey",
    "host_options",
    "managed_spills",
    "service_group",
    "service_kind",
    "shutdown_limit",
)
"""Internal modules that the tests import from `forebay.cli.hosting`, and that are now in `forebay.hosting`."""

REWORDED = {
    "its 1 samples": "its 1 sample",
    "1 peers did not reply": "1 peer did not reply",
}
"""Wrong plurals that the tests expect on standard error, with their corrections."""


def with_present_wording(source: str) -> str:
    """Return the text of a test file, with the `REWORDED` messages replaced."""
    for former, present in REWORDED.items():
        source = source.replace(former, present)
    return source


def with_moved_imports(source: str) -> str:
    """Return the text of a test file, with the `MOVED` modules imported from their present package."""
    return re.sub(rf"from forebay\.cli\.hosting(?=(\.| import )({'|'.join(MOVED)})\b)", "from forebay.hosting", source)


def with_present_fakes(source: str) -> str:
    """Return the text of a test file, whose fake of the private `Store._call` accepts that method's options."""
    return source.replace('"_call", lambda call:', '"_call", lambda call, **_:')


def with_present_private_files(source: str) -> str:
    """Return the text of a test file, with the present name of the manifest in a `TemporaryStore`'s own directory."""
    return source.replace('"status", "-f", directory / "store.yaml"', '"status", "-f", directory / "manifests.yaml"')


def excluded(version: str) -> list[str]:
    """Return the tests of a release that do not run."""
    reasons = CORRECTED[version] | INTERNAL[version]
    return [test for tests in reasons.values() for test in tests]
