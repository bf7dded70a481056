"""The tests that are not run, with the reasons. Every other test must pass against a Store."""

SELF_SELECTING = {"aio-pika", "celery"}
"""The suites that may skip or repeat their own tests. CI runs neither."""

EXCEPTIONS = {
    "amqp091-go": {
        "TestTLSHandshake": "uses no broker, and allows its own fake server only 10 ms",
        "TestChannelCounterShouldNotPanicIssue136": "opens 80,000 channels to test a counter in the client; too slow",
        "TestConnection_Close_WhenMemoryAlarmIsActive": "needs rabbitmqctl",
    },
    "py-amqp": {
        "t/integration/test_rmq.py::test_tls_default_certs": "connects to a public web server, not to the broker",
        "t/integration/test_rmq.py::test_tls_no_default_certs_fails": "the same",
    },
    "aio-pika": {
        "tests/test_robust_recovery.py": "controls RabbitMQ containers through Docker and rabbitmqctl",
    },
    "celery": {
        "t/integration/test_tasks.py::test_trace_log_arguments": "captures no log records; fails on RabbitMQ too",
    },
}
"""By suite and test. The name of a pytest test is a prefix of node IDs."""
