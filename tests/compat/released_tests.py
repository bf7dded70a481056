"""Which tests of a release run against this code. Paths are relative to its `tests/integration`."""

import re

from support.common.releases import releases_since

VERSIONS = releases_since("0.4.0")
"""The releases whose programs and tests run against this code."""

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
    "0.9.0": ["client/test_key_order.py", "client/test_sync_worker.py"],
    "0.10.0": ["client/test_key_order.py", "client/test_outcomes.py", "client/test_sync_worker.py", *_QUICK],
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
    "0.10.0": {
        "`help()` described a blocking method with the text and the result type of the asyncio one.": [
            "client/test_blocking_clients.py::test_blocking_method_has_the_signature_and_help_of_the_asyncio_one",
        ],
        "The test fixture refused valid kustomizations.": [
            "client/test_temporary_services.py::test_unusable_manifest_is_named"
            "[kustomization.yaml-resources: []-kubectl kustomize]",
        ],
    },
}
"""Wrong results of each release, with the tests that expect them."""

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
    "0.7.0": {},
    "0.8.0": {},
    "0.9.0": {},
    "0.10.0": {},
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

RENAMED_INTERNALS = {
    r'"_call", lambda call:': '"_call", lambda call, **_:',
    r'"status", "-f", directory / "store\.yaml"': '"status", "-f", directory / "manifests.yaml"',
    r'count_calls\(publisher, "_settle"\)': 'count_calls(publisher._writer, "_settle_oldest")',
    r"(consumer|orders)\._ready\b": r"\1._deliveries",
    r"consumer\._received\b": "consumer._deliveries.last_number",
    r"consumer\._resumes_jobs\b": "consumer._stream.resumes_jobs",
    r"(consumer|orders)\.(_retrying|_long_jobs)\b": r"\1._stream.\2",
    r"(consumer|jobs)\._settlements\b": r"\1._sender.buffer",
    r'consumer_module, "REPORT_SECONDS"': '"forebay.client.store.settlement_sender.REPORT_SECONDS"',
    r'consumer_module, "redial"': '"forebay.client.store.worker_jobs.redial"',
    r"store\.consumer\.REDIAL_SECONDS": "store.worker_jobs.REDIAL_SECONDS",
    r'store_consumer, "handshake"': '"forebay.client.store.consume_stream.handshake"',
}
"""Patterns for the private names and files that the tests use, with their replacements."""


def with_present_wording(source: str) -> str:
    """Return the text of a test file, with the `REWORDED` messages replaced."""
    for former, present in REWORDED.items():
        source = source.replace(former, present)
    return source


def with_moved_imports(source: str) -> str:
    """Return the text of a test file, with the `MOVED` modules imported from their present package."""
    return re.sub(rf"from forebay\.cli\.hosting(?=(\.| import )({'|'.join(MOVED)})\b)", "from forebay.hosting", source)


def with_present_internals(source: str) -> str:
    """Return the text of a test file, whose spies and fakes use the `RENAMED_INTERNALS` by their present names."""
    for former, present in RENAMED_INTERNALS.items():
        source = re.sub(former, present, source)
    return source


def excluded(version: str) -> list[str]:
    """Return the tests of a release that do not run."""
    reasons = CORRECTED[version] | INTERNAL[version]
    return [test for tests in reasons.values() for test in tests]
